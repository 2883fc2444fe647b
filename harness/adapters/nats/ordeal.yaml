# The system of `ordeal test nats`. Package nats adds JetStream settings from -args.
build: {module: github.com/nats-io/nats-server/v2@v2.15.3}
start: $BIN -c $DIR/nats.conf
files:
  # A single node is not clustered, because it would wait for peers.
  nats.conf: |
    server_name: $NAME
    listen: "$HOST:4222"
    jetstream {
      store_dir: "$DIR"
    }
    ${unless $IS_SINGLE cluster {
      name: ordeal
      listen: "$HOST:6222"
      cluster_advertise: "$ADDR:6222"
      routes: [${others "nats://$ADDR:6222"}]
    }}
client: {protocol: nats, port: 4222, nodes: $NODES, admin: true}
