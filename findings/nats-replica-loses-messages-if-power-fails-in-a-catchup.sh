#!/usr/bin/env bash
# nats-server v2.15.3: a follower that loses power while it catches up from a snapshot permanently
# lacks acknowledged messages, and can become the leader. sync_interval is "always".
#
# The follower stores the Raft snapshot first, and syncs the stream's blocks only after the last
# message. If a later block survives and an earlier one does not, recovery takes the gap for deleted
# messages, because calculateSyncRequest compares only the last sequences.
#
# To imitate the power loss, strace kills the follower before the first fsync of the second block,
# and the script drops the unsynced contents of that file. max_bytes is never reached, and only
# selects small blocks. The script needs go and strace.
#
# Seen:
#   the stream has 9 messages under n1, and 6 under n3
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
CGO_ENABLED=0 GOBIN=$work go install -ldflags='-s -w' github.com/nats-io/nats-server/v2@v2.15.3

fail() { echo "$1" >&2 && exit 1; }
# start N [COMMAND...] starts a server, under the command if there is one.
start() {
	cat >"n$1.conf" <<-CONF
		server_name: n$1
		listen: "127.0.0.1:2427$1"
		jetstream { store_dir: "n$1", sync_interval: always }
		cluster {
		  name: finding
		  listen: "127.0.0.1:2627$1"
		  routes: ["nats://127.0.0.1:26271", "nats://127.0.0.1:26272", "nats://127.0.0.1:26273"]
		}
	CONF
	"${@:2}" ./nats-server -c "n$1.conf" 2>>"n$1.log" &
	pids[$1]=$!
}
stop() { kill "${pids[$1]}" && wait "${pids[$1]}"; }
# request SUBJECT BODY prints the response.
request() (
	exec 3<>/dev/tcp/127.0.0.1/24271 || exit 1
	inbox=reply.$BASHPID
	printf 'CONNECT {}\r\nSUB %s 1\r\nPUB %s %s %d\r\n%s\r\n' "$inbox" "$1" "$inbox" "${#2}" "$2" >&3
	timeout 3 grep -m1 '^{' <&3
)
# await SUBJECT BODY PATTERN repeats a request until the response matches, and prints it.
await() {
	for _ in $(seq 40); do
		if request "$1" "$2" 2>/dev/null | grep "$3"; then return; fi
		sleep 0.5
	done
	fail "no response to $1"
}
# count N makes a server the leader, and prints its number of messages.
count() {
	await '$JS.API.STREAM.INFO.S' '' '"leader":' >/dev/null
	for _ in $(seq 20); do
		if request '$JS.API.STREAM.INFO.S' '' | grep "\"leader\":\"n$1\"" >info; then
			sed -E 's/.*"messages":([0-9]+).*/\1/' info
			return
		fi
		request '$JS.API.STREAM.LEADER.STEPDOWN.S' "{\"placement\":{\"preferred\":\"n$1\"}}" >/dev/null || true
		sleep 1
	done
	fail "n$1 did not become the leader"
}
publish() { await S "$(printf %010000d 0)" '"seq":[1-9]' >/dev/null; }

for n in 1 2 3; do start $n; done
await '$JS.API.STREAM.CREATE.S' '{"name":"S","num_replicas":3,"max_bytes":120000}' '"leader":' >/dev/null
publish
sleep 2
stop 3
for _ in $(seq 8); do publish; done
sleep 2
for n in 1 2; do stop $n; done # replaces the logs by snapshots
for n in 1 2; do start $n; done
before=$(count 1)

blocks=$(pwd -P)/n3/jetstream/\$G/streams/S/msgs
start 3 timeout 40 strace -f -o trace -P "$blocks/2.blk" -e trace=fsync -e inject=fsync:signal=KILL
wait "${pids[3]}" 2>/dev/null || true
grep -q fsync trace || fail "the follower did not catch up"
[[ -s $blocks/3.blk ]] || fail "the second block was synced before the third was written"
truncate -s 0 "$blocks/2.blk"
start 3
sleep 3
after=$(count 3)
echo "the stream has $before messages under n1, and $after under n3"
((before == 9 && after < 9))
