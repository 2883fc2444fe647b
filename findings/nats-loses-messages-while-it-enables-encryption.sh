#!/usr/bin/env bash
# nats-server v2.15.3: a server that is killed during its first start with encryption loses the messages
# that it had stored before. sync_interval is "always", and the next start succeeds.
#
# The documentation allows enabling encryption on an existing store. convertToEncrypted truncates each
# block and rewrites it in place. It does not sync the block either, so a power loss has the same effect
# for as long as the page cache holds the new contents. If all replicas are converted together, one power
# loss can thus take old messages from all of them.
#
# The script converts two copies of a store. It counts the syncs of the block in one, and lets strace kill
# the server before the write in the other. It needs go and strace.
#
# Seen:
#   undisturbed: 5 messages, 1 writes and 0 syncs of the block
#   killed: 0 messages
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
trap 'kill -9 $(cat "$work/pid" 2>/dev/null) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
CGO_ENABLED=0 GOBIN=$work go install -ldflags='-s -w' github.com/nats-io/nats-server/v2@v2.15.3

# start STORE OPTIONS [COMMAND...] starts the server, under the command if there is one.
start() {
	cat >server.conf <<-CONF
		listen: "127.0.0.1:24281"
		pid_file: pid
		jetstream { store_dir: "$1", sync_interval: always, $2 }
	CONF
	"${@:3}" ./nats-server -c server.conf 2>>server.log &
}
stop() { kill "$(cat pid)" && wait; }
# request SUBJECT BODY prints the response, and waits for the server if necessary.
request() {
	for _ in $(seq 40); do
		if (
			exec 3<>/dev/tcp/127.0.0.1/24281 || exit 1
			printf 'CONNECT {}\r\nSUB reply 1\r\nPUB %s reply %d\r\n%s\r\n' "$1" "${#2}" "$2" >&3
			timeout 3 grep -m1 '^{' <&3
		) 2>/dev/null; then return; fi
		sleep 0.25
	done
	echo "no response to $1" >&2
	exit 1
}
count() { request '$JS.API.STREAM.INFO.S' '' | sed -E 's/.*"messages":([0-9]+).*/\1/'; }
block() { echo "$(pwd -P)/$1/jetstream/\$G/streams/S/msgs/1.blk"; }
encryption='cipher: aes, key: example'

start undisturbed ''
request '$JS.API.STREAM.CREATE.S' '{"name":"S"}' >/dev/null
for i in $(seq 5); do request S "message $i" >/dev/null; done
stop
cp -a undisturbed killed

start undisturbed "$encryption" strace -f -o trace -P "$(block undisturbed)" -e trace=write,fsync,fdatasync
kept=$(count)
sleep 5
writes=$(grep -c 'write(' trace || true)
syncs=$(grep -c 'sync(' trace || true)
stop
echo "undisturbed: $kept messages, $writes writes and $syncs syncs of the block"

start killed "$encryption" timeout 20 strace -f -o trace -P "$(block killed)" -e trace=write -e inject=write:signal=KILL
wait 2>/dev/null
start killed "$encryption"
left=$(count)
echo "killed: $left messages"
((kept == 5 && writes > 0 && syncs == 0 && left == 0))
