#!/usr/bin/env bash
# t4 v1.8.1: the deletion of a range succeeds on a follower, but leaves a key whose write was acknowledged earlier.
# etcd orders such a deletion after every acknowledged write, whichever member receives it.
#
# Server.DeleteRange lists the keys in the node's own copy, without first catching up with the leader, and then
# deletes only those. The deletion of a single key goes to the leader, and is correct.
#
# The script runs three nodes with default settings and no faults. In each of 1,000 rounds, it writes a key through
# the leader, deletes it through a follower, and reads it through the leader. It needs go and curl.
#
# Seen:
#   a key survived its own deletion: false
#   a key survived the deletion of its range: true
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
mkdir client
cat >client/main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const rounds = 1000

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	leader, follower := must(clientv3.NewFromURL(os.Args[1])), must(clientv3.NewFromURL(os.Args[2]))
	try := func(name string, options ...clientv3.OpOption) {
		var survivors int64
		for round := range rounds {
			key := fmt.Sprintf("/%s/%d/", name, round)
			must(leader.Put(ctx, key, "value"))
			must(follower.Delete(ctx, key, options...))
			survivors += must(leader.Get(ctx, key)).Count
		}
		log.Printf("%d of %d keys survived %s", survivors, rounds, name)
		fmt.Printf("a key survived %s: %t\n", name, survivors > 0)
	}
	try("its own deletion")
	try("the deletion of its range", clientv3.WithPrefix())
}
GO
export CGO_ENABLED=0 GOFLAGS=-mod=mod
go mod init finding 2>/dev/null
# A dependency requires a genproto from before its split, whose packages would be ambiguous.
go get github.com/t4db/t4@v1.8.1 github.com/johannesboyne/gofakes3@v1.4.0 \
	google.golang.org/genproto@v0.0.0-20230822172742-b8732ec3820d 2>/dev/null
go build -ldflags='-s -w' -o bin/ github.com/t4db/t4/cmd/t4 github.com/johannesboyne/gofakes3/cmd/gofakes3 ./client
go list -m github.com/t4db/t4

# await COMMAND... repeats the command until it succeeds, for at most two minutes.
await() {
	local deadline=$((SECONDS + 120))
	until "$@" >/dev/null 2>&1; do
		((SECONDS < deadline)) || { echo "timed out: $*" >&2 && exit 1; }
		sleep 0.2
	done
}

bin/gofakes3 -backend memory -initialbucket test -host 127.0.0.1:23860 -quiet 2>s3.log &
pids+=($!)
await curl -fs http://127.0.0.1:23860/test
for n in 1 2 3; do # the first one becomes the leader
	bin/t4 run --node-id "n$n" --data-dir "data$n" \
		--listen "127.0.0.1:2386$n" --peer-listen "127.0.0.1:2387$n" --metrics-addr "127.0.0.1:2388$n" \
		--s3-endpoint http://127.0.0.1:23860 --s3-bucket test --s3-region us-east-1 \
		--s3-access-key-id test --s3-secret-access-key test 2>"n$n.log" &
	pids+=($!)
	await grep -E 'elected leader|connected to leader' "n$n.log"
done

bin/client http://127.0.0.1:23861 http://127.0.0.1:23863 | tee seen
diff - seen <<'SEEN'
a key survived its own deletion: false
a key survived the deletion of its range: true
SEEN
