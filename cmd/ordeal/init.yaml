# Describes this server for `ordeal test`. docs/your-system.md in Ordeal's source has the details.
PROGRAM
nodes: 3

# The command that runs one node in the foreground, initially and after each crash. There is no shell.
#   $BIN        the executable          $DIR        the data directory, which survives crashes
#   $NAME, $ID  n1 and 1, and so on     $HOST:7000  this node's address, with any port
#   $FIRST:7000 the address of n1       ${each X}   X for each node, separated by commas
#   $INDEX      0, 1, and so on         ${each X;}  the same, separated by semicolons
start: >
  $BIN --name $NAME --data $DIR --listen $HOST:7000 --peers ${each $NAME=$HOST:7000}

# A stock client: etcd, http, nats, redis, sql or zookeeper.
client: {protocol: etcd, port: 7000}
# Or a program in any language that reads operations from stdin; see docs/client-programs.md.
# client: {run: python3 client.py $HOST:7000}
# client: {build: ./testclient, args: ["$HOST:7000"]}

# Files in $DIR, and environment variables:
# files:
#   server.conf: |
#     listen = "$HOST:7000"
# env: {LOG_LEVEL: debug}

# By default, a node is ready once a read succeeds.
# ready: {get: "http://$HOST:8080/health"}

# Faults can target the leader if Ordeal can find it. election is the longest time that a failover takes.
# leader: {get: "http://$HOST:8080/status", contains: '"role":"leader"'}
# election: 2s

# Other nodes, which may have their own build. The address of this one is $COORDINATOR:7100.
# services:
#   coordinator:
#     start: $BIN coordinator --data $DIR --listen $HOST:7100
#     faults: all # or network, if it must never crash
