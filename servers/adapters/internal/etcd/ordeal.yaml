# The system of `ordeal test etcd`. Package etcd adds membership changes.
build: {module: go.etcd.io/etcd/server/v3@v3.7.4}
bin: etcd
shared: true
election: 2s
# A compare-and-swap must fit into the smallest request_bytes.
value_bytes: 12000
start: >
  $BIN --name $NAME --data-dir $DIR/data
  --listen-client-urls http://$HOST:2379 --advertise-client-urls http://$ADDR:2379
  --listen-peer-urls http://$HOST:2380 --initial-advertise-peer-urls http://$ADDR:2380
  --initial-cluster ${each $NAME=http://$ADDR:2380} --initial-cluster-state new
  --bcrypt-cost 4
  ${if $JWT_TTL --auth-token jwt,sign-method=HS256,priv-key=$DIR/token.key,ttl=$JWT_TTL}
files: {token.key: the key that signs the tokens of a test}
env: {ETCD_VERIFY: $VERIFY}
# The database has no checksums, and a truncated log is taken for a torn write.
tolerates: {corruption: ["*.wal", "*.snap"], truncation: ["*.snap"]}
# Once all members have run a new minor version, a downgrade needs its own procedure.
rollback: mixed
client: {protocol: etcd, port: 2379, admin: true, auth: $AUTH}
# Only flags that tune a single member are changeable, and none that package etcd reads.
settings:
  auth: [false, false, false, true]
  # etcd checks its own invariants, and panics. With all, it also captures a stack trace for each lock
  # of its database, and a run costs up to 70% more processor time.
  verify: [all, assert, assert]
  snapshot_count: {values: [default, 10..50, 10..50, 10..50, 50..500], flag: --snapshot-count, changeable: true}
  catchup_entries:
    values: [default, 1..10, 1..10, 1..10, 10..200]
    flag: [--snapshot-catchup-entries, --experimental-snapshot-catchup-entries]
    constant: etcdserver.DefaultSnapshotCatchUpEntries uint64
    changeable: true
  wal_bytes: {values: [default, 16000..256000, 16000..256000], constant: wal.SegmentSizeBytes int64}
  purge_interval: {values: [default, 1s..5s], constant: etcdserver.purgeFileInterval time.Duration}
  watch_buffer: {values: [default, 4..32], constant: mvcc.chanBufLen int}
  watch_batch: {values: [default, default, 2..100], constant: mvcc.watchBatchMaxRevs int}
  restore_batch: {values: [default, 2..100], constant: mvcc.restoreChunkKeys int}
  # etcd rejects membership changes for this long after a member has connected.
  health_interval: {values: [default, 100ms..1s, 100ms..1s, 100ms..1s], constant: etcdserver.HealthInterval time.Duration}
  checkpoint_interval: {values: [default, 100ms..2s, 100ms..2s], constant: lease.defaultLeaseCheckpointInterval time.Duration}
  auto_compaction_interval: {values: [default, 1s..5s, 1s..5s], constant: v3compactor.revInterval time.Duration}
  compaction_batch: {values: [default, 2..100], flag: [--compaction-batch-limit, --experimental-compaction-batch-limit], changeable: true}
  compaction_sleep: {values: [default, 1ms..100ms], flag: [--compaction-sleep-interval, --experimental-compaction-sleep-interval], changeable: true}
  batch_interval: {values: [default, default, 20ms..2s], flag: --backend-batch-interval, changeable: true}
  batch_limit: {values: [default, default, 10..1000], flag: --backend-batch-limit, changeable: true}
  progress_interval: {values: [default, 100ms..2s, 100ms..2s], flag: [--watch-progress-notify-interval, --experimental-watch-progress-notify-interval], changeable: true}
  max_wals: {values: [default, 1..3], flag: --max-wals, changeable: true}
  max_snapshots: {values: [default, 2..4], flag: --max-snapshots, changeable: true}
  pre_vote: {values: [default, default, default, false], flag: --pre-vote}
  # Package etcd reads $JOIN_AS.
  join_as: [voter, learner]
  strict_reconfig: {values: [default, default, default, default, default, false], flag: --strict-reconfig-check}
  jwt_ttl: [default, default, 3s..60s]
  token_ttl: {values: [default, default, 2..10], flag: --auth-token-ttl}
  quota: {values: [default, default, default, default, default, default, default, 1000000..3000000], flag: --quota-backend-bytes}
  request_bytes: {values: [default, default, 32000..64000], flag: --max-request-bytes}
  # A duration or a number of revisions. Package etcd passes the matching mode.
  auto_compaction: {values: [default, default, default, default, default, default, default, default, 3s..8s, 10..500], flag: --auto-compaction-retention}
  defrag_at_start: {values: [default, default, default, 1], flag: [--bootstrap-defrag-threshold-megabytes, --experimental-bootstrap-defrag-threshold-megabytes], changeable: true}
  corrupt_check_interval: {values: [default, default, default, default, 1s..5s], flag: [--corrupt-check-time, --experimental-corrupt-check-time]}
  hash_check_interval: {values: [default, 1s..3s, 1s..3s], flag: --compact-hash-check-time}
  # The names of these settings are those of their feature gates.
  compact_hash_check: {values: [default, default, true], flag: --feature-gates}
  initial_corrupt_check: {values: [default, default, default, default, default, default, default, true], flag: [--feature-gates, --experimental-initial-corrupt-check]}
  lease_checkpoint: {values: [default, default, true], flag: [--feature-gates, --experimental-enable-lease-checkpoint]}
  fast_lease_keep_alive: {values: [default, default, false], flag: --feature-gates, needs: FastLeaseKeepAlive}
# The default version has these failures; see docs/findings.md.
# Where a fixed bug has the same symptom, an entry applies only to later versions.
# Rules with one name describe one bug. Extend versions only with evidence that a release has the
# bug, and add a case for each rule to adaptertest/known_etcd_test.go.
known:
  - name: panic in processInternalRaftRequestOnce
    link: &bugs docs/findings.md#etcd
    versions: &tested v3.7.4..v3.7.5
    crash: processInternalRaftRequestOnce
    message: nil pointer
  - name: panic in UpdateAttributes
    link: *bugs
    versions: *tested
    crash: cluster.go:UpdateAttributes
  - name: panic in UpdateAttributes
    link: *bugs
    versions: *tested
    check: &unrecovered
      - the system does not recover
      - a node failed to start
      - a node does not serve
      - the upgrade did not finish
    message: failed to update; member unknown
  - name: panic in downgradeCancel
    link: *bugs
    versions: *tested
    crash: downgradeCancel
    message: nil pointer
  - name: panic in allowedDowngradeVersion
    link: *bugs
    versions: *tested
    crash: allowedDowngradeVersion
    message: nil pointer
  - name: a member keeps a log whose sync has failed
    link: *bugs
    versions: *tested
    check: *unrecovered
    message: "walpb: crc mismatch"
    earlier_fault: 'disk \S+ fails'
  - name: panic in bbolt's Bucket
    link: *bugs
    versions: *tested
    crash: bbolt/tx.go:Bucket
    message: nil pointer
  - name: panic in IsLocalMemberLearner
    link: https://github.com/etcd-io/etcd/issues/21966
    versions: *tested
    crash: IsLocalMemberLearner
  - name: verifySnapshotIndex fails
    link: https://github.com/etcd-io/etcd/issues/20426
    versions: *tested
    crash: verifySnapshotIndex
  - name: verifySnapshotIndex fails
    link: https://github.com/etcd-io/etcd/issues/20426
    versions: *tested
    message: consistent_index\S* isn't equal to snapshot index
  - name: a transaction with only comparisons is stale
    link: *bugs
    versions: *tested
    check: stale comparison
  - name: a revoked lease is renewed
    link: *bugs
    versions: *tested
    check: revoked lease renewed
  - name: a deposed leader revokes renewed leases
    link: findings/etcd-deposed-leader-revokes-renewed-leases.sh
    versions: [v3.6.0..v3.6.17, v3.7.0..v3.7.5]
    check: lock held by two clients
    fault: ^disk .*stalls
  - name: a member diverges after losing a snapshot rename
    link: findings/etcd-member-diverges-after-losing-a-snapshot-rename.sh
    versions: [v3.6.0..v3.6.17, v3.7.0..v3.7.5]
    check:
      - linearizability
      - replicas diverged
      - stale read
      - stale response
      - lost write
      - lost write or stale read
      - revision decreased
      - revision reused
      - two commits at one revision
      - a consumer does not catch up
      - event at the wrong revision
      - wrong previous value
      - missing put at the start of a watch
      - missing put in the middle of a watch
    log_before_power_loss: reverted unsynced changes of .*\.snap\.db, \S+/snap/db\b
  - name: a new watch omits previous values
    link: findings/etcd-new-watch-omits-previous-values.sh
    versions: *tested
    check: missing previous value
  - name: RangeStream omits or repeats keys
    link: findings/etcd-range-stream-omits-keys.sh
    versions: *tested
    check: wrong result of a request
    message: for RangeStream\(.* limit:\d+ (revision:\S+ )?sort_target:\w
  - name: a promotion times out with a token that the leader has forgotten
    link: findings/etcd-promotion-times-out-with-a-token-that-only-a-follower-knows.sh
    versions: [v3.5.30..v3.5.37, v3.6.6..v3.6.17, v3.7.0..v3.7.5]
    check: call not answered
    message: MemberPromote
    log: failed to promote a member.*invalid auth token
  - name: a connected peer stays inactive
    link: https://github.com/etcd-io/etcd/issues/14523
    versions: *tested
    check: valid operation failed
    message: MemberAdd .*unhealthy cluster.*all nodes were healthy
reached:
  snapshot taken: '"saved snapshot'
  snapshot sent: '"sent database snapshot"'
  snapshot installed: '"applied snapshot"'
  compaction: finished scheduled compaction
  compaction resumed: resume scheduled compaction
  log rotated: created a new WAL segment
