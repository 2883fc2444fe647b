# The system of `ordeal test etcd`. Package etcd adds membership changes.
build: {module: go.etcd.io/etcd/server/v3@v3.7.4}
bin: etcd
start: >
  $BIN --name $NAME --data-dir $DIR/data
  --listen-client-urls http://$HOST:2379 --advertise-client-urls http://$ADDR:2379
  --listen-peer-urls http://$HOST:2380 --initial-advertise-peer-urls http://$ADDR:2380
  --initial-cluster ${each $NAME=http://$ADDR:2380} --initial-cluster-state new
client: {protocol: etcd, port: 2379, admin: true}
