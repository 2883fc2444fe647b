# Message sent before its state was durable: s2 had synced term 0 of region 1 with no vote; s2 sent Raft.MsgAppResp, which rests on term 6
# This is a case of Ordeal. `ordeal replay FILE` tells whether the failure is fixed.

version: 1
program: ordeal run
failure: {symptom: message sent before its state was durable}
rate: {failures: 12, attempts: 12}
effort: 30s
run:
  workload: register
  seed: 2
  nemesis: kill/store,crash/at
  duration: 325ms
  clients: 8
  no_heal: true
  options: {nodes: "3", regions: "1", replicas: "3", set: 'random,net,disk,clocks,hibernate,reads,rpc,buffers,sizes,pd'}
plan: |
  # no faults and no steps
calls: []
checksum: crc32-5246ecce
