# The system of `ordeal test redis-cluster`: three masters with one replica each.
bin: redis-server
version: $BIN --version
nodes: 6
election: 3s
start: $BIN redis.conf
files:
  redis.conf: |
    bind $HOST
    port ${port 6379}
    protected-mode no
    appendonly yes
    appendfsync always
    repl-diskless-sync-delay 0
    cluster-enabled yes
    cluster-port ${port 16379}
    cluster-node-timeout 1500
    cluster-replica-validity-factor 0
    # Otherwise one shard without a master makes all others refuse requests, and little is tested.
    cluster-require-full-coverage no
    cluster-announce-ip $ADDR
    cluster-announce-port ${port 6379}
    cluster-announce-bus-port ${port 16379}
client: {protocol: redis, port: 6379, cluster: true, admin: true}
known:
  - name: corrupted cluster config file
    link: docs/findings.md#redis-cluster
    versions: 7.0.15
    check:
      - the system does not recover
      - a node failed to start
      - a node does not serve
      - the upgrade did not finish
    message: corrupted cluster config file
