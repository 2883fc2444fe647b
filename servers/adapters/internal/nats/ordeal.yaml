# The system of `ordeal test nats`.
build: {module: github.com/nats-io/nats-server/v2@v2.15.3}
start: $BIN -c $DIR/nats.conf
files:
  # A single node is not clustered, because it would wait for peers.
  nats.conf: |
    server_name: $NAME
    listen: "$HOST:4222"
    jetstream {
      store_dir: "$DIR"
      ${if $SYNC_INTERVAL sync_interval: $SYNC_INTERVAL}
      ${if $CATCHUP_BYTES max_outstanding_catchup: $CATCHUP_BYTES}
      ${if $META_COMPACT meta_compact: $META_COMPACT}
      ${if $STORE_BYTES max_file_store: $STORE_BYTES, max_memory_store: $STORE_BYTES}
      ${if $CIPHER cipher: $CIPHER, key: ordeal}
    }
    accounts { $$SYS { users: [{user: operator}] } }
    ${unless $IS_SINGLE cluster {
      name: ordeal
      listen: "$HOST:6222"
      cluster_advertise: "$ADDR:6222"
      routes: [${others "nats://$ADDR:6222"}]
    }}
tolerates: {corruption: [jetstream], truncation: [jetstream], wipe: true}
election: 6s
client: {protocol: nats, port: 4222, nodes: $NODES, admin: true, system: operator, retention: $RETENTION}
settings:
  # The retention policy of the stream of the workload queue.
  retention: [workqueue, workqueue, interest, limits]
  sync_interval: [default, default, 2s, always, always, always, always, always, always]
  catchup_bytes: {values: [default, 1024..65536], changeable: true}
  # In bytes. It applies only to the workloads register and counter.
  store_bytes: [default, default, 500000..2000000]
  # An operator may enable encryption or change the cipher, but may not disable it:
  # https://docs.nats.io/running-a-nats-service/nats_admin/jetstream_admin/encryption_at_rest
  cipher: {values: [default, default, default, default, aes, chacha], changeable: true, change_to: [aes, chacha]}
  meta_compact: {values: [default, 1..100], needs: meta_compact_size, changeable: true}
  snapshot_entries: {values: [default, 20..1000, 20..1000], constant: server.compactNumMin uint64}
  snapshot_pause: {values: [default, 100ms..2s, 100ms..2s], constant: server.minSnapDelta time.Duration}
  bucket_block_bytes: {values: [default, 8000..64000], constant: server.defaultKVBlockSize uint64}
  compaction_bytes: {values: [default, 500..16000], constant: server.compactMinimum uint64}
  cache_expiry: {values: [default, 100ms..2s], constant: server.defaultCacheBufferExpiration time.Duration}
  entry_cache_bytes: {values: [default, 500..50000], constant: server.paeDropBytes uint64}
# Bugs of the default version; see docs/findings.md.
# Where a fixed bug has the same symptom, an entry applies only to later versions.
# Rules with one name describe one bug. Extend versions only with evidence that a release has the
# bug, and add a case for each rule to adaptertest/known_nats_test.go.
known:
  - name: panic in recoverAEK or decryptMeta
    link: &bugs docs/findings.md#nats
    versions: &tested v2.15.3..v2.15.4
    crash: [recoverAEK, decryptMeta]
  - name: panic in recoverAEK or decryptMeta
    link: *bugs
    versions: *tested
    message: 'failed to start.*(slice bounds out of range \[(16|24):0\]|Unlock of unlocked RWMutex)'
  - name: panic in processSnapshot
    link: *bugs
    versions: *tested
    crash: processSnapshot
    message: nil pointer
  - name: replicas of a mirror differ or stop
    link: *bugs
    versions: *tested
    message: 'view end of stream GEN\d+_MIRROR: last_seq is'
  - name: replicas of a mirror differ or stop
    link: *bugs
    versions: *tested
    message: (sequence mismatch|sequence does not match store)","stream":"GEN\d+_MIRROR
  - name: replicas of a mirror differ or stop
    link: *bugs
    versions: *tested
    message: "_MIRROR' is not current: (stream write error: expected sequence|cluster node skew)"
  - name: health checks keep reporting an assignment error
    link: *bugs
    versions: *tested
    message: "is not current: (stream|consumer) assignment error"
  - name: a restart shrinks the backlog of a last_per_subject consumer
    link: *bugs
    versions: *tested
    message: view backlog of last_per_subject consumer .*num_pending
  - name: a write error stops a stream
    link: *bugs
    versions: *tested
    message: Stream encountered write error.*"insufficient resources
  - name: a replica of a sealed stream stops
    link: *bugs
    versions: v2.15.3
    message: Stream encountered write error.*"err":"sealed stream"
  - name: assertion in truncateWAL
    link: *bugs
    versions: *tested
    message: WAL truncate lost commits
    log: Wrong index, ae is
  - name: a stream stays leaderless
    link: *bugs
    versions: *tested
    check: &unrecovered
      - the system does not recover
      - a node failed to start
      - a node does not serve
      - the upgrade did not finish
    message: 'not serving \(nats: \w+ has no leader|not current: stream catching up'
    log: catchup aborted, no leader
  - name: a replica skips new messages after a power loss
    link: findings/nats-replica-skips-new-messages-after-a-power-loss.sh
    versions: *tested
    message: view (end|contents|state) of .* on n\d+ but|last sequence mismatch
    setting: {sync_interval: [default, 2s]}
    majority_lost_power: true
    log_before_power_loss: reverted unsynced changes of .*/S-R\d\w-\w+/msgs/ # the Raft log of a stream
  # If the stream outlasts the log on a single node, the replicas disagree about the next sequence.
  - name: a replica skips new messages after a power loss
    link: findings/nats-replica-skips-new-messages-after-a-power-loss.sh
    versions: v2.15.3
    message: Reset clustered state.*"err":"last sequence mismatch"
    setting: {sync_interval: [default, 2s]}
    log_before_power_loss: .
  # If that node leads, a follower resets itself at each write, and the stream may lack a quorum.
  - name: a replica skips new messages after a power loss
    link: findings/nats-replica-skips-new-messages-after-a-power-loss.sh
    versions: v2.15.3
    check: *unrecovered
    message: group node unhealthy
    log: 'Error applying stream entries .*: last sequence mismatch'
    setting: {sync_interval: [default, 2s]}
    log_before_power_loss: reverted unsynced changes of .*/S-R\d\w-\w+/msgs/
  - name: a refused write takes effect
    link: findings/nats-refused-write-takes-effect.sh
    versions: *tested
    check: aborted read
    error: wrong last sequence
    fault: '^(when .*)?disk '
  - name: a refused write takes effect
    link: findings/nats-refused-write-takes-effect.sh
    versions: *tested
    check: aborted read
    error: wrong last sequence
    log: &deposed Detected another leader|new stream leader for .* KV_
  - name: a refused write takes effect
    link: findings/nats-refused-write-takes-effect.sh
    versions: *tested
    check: overcount
    workload: counter
    log: *deposed
  - name: a restart corrupts a compressed stream
    link: findings/nats-compressed-stream-is-corrupted-by-a-restart.sh
    versions: *tested
    message: 'error reading compression reader: s2: '
  - name: a replica loses messages if power fails in a catchup
    link: findings/nats-replica-loses-messages-if-power-fails-in-a-catchup.sh
    versions: *tested
    check: replicas diverged
    message: view contents of limits stream .*messages is
    log_before_power_loss: catchup
  - name: messages are lost while encryption is enabled
    link: findings/nats-loses-messages-while-it-enables-encryption.sh
    versions: v2.15.3
    check: [lost write, lost message, skipped record, replicas diverged]
    changed: cipher
    log_before_power_loss: Encrypting stream
  - name: purged messages return after a restart
    link: findings/nats-purged-messages-return-after-a-restart.sh
    versions: *tested
    message: view contents of \w+ stream GEN.*messages is
    operation: '^Purge\(.*"keep":'
  - name: a consumer loses messages after its filter is removed
    link: findings/nats-consumer-loses-messages-after-its-filter-is-removed.sh
    versions: *tested
    message: view contents of interest stream GEN
    operation: ^ConsumerUpdate\(
reached:
  storage limit reached: resource limits exceeded
  snapshot of a stream taken: /S-R\w+-\w+/snapshots/snap\.
  stream caught up from a snapshot: Catchup for stream .* complete
  block of a stream rotated: /streams/[^/]+/msgs/([2-9]|\d\d+)\.blk
