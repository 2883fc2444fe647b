build: .
nodes: 1
start: $BIN $HOST:8080 $KEEPS
client:
  protocol: http
  port: 8080
  get: {path: /keys/$KEY}
  put: {path: /keys/$KEY, body: $VALUE}
settings:
  keeps: [nothing]
