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
  retention: [workqueue, workqueue, interest, limits]
  sync_interval: [default, default, 2s, always, always, always, always, always, always]
  catchup_bytes: [default, 1024..65536]
  # In bytes. It applies only to the workloads register and counter.
  store_bytes: [default, default, 500000..2000000]
  cipher: [default, default, default, default, aes, chacha]
  meta_compact: {values: [default, 1..100], needs: meta_compact_size}
  snapshot_entries: {values: [default, 20..1000, 20..1000], constant: server.compactNumMin uint64}
  snapshot_pause: {values: [default, 100ms..2s, 100ms..2s], constant: server.minSnapDelta time.Duration}
  bucket_block_bytes: {values: [default, 8000..64000], constant: server.defaultKVBlockSize uint64}
  compaction_bytes: {values: [default, 500..16000], constant: server.compactMinimum uint64}
  cache_expiry: {values: [default, 100ms..2s], constant: server.defaultCacheBufferExpiration time.Duration}
  entry_cache_bytes: {values: [default, 500..50000], constant: server.paeDropBytes uint64}
# Bugs of the default version; see docs/bugs.md.
# Where a fixed bug has the same symptom, an entry applies only to later versions.
known:
  - link: docs/bugs.md#in-other-systems
    match:
      - ^panic in .*:(recoverAEK|decryptMeta)$
      - '^panic in .*:processSnapshot$ && nil pointer'
      - 'failed to start.*(slice bounds out of range \[(16|24):0\]|Unlock of unlocked RWMutex)'
      - 'view end of stream GEN\d+_MIRROR: last_seq is'
      - (sequence mismatch|sequence does not match store)","stream":"GEN\d+_MIRROR
      - "_MIRROR' is not current: (stream write error: expected sequence|cluster node skew)"
      - "is not current: (stream|consumer) assignment error"
      - view backlog of last_per_subject consumer .*num_pending
      - Stream encountered write error.*"insufficient resources
      - 'WAL truncate lost commits && ^log: .*Wrong index, ae is && ^system: \S+ v2\.15\.'
      - >-
        ^the system does not recover$ && (not serving \(nats: \w+ has no leader|not current: stream catching up)
        && ^log: .*catchup aborted, no leader && ^system: \S+ v2\.15\.
  - link: findings/nats-replica-skips-new-messages-after-a-power-loss.sh
    match: >-
      view (end|contents|state) of .* on n\d+ but|last sequence mismatch
      && ^power loss of a majority: && ^setting: sync_interval=(default|2s)$ && ^system: \S+ v2\.15\.
  - link: findings/nats-refused-write-takes-effect.sh
    match:
      - '^aborted read$ && ^error: .*wrong last sequence && ^during: (when .*)?disk '
      - '^aborted read$ && ^error: .*wrong last sequence && ^log: .*Detected another leader'
  - link: findings/nats-compressed-stream-is-corrupted-by-a-restart.sh
    match: 'error reading compression reader: s2: '
  - link: findings/nats-replica-loses-messages-if-power-fails-in-a-catchup.sh
    match: >-
      ^replicas diverged$ && view contents of limits stream .*messages is
      && ^before a power loss: .*catchup && ^system: \S+ v2\.15\.
  - link: findings/nats-purged-messages-return-after-a-restart.sh
    match: 'view contents of \w+ stream GEN.*messages is && ^operation: Purge\(.*"keep": && ^system: \S+ v2\.15\.'
  - link: findings/nats-consumer-loses-messages-after-its-filter-is-removed.sh
    match: 'view contents of interest stream GEN && ^operation: ConsumerUpdate\( && ^system: \S+ v2\.15\.'
reached:
  storage limit reached: resource limits exceeded
  snapshot of a stream taken: /S-R\w+-\w+/snapshots/snap\.
  stream caught up from a snapshot: Catchup for stream .* complete
  block of a stream rotated: /streams/[^/]+/msgs/([2-9]|\d\d+)\.blk
