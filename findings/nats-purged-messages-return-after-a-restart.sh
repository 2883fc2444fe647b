#!/usr/bin/env bash
# nats-server v2.15.3: messages that a purge with "keep" has removed from a replicated stream return
# after the servers are killed and restarted. No power is lost, and sync_interval is "always".
#
# With that setting, a restarted server rebuilds the stream from its last snapshot and its Raft log.
# But applyStreamEntries skips a purge with "keep" during recovery, as if its effect were still in the
# store. If only some servers restart, the replicas differ from then on.
#
# The stream CONTROL is purged by sequence, which removes the same messages. The script needs go.
#
# Seen:
#   before the restart: CONTROL has 3 messages, FINDING has 3
#   after the restart: CONTROL has 3 messages, FINDING has 11
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
CGO_ENABLED=0 GOBIN=$work go install -ldflags='-s -w' github.com/nats-io/nats-server/v2@v2.15.3

fail() { echo "$1" >&2 && exit 1; }
start() {
	for n in 1 2 3; do
		cat >"n$n.conf" <<-CONF
			server_name: n$n
			listen: "127.0.0.1:2422$n"
			jetstream { store_dir: "n$n", sync_interval: always }
			cluster {
			  name: finding
			  listen: "127.0.0.1:2622$n"
			  routes: ["nats://127.0.0.1:26221", "nats://127.0.0.1:26222", "nats://127.0.0.1:26223"]
			}
		CONF
		./nats-server -c "n$n.conf" 2>>"n$n.log" &
		pids[n]=$!
	done
}
# request SUBJECT BODY prints the response.
request() (
	exec 3<>/dev/tcp/127.0.0.1/24221 || exit 1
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
count() { await "\$JS.API.STREAM.INFO.$1" '' '"leader":' | sed -E 's/.*"messages":([0-9]+).*/\1/'; }
# fill STREAM PURGE creates a stream with ten messages, and purges it. One more message records
# in the log that the purge was committed.
fill() {
	await "\$JS.API.STREAM.CREATE.$1" "{\"name\":\"$1\",\"num_replicas\":3}" '"leader":'
	for i in $(seq 10); do await "$1" "message $i" '"seq":[1-9]'; done
	await "\$JS.API.STREAM.PURGE.$1" "$2" '"success":true'
	await "$1" "after the purge" '"seq":[1-9]'
}
report() {
	sleep 3 # lets all replicas apply the log
	control=$(count CONTROL) finding=$(count FINDING)
	echo "$1: CONTROL has $control messages, FINDING has $finding"
}

start
fill CONTROL '{"seq":9}' >/dev/null
fill FINDING '{"keep":2}' >/dev/null
report "before the restart"
((control == 3 && finding == 3)) || fail "the purges did not leave three messages"
{ kill -9 "${pids[@]}" && wait "${pids[@]}" || true; } 2>/dev/null
start
count FINDING >/dev/null
report "after the restart"
((control == 3 && finding > 3)) || fail "the purged messages did not return"
