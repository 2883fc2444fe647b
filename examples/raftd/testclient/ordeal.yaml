# raftd with a client program in Go, in simulated time. Run `ordeal test` in this directory.
build: {dir: ..}
start: >
  $BIN -name $NAME -dir $DIR -listen $HOST:8080 -raft $HOST:8081
  -peers ${each $NAME=$HOST:8081=$HOST:8080}
client: {build: ., args: ["$HOST:8080"]}
