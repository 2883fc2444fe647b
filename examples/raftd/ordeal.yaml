# This is the file that the tutorial in docs/your-server builds. Run `ordeal test` in this directory.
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
  # These are bugs of hashicorp/raft. One more has no rule: a follower can apply entries that were
  # never committed. Any fault that deposes a leader can cause that, and no log line identifies it,
  # so a rule would hide all other lost writes. server/transport.go works around it instead.
  #
  # A node wins an election, and stalls before it starts to replicate. The next leader's heartbeat
  # raises its term. It then continues as the leader of a term that it has not won, and overwrites
  # committed entries. The library logs nothing specific, so the rule names the functions in which
  # a fault held the goroutine. It applies only if the failure disappears without that hold.
  - name: a stalled leader writes in its successor's term
    link: https://github.com/hashicorp/raft/issues/695
    check: [linearizability, replicas diverged, replicas differ]
    earlier_fault: 'held in (.*(Info|setupLeaderState|startStopReplication) < )?\S+\.runLeader < '
  # A follower rejects its leader's entries forever, because it looks in its log for entries that
  # only its snapshot has. The cluster stops serving if it needs that follower for a majority.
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
  # This is another bug with the same symptoms.
  - name: a follower cannot find its snapshot
    check: *stuck
    log: "failed to restore snapshot: .*no such file"
  # The follower of issue 86 may instead install one snapshot again and again. One installation is
  # normal, so the line must repeat.
  - name: a follower never catches up after a compaction
    link: https://github.com/hashicorp/raft/issues/86
    check: *stuck
    log: Installed remote snapshot
    log_repeats: 8
  # A goroutine of a failed transfer blocks forever, so the node refuses all requests whenever it
  # leads again. A healthy leader returns this error too, but only briefly. The rule therefore needs
  # an outage that ends with the error, and that disappears without the transfers.
  - name: a leader is stuck in an earlier transfer
    link: https://github.com/hashicorp/raft/issues/696
    check: *stuck
    message: leadership transfer in progress
    earlier_fault: transfer-leader
