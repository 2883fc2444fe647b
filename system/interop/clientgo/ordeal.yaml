# The built-in store, driven by TiKV's Go client; see docs/systems/README.md. The cluster is that of
# cluster/ordealkv/ordeal.yaml, and a test there keeps the two files in step.
#
# The client program avoids the problems of that client which docs/findings.md lists. It never deletes
# a key, and does not use the raw API. With -v, a table shows how many runs have reached each kind of
# commit, of message fault and of garbage collection.
name: ordeal with client-go
build: {dir: ../../.., package: ./cmd/ordeal}
# With three replicas, a fourth store gives a replica a place to move to.
nodes: 4
start: >
  $BIN store -id=$ID -data=$DIR -insecure -api=txn
  -listen=$HOST:7451 -advertise=$ADDR:7451 -clients=$HOST:7401 -advertise-clients=$ADDR:7401
  -pd=${pd $ADDR:7451} -pd-clients=${pd $ADDR:7401} -stores=${each $ID=$ADDR:7451}
env:
  # A tick of 20ms gives an election timeout of 0.2 s to 0.4 s.
  ORDEAL_SET: >
    store.tick-interval=20ms
    ${if $INGEST_BYTES store.snapshot-ingest-bytes=$INGEST_BYTES}
    ${if $LOG_ENTRIES store.log-entries-max=$LOG_ENTRIES}
settings:
  # The snapshots of a run are small, so by default no store writes one to files.
  ingest_bytes: {values: [default, 0], changeable: true}
  # By default, no follower lags far enough to need a snapshot.
  log_entries: {values: [default, 256], changeable: true}
  # The client disturbs one in this many of its requests to stores.
  fault_odds: [100, 20..500]
ready: {get: "http://$HOST:7401/readyz"}
# The cluster's version rises once all nodes support the new one, and never falls.
rollback: mixed
reached:
  garbage collected by PD: garbage collected.* safe_point=[1-9]

client:
  build: .
  args: ["${pd $ADDR:7401}", $FAULT_ODDS]
  isolation: strong-snapshot-isolation
  reached:
    optimistic two-phase commit: ^committed optimistic 2pc
    optimistic async commit: ^committed optimistic async_commit
    optimistic one-phase commit: ^committed optimistic 1pc
    pessimistic two-phase commit: ^committed pessimistic 2pc
    pessimistic async commit: ^committed pessimistic async_commit
    pessimistic one-phase commit: ^committed pessimistic 1pc
    commit after a failed first lock: ^committed .* new_primary=true
    request lost: ^injected lost request
    request late: ^injected late request
    response lost: ^injected lost response
    response late: ^injected late response
    transaction abandoned: ^abandoned
    garbage collected by client-go: ^garbage collected

services:
  pd:
    nodes: 3
    start: >
      $BIN pd -id=$ID -data=$DIR -insecure
      -listen=$HOST:7451 -advertise=$ADDR:7451 -clients=$HOST:7401 -advertise-clients=$ADDR:7401
      -pd=${pd $ADDR:7451} -pd-clients=${pd $ADDR:7401} -stores=${each $ID=$ADDR:7451}
    env:
      # The replicas of a store that is down are replaced within a run.
      ORDEAL_SET: >
        pd.tick=20ms pd.store-down-after=10s pd.gc-life-time=$GC_LIFE_TIME
        ${if $SCHEDULERS pd.schedulers=$SCHEDULERS}
    settings:
      # A merge needs both regions on the same stores, which is rare while PD balances the replicas.
      schedulers: {values: [default, balance-leader], changeable: true}
      gc_life_time: [1s, 1s..3s]
    ready: {get: "http://$HOST:7401/readyz"}
    leader: {get: "http://$HOST:7401/pd/api/v1/leader", contains: '"name":"$NAME"'}
    transfer: {post: "http://$HOST:7401/pd/api/v1/leader/transfer/${target $NAME}"}

shards:
  get: http://$HOST:7401/pd/api/v1/regions
  on: pd
  replicas: 3
  keys: memcomparable-hex
  fields:
    list: regions
    start: start_key
    end: end_key
    replicas: peers.store_id
    # The roles are the values of metapb.PeerRole.
    learners: peers[role=1].store_id
    promoting: peers[role=2].store_id
    demoting: peers[role=3].store_id
    leader: leader.store_id
    epoch: [epoch.conf_ver, epoch.version]

# Every store accepts operators, and passes them to PD.
operations:
  transfer:
    post: &operators http://$HOST:7401/pd/api/v1/operators
    body: '{"name": "transfer-leader", "region_id": $SHARD, "to_store_id": ${target $ID}}'
  add-replica:
    post: *operators
    body: '{"name": "add-peer", "region_id": $SHARD, "store_id": ${target $ID}}'
  remove-replica:
    post: *operators
    body: '{"name": "remove-peer", "region_id": $SHARD, "store_id": ${target $ID}}'
  # PD's replica checker would remove the learner within milliseconds, so it is paused for a second.
  add-learner:
    steps:
      - name: pause
        on: pd
        post: http://$HOST:7401/pd/api/v1/schedulers/replica
        body: '{"delay": 1}'
      - name: add
        post: *operators
        body: '{"name": "add-learner", "region_id": $SHARD, "store_id": ${target $ID}}'
  change-voters:
    post: *operators
    body: >
      {"name": "change-voters", "region_id": $SHARD, "explicit_leave": $EXPLICIT_LEAVE,
      "promote_store_ids": [${promoted $ID}], "demote_store_ids": [${demoted $ID}]}
  leave-joint:
    post: *operators
    body: '{"name": "leave-joint", "region_id": $SHARD}'
  move:
    post: *operators
    body: >
      {"name": "transfer-peer", "region_id": $SHARD,
      "from_store_id": ${source $ID}, "to_store_id": ${target $ID}}
  split:
    post: *operators
    body: '{"name": "split-region", "region_id": $SHARD, "keys": ["$KEY"]}'
  batch-split:
    post: *operators
    body: >
      {"name": "split-region", "region_id": $SHARD,
      "keys": [${keys "$KEY"}], "right_derive": $KEEPS_RIGHT}
  merge:
    post: *operators
    body: '{"name": "merge-region", "source_region_id": $SHARD, "target_region_id": $OTHER}'
