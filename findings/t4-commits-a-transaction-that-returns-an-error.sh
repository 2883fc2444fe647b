#!/usr/bin/env bash
# t4 v1.8.1: a transaction that fails because it reads a compacted or a future revision has committed its writes.
# etcd rejects such a transaction before it applies anything, so a client that retries it applies them twice.
#
# Server.Txn commits the writes of the selected branch, and only then performs its reads.
#
# The script runs one server with default settings and no faults. It needs go.
#
# Seen:
#   compacted: etcdserver: mvcc: required revision has been compacted; keys written: 1
#   future: etcdserver: mvcc: required revision is a future revision; keys written: 1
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

const key = "/example"

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c := must(clientv3.NewFromURL(os.Args[1]))
	writeAndRead := func(name string, revision int64) {
		_, err := c.Txn(ctx).Then(clientv3.OpPut(name, "value"), clientv3.OpGet(key, clientv3.WithRev(revision))).Commit()
		fmt.Printf("%s: %v; keys written: %d\n", name, err, must(c.Get(ctx, name)).Count)
	}
	first := must(c.Put(ctx, key, "1")).Header.Revision
	must(c.Put(ctx, key, "2"))
	last := must(c.Put(ctx, key, "3")).Header.Revision
	must(c.Compact(ctx, last))
	writeAndRead("compacted", first)
	writeAndRead("future", last+100)
}
GO
export CGO_ENABLED=0 GOFLAGS=-mod=mod
go mod init finding 2>/dev/null
# A dependency requires a genproto from before its split, whose packages would be ambiguous.
go get github.com/t4db/t4@v1.8.1 google.golang.org/genproto@v0.0.0-20230822172742-b8732ec3820d 2>/dev/null
go build -ldflags='-s -w' -o bin/ github.com/t4db/t4/cmd/t4 ./client
go list -m github.com/t4db/t4

address=127.0.0.1:23855
bin/t4 run --data-dir data --listen $address --metrics-addr 127.0.0.1:23856 2>t4.log &
pids+=($!)
bin/client http://$address | tee seen
diff - seen <<'SEEN'
compacted: etcdserver: mvcc: required revision has been compacted; keys written: 1
future: etcdserver: mvcc: required revision is a future revision; keys written: 1
SEEN
