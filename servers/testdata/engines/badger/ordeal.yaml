# A correct server on Badger. See ../engines_test.go.
build: .
nodes: 1
start: $BIN -listen $HOST:8080 -dir $DIR/data -padding $PADDING
client:
  protocol: http
  port: 8080
  get: {path: /keys/$KEY}
  put: {path: /keys/$KEY, body: $VALUE}
  delete: {path: /keys/$KEY}
  swap: {path: "/keys/$KEY?old=$OLD", body: $VALUE}
  create: {path: "/keys/$KEY?absent", body: $VALUE}
operations:
  scan: {get: "http://$HOST:8080/keys"}
views:
  keys: {get: "http://$HOST:8080/keys", ordered: true}

# With the most padding, a run fills a memtable of 64 MiB, and some values go to the value log.
settings:
  padding: [0, 256..4096, 4096..32768, 200000]
reached:
  engine filled a memtable: Flushing memtable, mt.size
  engine compacted: Compaction for level. \d+ DONE

known:
  - name: a compaction that cannot write deletes its inputs
    link: findings/badger-loses-data-if-a-compaction-cannot-write.sh
    check: [lost write, lost write or stale read, resurrected value, lost update]
    earlier_fault: ^disk .* (fails|keeps-failing|full|low|exhausted)
    log: Compaction for level. \d+ DONE
