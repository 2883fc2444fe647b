#!/usr/bin/env bash
# nats-server v2.15.3: after a power loss with the default sync_interval, a replica discards messages
# that are acknowledged afterward, and holds others at their sequences. It counts as current, and can
# become the leader. NATS documents only the loss of messages from before the power loss.
#
# A stream and its Raft log are synced separately, so the stream may keep messages that all logs have
# lost. prepareStreamRecovery truncates it only if sync_interval is "always". The leader assigns those
# sequences again, and applyStreamMsgOp skips the new messages as already applied.
#
# To imitate the power loss, the script kills the servers and drops the latest, unsynced appends to all
# blocks except that of n3's stream. It needs go.
#
# Seen, also with v2.15.4:
#   acknowledged after the power loss: new2 new3 new4
#   messages under n1: old1 new2 new3 new4
#   messages under n3: old1 old2 old3 new4
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
CGO_ENABLED=0 GOBIN=$work go install -ldflags='-s -w' github.com/nats-io/nats-server/v2@v2.15.3

fail() { echo "$1" >&2 && exit 1; }
start() {
	for n in "$@"; do
		cat >"n$n.conf" <<-CONF
			server_name: n$n
			listen: "127.0.0.1:2432$n"
			jetstream { store_dir: "n$n" }
			cluster {
			  name: finding
			  listen: "127.0.0.1:2632$n"
			  routes: ["nats://127.0.0.1:26321", "nats://127.0.0.1:26322", "nats://127.0.0.1:26323"]
			}
		CONF
		./nats-server -c "n$n.conf" 2>>"n$n.log" &
		pids[n]=$!
	done
}
# request SUBJECT BODY prints the response.
request() (
	exec 3<>/dev/tcp/127.0.0.1/24321 || exit 1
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
info() { await "\$JS.API.STREAM.INFO.FINDING" '' "$1"; }
# publish PREFIX SEQUENCE... stores a message at each sequence.
publish() {
	info '"current":true.*"current":true' >/dev/null
	for i in "${@:2}"; do await FINDING "$1$i" "\"seq\":$i}" >/dev/null; done
	sleep 3 # lets all replicas apply the log
}
# lead SERVER makes a server the leader.
lead() {
	for _ in $(seq 10); do
		if [[ $(info '"leader":') == *"\"leader\":\"$1\""* ]]; then return; fi
		request "\$JS.API.STREAM.LEADER.STEPDOWN.FINDING" "{\"placement\":{\"preferred\":\"$1\"}}" >/dev/null || true
		sleep 2
	done
	fail "$1 did not become the leader"
}
# expect SERVER MESSAGES reads the stream under a leader.
expect() {
	lead "$1"
	local messages=() data
	for i in 1 2 3 4; do
		data=$(await "\$JS.API.STREAM.MSG.GET.FINDING" "{\"seq\":$i}" '"data":' | sed -E 's/.*"data":"([^"]*).*/\1/')
		messages+=("$(base64 -d <<<"$data")")
	done
	echo "messages under $1: ${messages[*]}"
	[[ ${messages[*]} == "$2" ]] || fail "want $2"
}

start 1 2 3
await "\$JS.API.STREAM.CREATE.FINDING" '{"name":"FINDING","num_replicas":3}' '"leader":' >/dev/null
publish old 1
stat -c '%s %n' n?/jetstream/*/_js_/S-*/msgs/*.blk n[12]/jetstream/*/streams/FINDING/msgs/*.blk >sizes
publish old 2 3
{ kill -9 "${pids[@]}" && wait "${pids[@]}" || true; } 2>/dev/null
while read -r size block; do truncate -s "$size" "$block"; done <sizes

start 1 2
lead n1
start 3
publish new 2 3 4
echo "acknowledged after the power loss: new2 new3 new4"
expect n1 "old1 new2 new3 new4"
expect n3 "old1 old2 old3 new4"
