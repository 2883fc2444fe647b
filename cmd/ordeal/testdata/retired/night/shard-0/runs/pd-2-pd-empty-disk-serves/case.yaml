# PD member runs on a wrong disk: pd1 has admitted its own empty disk
# This is a case of Ordeal. `ordeal replay FILE` tells whether the failure is fixed.

version: 6
plan: |
  then pd-real-members seed(0)
run:
  workload: pd
  nemesis: all
  seed: 2
  duration_ns: 4000000000
  clients: 8
  last_stage: pd-real-members
program: ordeal run
failure: {symptom: PD member runs on a wrong disk}
check: {property: PD member runs on a wrong disk, counted: true, due: [pd-real-members]}
rate: {failures: 4, attempts: 28}
effort_ns: 1000000000
needs:
  corrupt in step pd-real-members: 11
  partition in step pd-real-members: 11
search: {nemesis: 'partition,corrupt', runs_to_find: 1}
terms:
  system: {executable: a234cbaa30af7b59}
recorded:
  - config:
      workload: pd
      nemesis: all
      seed: 2
      duration_ns: 4000000000
      clients: 8
      schedule: |
        then pd-real-members seed(0)
    last_stage: pd-real-members
    trace_hash: b8b666fe4df158c6
    kind: PD member runs on a wrong disk
  - config:
      workload: pd
      nemesis: all
      seed: 2
      duration_ns: 200000000
      clients: 8
      schedule: |
        then pd-real-members seed(0) only(21)
      last_stage: pd-real-members
    last_stage: pd-real-members
    trace_hash: f6a3b8bf63e3e50a
    kind: PD member runs on a wrong disk
checksum: crc32-a452b6e0
