#!/usr/bin/env bash
# t4 v1.8.1: after a failover, the log in S3 can have a gap, although the new leader has uploaded the missing write.
# A new node then exits with an error instead of joining.
#
# A follower names its segments after the term in which it opened its log, and not after the term of their entries.
# When it takes over and uploads them, the replay discards those entries as superseded. Only the new leader's first
# checkpoint covers the gap. If that fails, the next attempt is 15 minutes later.
#
# Here the checkpoints fail because the temporary directory is absent, until the script creates it. The long age of a
# segment only ensures that the first leader dies before its upload, which by default follows within 10 seconds.
# The script needs go and curl.
#
# Seen:
#   keys of the new leader: 3
#   segments, as term/sequence: 1/3 2/1 2/2 3/4
#   a new node: missing sequence(s): expected 3 got 4
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
export CGO_ENABLED=0 GOFLAGS=-mod=mod
go mod init finding 2>/dev/null
# A dependency requires a genproto from before its split, whose packages would be ambiguous.
go get github.com/t4db/t4@v1.8.1 github.com/johannesboyne/gofakes3@v1.4.0 \
	google.golang.org/genproto@v0.0.0-20230822172742-b8732ec3820d 2>/dev/null
go build -ldflags='-s -w' -o bin/ github.com/t4db/t4/cmd/t4 github.com/johannesboyne/gofakes3/cmd/gofakes3
go list -m github.com/t4db/t4

# await COMMAND... repeats the command until it succeeds, for at most two minutes.
await() {
	local deadline=$((SECONDS + 120))
	until "$@" >/dev/null 2>&1; do
		((SECONDS < deadline)) || { echo "timed out: $*" >&2 && exit 1; }
		sleep 0.2
	done
}

# start N starts the node with that number.
start() {
	TMPDIR=$work/temporary bin/t4 run --node-id "n$1" --data-dir "data$1" --segment-max-age-sec 3600 \
		--listen "127.0.0.1:2386$1" --peer-listen "127.0.0.1:2387$1" --metrics-addr "127.0.0.1:2388$1" \
		--s3-endpoint http://127.0.0.1:23860 --s3-bucket test --s3-region us-east-1 \
		--s3-access-key-id test --s3-secret-access-key test 2>"n$1.log" &
	pids[$1]=$!
}

call() { curl -fsS -m 10 "http://127.0.0.1:2386$1/v3/kv/$2" -d "$3"; }
put() { call "$1" put "{\"key\": \"$(printf %s "$2" | base64)\"}"; }
count() { call "$1" range '{"key": "aw==", "range_end": "bA==", "count_only": true}' | sed -E 's/.*"count": ?"([0-9]+)".*/\1/'; }
segments() { curl -fsS http://127.0.0.1:23860/test | grep -oE 'wal/[0-9]+/[0-9]+' | sed -E 's|wal/0*||; s|/0*|/|'; }

bin/gofakes3 -backend memory -initialbucket test -host 127.0.0.1:23860 -quiet 2>s3.log &
pids[0]=$!
await curl -fs http://127.0.0.1:23860/test

start 1
await put 1 k1 # uploaded at once, because there is no follower
start 2
await grep 'follower.*connected' n1.log
await put 1 k2 # only on the disks of both nodes
kill -9 "${pids[1]}"
wait "${pids[1]}" 2>/dev/null || true
await grep 'checkpoint mktemp' n2.log
mkdir temporary # no fault remains
await put 2 k3

start 3
await grep -E 'missing sequence|node opened' n3.log
{
	echo "keys of the new leader: $(count 2)"
	echo "segments, as term/sequence:" $(segments)
	echo "a new node: $(grep -m1 -oE 'missing sequence.*got [0-9]+|node opened' n3.log)"
} | tee seen
diff - seen <<'SEEN'
keys of the new leader: 3
segments, as term/sequence: 1/3 2/1 2/2 3/4
a new node: missing sequence(s): expected 3 got 4
SEEN
