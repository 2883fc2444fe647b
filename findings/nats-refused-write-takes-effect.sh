#!/usr/bin/env bash
# nats-server v2.15.3: a conditional write is refused with "wrong last sequence", yet it is stored.
# Updates of a key-value bucket are such writes, so a client that retries applies its change twice.
#
# While a leader waits for its disk, it does not notice that it has been deposed, and stays subscribed
# to the stream's subjects. Both leaders receive the write. The old one checks the condition against
# its stale copy and responds at once, and the new one commits the write.
#
# The script needs go and strace, and permission to attach strace, which slows one server's fsync.
#
# Seen:
#   response to the write of "third": wrong last sequence
#   value of the key: third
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
			listen: "127.0.0.1:2425$n"
			jetstream { store_dir: "n$n", sync_interval: always }
			cluster {
			  name: finding
			  listen: "127.0.0.1:2625$n"
			  routes: ["nats://127.0.0.1:26251", "nats://127.0.0.1:26252", "nats://127.0.0.1:26253"]
			}
		CONF
		./nats-server -c "n$n.conf" 2>>"n$n.log" &
		pids[n]=$!
	done
}
# request SUBJECT BODY [HEADER] prints the first response that arrives through the server $gateway.
gateway=1
request() (
	exec 3<>"/dev/tcp/127.0.0.1/2425$gateway" || exit 1
	inbox=reply.$BASHPID
	printf -v header 'NATS/1.0\r\n%s\r\n\r\n' "${3:-Plain: true}"
	printf 'CONNECT {"headers":true}\r\nSUB %s 1\r\n' "$inbox" >&3
	printf 'HPUB %s %s %d %d\r\n%s\r\n' "$1" "$inbox" ${#header} $((${#header} + ${#2})) "$header$2" >&3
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
# field NAME prints a field of the JSON on its input.
field() { sed -E "s/.*\"$1\":\"?([^\",}]*).*/\1/"; }

start
config='{"name":"S","subjects":["key","other"],"num_replicas":3}'
old=$(await '$JS.API.STREAM.CREATE.S' "$config" '"leader":' | field leader | tr -d n)
await key first '"seq":[1-9]' >/dev/null

strace -f -o /dev/null -e trace=fsync -e inject=fsync:delay_enter=60s -p "${pids[old]}" 2>strace.log &
pids+=($!)
timeout 10 sh -c 'until grep -q attached strace.log; do sleep 0.1; done' || fail "$(cat strace.log)"
gateway=$((old % 3 + 1))
request other "makes the leader wait for its disk" >/dev/null || true
await '$JS.API.STREAM.INFO.S' '' "\"leader\":\"n[^$old]\"" >/dev/null
last=$(await key second '"seq":[1-9]' | field seq)

gateway=$old
response=$(request key third "Nats-Expected-Last-Subject-Sequence: $last" | field description)
echo "response to the write of \"third\": $response"
[[ $response == "wrong last sequence"* ]] || fail "the write was not refused"

{ kill -9 "${pids[old]}" "${pids[-1]}" && wait "${pids[old]}" "${pids[-1]}" || true; } 2>/dev/null
gateway=$((old % 3 + 1))
sleep 1
value=$(await '$JS.API.STREAM.MSG.GET.S' '{"last_by_subj":"key"}' '"data":' | field data | base64 -d)
echo "value of the key: $value"
[[ $value == third ]] || fail "the write had no effect"
