build: {dir: server, tags: [tiny], cgo: true}
nodes: 1
start: $BIN $HOST:8080
files: {conf/name: $NAME}
client: {protocol: http, port: 8080, get: {path: /$KEY}, put: {path: /$KEY, body: $VALUE}, delete: {path: /$KEY}}
election: 200ms
