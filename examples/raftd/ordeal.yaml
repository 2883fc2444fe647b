# raftd with a client program in Go, in simulated time. Run `ordeal test` in this directory.
build: .
start: >
  $BIN serve -name $MEMBER -dir $DIR -listen $HOST:8080 -raft $HOST:8081
  -peers ${each $MEMBER=$HOST:8081=$HOST:8080} -trailing $TRAILING ${if $JOINS -join}
client: {build: ./testclient, args: ["$HOST:8080"]}
leader: {get: "http://$HOST:8080/status", contains: '"role":"Leader"'}

operations:
  transfer: {post: "http://$HOST:8080/members/${target $MEMBER/lead?addr=$HOST:8081}"}
  remove: {delete: "http://$HOST:8080/members/${target $MEMBER}"}
  add: {put: "http://$HOST:8080/members/${target $MEMBER?addr=$HOST:8081}"}
  promote: {post: "http://$HOST:8080/members/${target $MEMBER/promote?addr=$HOST:8081}"}
  snapshot: {post: "http://$HOST:8080/snapshot"}
  set:
    put: http://$HOST:8080/settings/$SETTING?value=$VALUE
    parameters: {setting: [quota, ttl], value: 1..1000}
    rejected: 503
    valid: true
  set-unchecked:
    put: http://$HOST:8080/settings/quota?value=$VALUE
    parameters: {value: [0, -1, many, 7]}
    rejected: 400

views:
  status: {get: "http://$HOST:8080/status?checksum", except: [role, term]}

# With few trailing entries, a node that lags or joins needs a snapshot.
settings:
  trailing: [10240, 1..100]
reached: {snapshot installed: Installed remote snapshot, member admitted: admitted as a full member}
