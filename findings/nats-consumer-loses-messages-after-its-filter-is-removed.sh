#!/usr/bin/env bash
# nats-server v2.15.3: after an update has removed a consumer's filter, an interest stream
# acknowledges new messages and discards them. One server suffices, without any fault.
#
# A consumer without a filter is interested in every subject. But the update passes an empty list of
# filters to swapSigSubs, which subscribes to all subjects only if the list is nil.
#
# The consumer of the stream CONTROL has no filter from the start. The script needs go.
#
# Seen:
#   of 3 acknowledged messages, CONTROL keeps 3 and FINDING keeps 0
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
CGO_ENABLED=0 GOBIN=$work go install -ldflags='-s -w' github.com/nats-io/nats-server/v2@v2.15.3
./nats-server -a 127.0.0.1 -p 24231 -js -sd data 2>log &
timeout 30 sh -c 'until grep -q "Server is ready" log; do sleep 0.1; done'

# call SUBJECT BODY prints the response, and fails if that is an error.
call() (
	exec 3<>/dev/tcp/127.0.0.1/24231
	printf 'CONNECT {}\r\nSUB reply 1\r\nPUB %s reply %d\r\n%s\r\n' "$1" "${#2}" "$2" >&3
	timeout 10 grep -m1 '^{' <&3 | grep -v '"error"'
)
# configure STREAM FILTER creates or updates the stream's consumer.
configure() {
	local config="{\"durable_name\":\"C\",\"ack_policy\":\"explicit\",\"filter_subject\":\"$2\"}"
	call "\$JS.API.CONSUMER.CREATE.$1.C" "{\"stream_name\":\"$1\",\"config\":$config}"
}
# fill STREAM FILTER creates a consumer with the filter, removes the filter, and publishes.
fill() {
	call "\$JS.API.STREAM.CREATE.$1" "{\"name\":\"$1\",\"subjects\":[\"$1.*\"],\"retention\":\"interest\"}"
	configure "$1" "$2"
	configure "$1" ""
	for subject in a b c; do call "$1.$subject" message | grep '"seq":[1-9]'; done
}
count() { call "\$JS.API.STREAM.INFO.$1" '' | sed -E 's/.*"messages":([0-9]+).*/\1/'; }

fill CONTROL "" >/dev/null
fill FINDING FINDING.a >/dev/null
control=$(count CONTROL)
finding=$(count FINDING)
echo "of 3 acknowledged messages, CONTROL keeps $control and FINDING keeps $finding"
((control == 3 && finding == 0))
