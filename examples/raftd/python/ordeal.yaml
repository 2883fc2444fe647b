# raftd with a client program in Python, in real time. Run `ordeal test` in this directory.
build: {dir: ..}
start: >
  $BIN -name $NAME -dir $DIR -listen $HOST:8080 -raft $HOST:8081
  -peers ${each $NAME=$HOST:8081=$HOST:8080}
client: {run: python3 client.py $HOST:8080}
