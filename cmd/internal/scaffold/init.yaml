# yaml-language-server: $schema=ordeal.schema.json
# Edit start and client, and then run `ordeal test`. Nothing else is needed for a first verdict.
# A kill is a power loss. An in-memory server needs faults without it: ordeal test -nemesis=partition,pause
{{range .Notes}}# Note: {{.}}
{{end}}
# build also takes tags: [x], dir: PATH, or module: PATH@VERSION.
{{.Program -}}
nodes: 3 # 1 for a server without replication

# The command that runs one node in the foreground, initially and after each crash. There is no shell.
#   $BIN        the executable          $DIR        the working directory, whose data survives crashes
#   $NAME, $ID  n1 and 1, and so on     $HOST:7000  this node's address, with any port
#   $FIRST:7000 the address of n1       ${each X}   X for each node, separated by commas
#   $SRC        this file's directory   ${others X} the same without this node
#   $HOST and ${port 7000} are the host and the port separately.
#   ${unless $IS_FIRST --join $FIRST:7000} makes the other nodes join n1.
start: >
  $BIN --name $NAME --data $DIR --listen $HOST:7000 --peers ${each $NAME=$HOST:7000}

# The client must be able to read and write through every node. Built-in protocols are etcd, http,
# nats, redis, sql, tinykv and zookeeper. For others, `ordeal init -client=python` or `-client=go`
# writes a program to fill in; adjust the port below.
client: {{.Client}}
# client: {protocol: http, port: 7000, get: {path: /keys/$KEY}, put: {method: PUT, path: /keys/$KEY, body: $VALUE}}
#   Patterns match the status and the body. In get, ok: '200 .*"value":"(.*?)"' extracts the value.
#   Next to protocol, absent: '404' matches a missing key. If followers reject requests, add their
#   response as not_leader: '503'. Headers and bodies may identify a request by $CLIENT and $SEQ.
#   With append or increment next to put, a write that is applied twice fails the test.
# client: {protocol: redis, port: 7000, get: MY.GET $KEY, put: MY.PUT $KEY $VALUE, absent: NOTFOUND} # if not GET and SET

# The rest is optional. docs/reference/ordeal-yaml.md in Ordeal's source is the reference.

# Files in $DIR, and environment variables:
# files:
#   server.conf: |
#     listen = "$HOST:7000"
# env: {LOG_LEVEL: debug}

# unprivileged: true # for a server that refuses to run as root

# By default, a node is ready once a read succeeds.
# ready: {get: "http://$HOST:8080/health"}
# start_timeout: 60s # how long the nodes may take to become ready
# join_delay: 3s # how long n1 runs before the other nodes first start

# Faults can target the leader if Ordeal can find it. election is the longest time that a failover takes;
# with it, a healthy majority must keep serving. A server without failover needs `failover: false`.
# leader: {get: "http://$HOST:8080/status", contains: '"role":"leader"'}
# election: 2s

# Administrative calls. These names enable leader transfers, membership changes and snapshots; others
# are sent at random. In start, use $MEMBER as the node's ID, and ${if $JOINS --join} for a new member.
# operations:
#   transfer: {post: "http://$HOST:8080/transfer?to=${target $MEMBER}"}
#   remove: {delete: "http://$HOST:8080/members/${target $MEMBER}", ok: 2..|404}
#   add: {put: "http://$HOST:8080/members/${target $MEMBER}", body: "${target $HOST:7001}"}
#   snapshot: {post: "http://$HOST:8080/snapshot"}
#   limit: {put: "http://$HOST:8080/limit", body: $SIZE, parameters: {size: [0, 1..1000]}, rejected: 400}
# bootstrap: first # if n1 starts alone, and the others join it

# Replicated state, which must be the same on all nodes and after a restart.
# views:
#   members: {get: "http://$HOST:8080/members", except: [leader, "*.last_contact"]}

# Damage to one node that the cluster must survive. Without this key, no file is damaged or wiped.
# tolerates: {corruption: ["*.wal"], truncation: [snapshots], wipe: false}

# With -upgrade-to, nodes may also return to the old version: never, mixed (until the last node is upgraded) or always.
# rollback: never

# Other nodes, which may have their own build. The address of this one is $COORDINATOR:7100.
# services:
#   coordinator:
#     start: $BIN coordinator --data $DIR --listen $HOST:7100
#     faults: all # or network, if it must never crash
