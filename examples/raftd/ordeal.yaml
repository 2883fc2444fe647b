# This is the file that the chapters of docs/your-server build. Run `ordeal test` in this directory.
build: .
start: >
  $BIN -name $MEMBER -dir $DIR -listen $HOST:8080 -raft $HOST:8081
  -peers ${each $MEMBER=$HOST:8081=$HOST:8080}
  ${if $JOINS -join}
client:
  protocol: http
  port: 8080
  get: {path: /keys/$KEY}
  put: {path: /keys/$KEY, body: $VALUE}
  delete: {path: /keys/$KEY}
  swap: {path: "/keys/$KEY?old=$OLD", body: $VALUE}
  create: {path: "/keys/$KEY?absent", body: $VALUE}
  append: {path: /keys/$KEY, body: $VALUE}
  no_effect: 503
leader: {get: "http://$HOST:8080/status", contains: '"role":"Leader"'}
election: 2s
operations:
  transfer: {post: "http://$HOST:8080/members/${target $MEMBER/lead?addr=$HOST:8081}"}
  remove: {delete: "http://$HOST:8080/members/${target $MEMBER}"}
  add: {put: "http://$HOST:8080/members/${target $MEMBER?addr=$HOST:8081}"}
  promote: {post: "http://$HOST:8080/members/${target $MEMBER/promote?addr=$HOST:8081}"}
  snapshot: {post: "http://$HOST:8080/snapshot"}
  limit:
    put: http://$HOST:8080/limits/$LIMIT?value=$VALUE
    parameters: {limit: [quota, ttl], value: [0, 1..1000]}
    rejected: 400|503
settings:
  trailing: {values: [default, 1..100], flag: -trailing, changeable: true}
reached:
  snapshot installed: Installed remote snapshot
views:
  status: {get: "http://$HOST:8080/status?checksum", except: [role, term]}
rollback: always
known:
  - name: a stalled leader writes in its successor's term
    link: https://github.com/hashicorp/raft/issues/695
    check: [linearizability, replicas diverged, replicas differ]
    earlier_fault: 'held in (.*(Info|setupLeaderState|startStopReplication) < )?\S+\.runLeader < '
  - name: a follower never catches up after a compaction
    link: https://github.com/hashicorp/raft/issues/86
    check: &stuck
      - replica does not catch up
      - healthy majority does not serve
      - the system does not recover
      - a node failed to start
      - a node does not serve
      - the upgrade did not finish
    log: "failed to get log entry: .*log not found"
  - name: a follower cannot find its snapshot
    check: *stuck
    log: "failed to restore snapshot: .*no such file"
  - name: a follower never catches up after a compaction
    link: https://github.com/hashicorp/raft/issues/86
    check: *stuck
    log: Installed remote snapshot
    log_repeats: 8
  - name: a leader is stuck in an earlier transfer
    link: https://github.com/hashicorp/raft/issues/696
    check: *stuck
    message: leadership transfer in progress
    earlier_fault: transfer-leader
