#!/usr/bin/env bash
# nats-server v2.15.3: all replicas of a stream with compression corrupt their own data after the
# servers are killed and restarted. No power is lost, and sync_interval is "always".
#
# With that setting, a restarted server truncates the stream to its last snapshot, and replays its
# Raft log. But recovery does not restore msgBlock.cmp, so msgBlock.truncate takes a compressed block
# for a plain one, and cuts the file at an offset of the uncompressed data.
#
# The stream CONTROL is not compressed. max_bytes is never reached, and only selects small blocks.
# The script needs go.
#
# Seen:
#   before the restart: CONTROL returns 50 messages, FINDING returns 50
#   after the restart: CONTROL returns 50 messages, and no server can decode FINDING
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
			listen: "127.0.0.1:2424$n"
			jetstream { store_dir: "n$n", sync_interval: always }
			cluster {
			  name: finding
			  listen: "127.0.0.1:2624$n"
			  routes: ["nats://127.0.0.1:26241", "nats://127.0.0.1:26242", "nats://127.0.0.1:26243"]
			}
		CONF
		./nats-server -c "n$n.conf" 2>>"n$n.log" &
		pids[n]=$!
	done
}
# request SUBJECT BODY prints the response.
request() (
	exec 3<>/dev/tcp/127.0.0.1/24241 || exit 1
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
stop() { { kill "-$1" "${pids[@]}" && wait "${pids[@]}" || true; } 2>/dev/null; }
# create STREAM COMPRESSION
create() {
	local config="{\"name\":\"$1\",\"num_replicas\":3,\"max_bytes\":120000,\"compression\":\"$2\"}"
	await "\$JS.API.STREAM.CREATE.$1" "$config" '"leader":' >/dev/null
}
# publish COUNT adds messages of 1,000 bytes to both streams.
publish() {
	for stream in CONTROL FINDING; do
		for _ in $(seq "$1"); do
			await $stream "$(head -c 750 /dev/urandom | base64 -w0)" '"seq":[1-9]' >/dev/null
		done
	done
}
# count STREAM prints how many of the 50 messages can be read.
count() {
	await "\$JS.API.STREAM.INFO.$1" '' '"leader":' >/dev/null
	for i in $(seq 50); do request "\$JS.API.STREAM.MSG.GET.$1" "{\"seq\":$i}"; done | grep -c '"data":' || true
}
# await_logs PATTERN waits until the logs of all servers match.
await_logs() {
	for _ in $(seq 60); do
		if [[ -z $(grep -L "$1" n?.log) ]]; then return; fi
		sleep 0.5
	done
	fail "not all servers have logged: $1"
}

start
create CONTROL none
create FINDING s2
publish 10
sleep 2
stop TERM # takes a snapshot within the first block
start
publish 40 # fills that block, which is then compressed
sleep 3    # lets all replicas apply the log
control=$(count CONTROL) finding=$(count FINDING)
echo "before the restart: CONTROL returns $control messages, FINDING returns $finding"
((control == 50 && finding == 50)) || fail "the streams do not have all messages"
stop KILL
start
await_logs 'Filestore .FINDING. Critical write error: smb.truncate'
stop TERM
start # shows that the damage is on the disks
await_logs 'Error recreating stream "FINDING": error reading compression reader'
control=$(count CONTROL)
echo "after the restart: CONTROL returns $control messages, and no server can decode FINDING"
((control == 50))
