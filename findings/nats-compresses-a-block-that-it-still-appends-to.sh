#!/usr/bin/env bash
# nats-server v2.15.3: after a server is killed and restarted, it may append plain messages to a
# compressed block, which it then cannot decode. No power is lost, and sync_interval is "always".
#
# Recovery calls fileStore.Truncate, which opens a temporary last block. That starts a goroutine to
# compress the previous one. If the goroutine runs late, that block is the last one again.
#
# The script uses 12 streams and one processor per server to meet the race. It needs go.
#
# Seen (the number varies):
#   34 of 36 replicas cannot be decoded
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
			listen: "127.0.0.1:2426$n"
			jetstream { store_dir: "n$n", sync_interval: always }
			cluster {
			  name: finding
			  listen: "127.0.0.1:2626$n"
			  routes: ["nats://127.0.0.1:26261", "nats://127.0.0.1:26262", "nats://127.0.0.1:26263"]
			}
		CONF
		./nats-server -c "n$n.conf" 2>>"n$n.log" &
		pids[n]=$!
	done
}
# request SUBJECT BODY prints the response.
request() (
	exec 3<>/dev/tcp/127.0.0.1/24261 || exit 1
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
streams=(S{1..12})
# publish adds three messages to each stream, which is far less than a block.
publish() {
	for stream in "${streams[@]}"; do
		for i in 1 2 3; do await "$stream" "message $i" '"seq":[1-9]' >/dev/null; done
	done
	sleep 2 # lets all replicas apply the log
}

export GOMAXPROCS=1
start
for stream in "${streams[@]}"; do
	config="{\"name\":\"$stream\",\"num_replicas\":3,\"compression\":\"s2\"}"
	await "\$JS.API.STREAM.CREATE.$stream" "$config" '"leader":' >/dev/null
done
publish
stop TERM # takes the snapshots to which recovery truncates
start
publish
stop KILL
start
sleep 8 # lets the servers truncate the streams and replay their logs
stop KILL
start # reads the blocks from the disks
sleep 5
damaged=$(cat n?.log | grep -c 'Error recreating stream.*compression reader' || true)
echo "$damaged of 36 replicas cannot be decoded"
((damaged > 0))
