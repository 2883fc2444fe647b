# Without -set, each seed chooses one of the correct styles. This command selects a defect:
#
#     ordeal test -set=defect=refuses,scope=delete,when=during-fault
build: .
start: $BIN -listen $HOST:8080 -peer-listen $HOST:8081 -peers ${others $HOST:8081=$HOST:8080}
election: 2s
value_bytes: 1000
leader: {get: "http://$HOST:8080/leader"}
client:
  protocol: http
  # By default, followers reject requests, so the client needs the other addresses too.
  address: $HOST:8080${unless $FOLLOWERS ,${others $HOST:8080}}
  get: {path: /get/$KEY}
  put: {path: /put/$KEY, body: $VALUE}
  delete: {path: /delete/$KEY}
  swap: {path: "/swap/$KEY?old=$OLD", body: $VALUE}
  create: {path: /swap/$KEY, body: $VALUE}
  append: {path: /append/$KEY, body: $VALUE}
  increment: {path: /increment/$KEY}
  no_effect: 503
env: {NODE: $NAME}
settings:
  followers: {values: [default, redirect, forward], flag: -followers}
  delay: {values: [20ms, 150ms], flag: -delay}
  defect: {values: [default], flag: -defect}
  scope: {values: [default], flag: -scope}
  when: {values: [default], flag: -when}
