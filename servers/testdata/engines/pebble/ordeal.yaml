# A correct server on Pebble. See ../engines_test.go.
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

# With padding, a run fills many memtables of 4 MiB.
settings:
  padding: [0, 1024..32768]
reached:
  engine flushed: flushed \d+ memtable
  engine compacted: compacted
