# Lost write or stale read: n1 found k40/r/4/0 absent, after n1 had acknowledged a put; no later read shows that it survived
# This is a case of Ordeal. `ordeal replay FILE` tells whether the failure is fixed.

version: 6
plan: |
  +2.89853s for 0.021s pause-goroutine store(1) in main.syncPath before sync by 0.060s
  +2.91853s await goroutine-paused on store(1) within 6.000s
  +3.10094s for 0.310s kill all
calls:
  - {at: 2.79117s, workload: register, client: 5, call: put, key: k10/r/1/0, value: c5-52}
  - {at: 2.81357s, workload: register, client: 9, call: put, key: ke0/r/14/0, value: c9-61}
  - {at: 2.81696s, workload: register, client: 7, call: put, key: kb0/r/11/0, value: c7-63}
  - {at: 2.88592s, workload: register, client: 7, call: put, key: k50/r/5/0, value: c7-67}
  - {at: 2.91853s, workload: register, client: 5, call: put, key: k50/r/5/0, value: c5-65}
  - {at: 2.91863s, workload: register, client: 9, call: put, key: k40/r/4/0, value: c9-64}
  - {at: 3.07099s, workload: register, client: 11, call: put, key: kc0/r/12/0, value: c11-62}
  - {at: 4.43376s, workload: register, client: 3, call: get, key: k40/r/4/0}
run:
  options: {simulated: "true"}
  workload: register
  nemesis: kill
  seed: 23
  duration_ns: 5153940000
  clients: 12
  unhealed: true
failure: {symptom: lost write or stale read}
rate: {failures: 13, attempts: 14}
effort_ns: 20000000000
needs:
  await goroutine-paused on store(1) within 6.000s: 14
  kill all: 14
  pause-goroutine store(1) in main.syncPath before sync by 0.060s: 14
search: {nemesis: kill, runs_to_find: 23}
checksum: crc32-ba213c5e
