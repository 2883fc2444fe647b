# A correct server on bbolt. See ../engines_test.go.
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

# With padding, the file grows and is remapped, and values span pages.
settings:
  padding: [0, 256..4096, 4096..32768, 65536]
reached:
  engine remapped at 1 MiB: the database has 1 MiB
  engine grew by its allocation size: the database has 17 MiB
