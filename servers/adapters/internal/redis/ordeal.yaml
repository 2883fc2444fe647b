# The system of `ordeal test redis`. The server is the node's process, and the sentinel is its child.
bin: redis-server
version: $BIN --version
start: >
  /bin/sh -c '"$$0" sentinel.conf --sentinel & exec "$$0" redis.conf "$$@"' $BIN
  --aof-use-rdb-preamble $AOF_PREAMBLE --rdbcompression $RDB_COMPRESSION
# Redis saves its settings in redis.conf at a failover, so each start must pass a value.
settings:
  aof_preamble: {values: ["yes", "no"], changeable: true}
  rdb_compression: {values: ["yes", "no"], changeable: true}
files:
  redis.conf: |
    bind $HOST
    port ${port 6379}
    protected-mode no
    appendonly yes
    appendfsync always
    repl-diskless-sync-delay 0
    replica-announce-ip $ADDR
    replica-announce-port ${port 6379}
    ${unless $IS_FIRST replicaof ${first $ADDR ${port 6379}}}
  # The replicas are listed because a sentinel discovers them only every 10 s, and cannot promote
  # one before that.
  sentinel.conf: |
    bind $HOST
    port ${port 26379}
    protected-mode no
    sentinel announce-ip $ADDR
    sentinel announce-port ${port 26379}
    sentinel monitor ordeal ${first $ADDR ${port 6379}} $MAJORITY
    sentinel down-after-milliseconds ordeal 1000
    sentinel failover-timeout ordeal 3000
    ${each ${unless $IS_FIRST sentinel known-replica ordeal $ADDR ${port 6379}}
    }
client: {protocol: redis, port: 6379, sentinel: "$ADDR:26379", master: ordeal, admin: true}
