# Background work off schedule: in region 1, s4 has failed for 162 ticks to renew its hibernation, although it follows
# This is a case of Ordeal. `ordeal replay FILE` tells whether the failure is fixed.

version: 6
plan: |
  # no faults and no steps
calls: []
run:
  options: {nodes: "4", regions: "2", replicas: "3", set: random}
  workload: register
  nemesis: all
  seed: 1
  duration_ns: 20000000
  clients: 3
  knobs: {Rate: 30, ThinkMax: 0, PauseEvery: 0, PauseFor: 0, Regions: 0, HotKeys: 0, RotateAfter: 0, ValueMin: 0, ValueMax: 0, LargeValueMax: 0, ValueLimit: 0, WaveKeys: 0, Readers: 0, KeysMax: 0, FinalWithin: 0, PageBytes: 0}
  last_stage: idle-wakes
program: ordeal run
failure: {symptom: background work off schedule}
check: {property: background work off schedule, counted: true}
rate: {failures: 4, attempts: 4}
effort_ns: 3000000000
settled: true
needs:
  a successful operation: 4
search: {nemesis: none, runs_to_find: 1}
terms:
  system: {executable: a234cbaa30af7b59}
recorded:
  - config:
      workload: register
      nemesis: all
      seed: 1
      duration_ns: 5000000000
      clients: 8
      schedule: |
        start +0.000s for 2.000s net unreliable loss(0.1) duplicate(0.1) reorder(1) late(0.001s)
        +0.000s for 5.000s net unreliable loss(0.1) duplicate(0.1) reorder(1) late(0.001s)
        +0.000s for 4.000s file-error all
        +0.000s for 4.000s file-error pd all
        +0.000s for 4.000s crash-on file-op all
        +0.133s for 0.050s bit-rot leader(25) last-block
        +1.866s for 1.037s disk follower(0) stalls
        +2.058s for 0.795s hold apply follower(0) region(0)
        +2.071s conf-change shrink region(0)
        +2.425s clock leader(0) jump(13.136s)
        +2.428s split region(0) last
        +2.728s other-cluster region(0)
        +2.735s other-cluster region(0)
        +2.745s for 0.052s crash-at crashAfterDestroy leader(0)
        +2.854s for 0.050s kill held-store
        +0.570s when client any within 0.500s: interrupt late-request wait 0.004s
        +1.278s when client any within 0.500s: interrupt lose-response and deadline
        +1.696s when client any within 0.500s: interrupt hold-request and deadline
        +1.865s when client any within 0.500s: interrupt late-request and conf-change wait 0.026s
        +1.957s when client multi-key within 0.500s: interrupt lose-response and merge
        +2.212s when client any within 0.500s: interrupt late-request and conf-change wait 0.003s
        +2.578s when client any within 0.500s: interrupt hold-response wait 0.366s
        +3.026s when client any within 0.500s: interrupt lose-response wait 0.800s
        +3.151s when client any within 0.500s: interrupt lose-response and conf-change
        +3.333s when client any within 0.500s: interrupt late-request and conf-change wait 0.001s
        +3.350s when client any within 0.500s: interrupt hold-request and conf-change
        +3.510s when client any within 0.490s: interrupt hold-request and deadline
        +3.540s when client any within 0.460s: interrupt hold-request and merge
        +0.074s for 0.236s partition client(21)
        +0.317s for 0.802s partition client(54)
        +1.175s for 0.332s partition client(16)
        +1.609s for 0.182s partition client(13)
        +1.846s for 0.037s partition client(35)
        +2.304s for 0.300s partition client(20)
        +3.235s for 0.300s partition client(42)
        +3.983s for 0.017s partition client(0)
        +0.369s for 0.214s kill client(44)
        +0.689s for 0.100s kill client(28)
        +1.438s for 0.127s kill client(31)
        +1.942s for 0.496s kill client(37)
        +2.467s for 0.307s kill client(23)
        +2.843s for 0.425s kill client(16)
        +3.837s for 0.163s kill client(15)
        during pd-calls seed(3993775687)
        then contention seed(891263733)
        then race seed(1111746460)
          +0.000s for 2.000s crash-on snapshot all
          +0.000s for 2.000s file-error all
          +0.000s for 1.999s hold apply leader(53) region(53)
          +0.000s for 2.000s when conf-change-inherited within 2.000s: kill its-leader
          +0.066s replace region(53) 54->50 joint
          +0.066s clock leader(53) speed(100)
        then corruption seed(2563370600)
        then handover seed(3143082048)
          +0.125s for 1.630s net slow to leader(22) by 0.130s
          +0.625s split region(22)
        then pairs seed(3370913605)
        then pd-rotation seed(3561527567)
        then handover seed(3639483154)
          +0.125s for 3.061s net slow to leader(30) by 0.062s
          +0.125s for 3.061s net slow from leader(30) to follower(30) by 1.499s
          +0.625s transfer-leader region(30) to(30)
        then healed-calls seed(800463912)
        then healthy-requests seed(2730476995)
        then leader-rotation seed(2152197419)
        then power-loss seed(297831137)
    requests: [cad, successful cad, cas, successful cas, delete, successful delete, get, successful get, put, successful put]
    last_stage: idle-wakes
    trace_hash: cd5fd49ad3ed78bd
    kind: background work off schedule
  - config:
      options: {nodes: "4", regions: "2", replicas: "3", set: random}
      workload: register
      nemesis: all
      seed: 1
      duration_ns: 20000000
      clients: 3
      knobs: {Rate: 30, ThinkMax: 0, PauseEvery: 0, PauseFor: 0, Regions: 0, HotKeys: 0, RotateAfter: 0, ValueMin: 0, ValueMax: 0, LargeValueMax: 0, ValueLimit: 0, WaveKeys: 0, Readers: 0, KeysMax: 0, FinalWithin: 0, PageBytes: 0}
      schedule: |
        # no faults and no steps
      script:
        version: 1
        lines: null
      cut_at_ns: 33090977350
      unprobed: true
    last_stage: idle-wakes
    trace_hash: 0f75d917cf5972af
    kind: background work off schedule
checksum: crc32-e4f02267
