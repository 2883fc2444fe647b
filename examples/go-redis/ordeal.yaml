# The library go-redis on Redis Cluster. Install Debian's redis-server, and run this command here:
#
#   ordeal test -nemesis=conf-change/move -rate=100 -workload=counter
#
# Several workloads fail, for reasons that docs/findings.md lists. Other faults than
# moves also cause failovers, in which Redis loses writes by design.
# In a copy of this directory, first run `ordeal init -client=go`, which replaces a link.
name: redis-cluster with go-redis
bin: redis-server
version: $BIN --version
nodes: 6
election: 3s
start: $BIN redis.conf
files:
  redis.conf: |
    bind $HOST
    protected-mode no
    appendonly yes
    repl-diskless-sync-delay 0
    cluster-enabled yes
    cluster-node-timeout 1500
    cluster-announce-ip $ADDR
client: {build: ./testclient, args: ['$HOST:6379,${others $HOST:6379}']}
ready: {run: redis-cli -h $HOST cluster info, contains: "cluster_state:ok"}
shards: {call: shards $HOST:6379, slots: 16384, hash: crc16}
operations:
  init:
    run: redis-cli --cluster create ${each $HOST:6379 } --cluster-replicas 1 --cluster-yes
  transfer:
    run: redis-cli -e -h ${target $HOST} cluster failover
  move:
    steps:
      - {name: open, call: "open $SLOT ${source $HOST:6379} ${target $HOST:6379}"}
      - {name: migrate-one, call: "migrate-one $SLOT ${source $HOST:6379} ${target $HOST:6379}"}
      - {name: migrate-rest, call: "migrate-rest $SLOT ${source $HOST:6379} ${target $HOST:6379}"}
      - {name: assign, call: "assign $SLOT ${source $HOST:6379} ${target $HOST:6379}"}
  repair:
    run: redis-cli --cluster fix $HOST:6379 --cluster-yes
