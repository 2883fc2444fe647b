# Message sent before its state was durable: s1 had synced term 0 of region 1 with no vote; s1 sent Raft.MsgAppResp, which rests on term 6
# This is a case of Ordeal. `ordeal replay FILE` tells whether the failure is fixed.

version: 6
plan: |
  # no faults and no steps
calls: []
run:
  options: {nodes: "3", regions: "1", replicas: "3", set: 'random,net,disk,clocks,hibernate,reads,rpc,buffers,sizes,pd'}
  workload: register
  nemesis: kill/store,crash/at
  seed: 2
  duration_ns: 358000000
  clients: 8
  unhealed: true
program: ordeal run
failure: {symptom: message sent before its state was durable}
check: {property: message sent before its state was durable, counted: true}
rate: {failures: 12, attempts: 12}
effort_ns: 3000000000
search: {nemesis: none}
terms:
  system: {executable: 99effb255bd25fd1}
recorded:
  - config:
      options: {nodes: "3", regions: "1", replicas: "3", set: 'random,net,disk,clocks,hibernate,reads,rpc,buffers,sizes,pd'}
      workload: register
      nemesis: kill/store,crash/at
      seed: 2
      second_seed: 393396853
      duration_ns: 325000000
      clients: 8
      schedule: |
        # no faults and no steps
      script:
        version: 1
        lines: null
      unhealed: true
    trace_hash: e9e8825aadc6f41f
    kind: message sent before its state was durable
  - config:
      options: {nodes: "3", regions: "1", replicas: "3", set: 'random,net,disk,clocks,hibernate,reads,rpc,buffers,sizes,pd'}
      workload: register
      nemesis: kill/store,crash/at
      seed: 2
      second_seed: 393396853
      duration_ns: 20000000
      clients: 8
      schedule: |
        # no faults and no steps
      script:
        version: 1
        lines: null
      unhealed: true
    trace_hash: de02dbf5387e2aec
    kind: message sent before its state was durable
checksum: crc32-4e916d66
