# Each word with LITERAL stands for a secret, like LITERAL-COMMENT.
build: .
nodes: 1
start: $BIN $HOST:8080 --password=LITERAL-FLAG LITERAL-WORD ${env ODD} ${env COMMON} $LABEL $TOKEN
env: {ONE: LITERAL-ENV, TWO: "${env ODD}"}
files: {server.conf: "one = LITERAL-FILE\ntwo = ${env PLAIN}"}
settings: {label: [none], token: [LITERAL-SETTING]}
value_bytes: 100
election: 200ms
client:
  protocol: http
  port: 8080
  headers: {Authorization: Bearer LITERAL-HEADER, X-Two: "${env ODD}"}
  get: {path: "/$KEY?one=LITERAL-QUERY&two=${env PLAIN}"}
  put: {path: /$KEY, body: $VALUE}
  no_effect: 503
operations:
  snapshot: {post: "http://me:LITERAL-URL@$HOST:8080/snapshot?one=LITERAL-OPERATION", rejected: 503}
