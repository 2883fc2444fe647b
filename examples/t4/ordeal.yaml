# t4 speaks etcd's protocol, and keeps its log and its leader lock in S3. Run `ordeal test` here.
# Some runs fail, because of the bugs that are listed in docs/findings.md.
build: {module: github.com/t4db/t4@v1.1.16, package: ./cmd/t4}
start: >
  $BIN run --node-id $NAME --data-dir $DIR --listen $HOST:3379
  --peer-listen $HOST:3380 --advertise-peer $ADDR:3380 --metrics-addr $HOST:9090
  --s3-endpoint http://$S3:9000 --s3-bucket test --s3-region us-east-1
  --s3-access-key-id test --s3-secret-access-key test
services:
  s3:
    # Version 1.2.0 rejects the empty files of t4's checkpoints.
    build: {module: github.com/johannesboyne/gofakes3@v1.4.0, package: ./cmd/gofakes3}
    start: $BIN -backend memory -initialbucket test -host $HOST:9000 -quiet
    faults: network # its data is in memory
client: {protocol: etcd, port: 3379}
leader: {get: "http://$HOST:9090/metrics", contains: 't4_role{role="leader"} 1'}
election: 8s
# These rules match only symptoms, so they would also cover another bug with the same one.
known:
  - name: t4 ignores the filters of watches, and prev_kv in transactions
    link: ../../findings/t4-ignores-the-filters-of-a-watch.sh
    versions: v1.1.16
    workload: watch
    check: [event that does not match the watch, event with the wrong version, event without a write]
  - name: t4's transactions and deletions of ranges are not atomic
    link: ../../findings/t4-commits-a-transaction-that-returns-an-error.sh
    versions: v1.1.16
    workload: revisions
    check: [aborted read, revision reused]
  - name: t4 performs the reads of a transaction after its commit, and so may serve a future revision
    link: ../../findings/t4-commits-a-transaction-that-returns-an-error.sh
    versions: v1.1.16
    workload: revisions
    check: inconsistent revisions
    message: succeeded, although the store was only at revision
