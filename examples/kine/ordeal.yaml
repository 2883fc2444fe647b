# kine offers the part of etcd's protocol that Kubernetes uses, here on SQLite. Run `ordeal test` here.
build: {module: github.com/k3s-io/kine@v0.17.6}
nodes: 1
start: >
  $BIN --listen-address $HOST:2379 --metrics-bind-address 0
  --endpoint sqlite://$DIR/state.db?_journal_mode=WAL&_synchronous=FULL
client: {protocol: etcd, port: 2379, dialect: kubernetes}
