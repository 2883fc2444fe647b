#!/usr/bin/env bash
# kine v0.17.6 on SQLite: a transaction that deletes a key if its mod revision is 0 succeeds if the key has never
# existed, but fails if the key has been deleted. In etcd's API, every absent key has the mod revision 0. The failure
# returns no key, so a client that reads the key and tries again never succeeds. Kubernetes sends no such request.
#
# LogStructured.Delete reports a failure if the key's latest row is a deletion.
#
# The script runs one server with default settings and no faults. Its first request is a control. It needs go.
#
# Seen:
#   never written: succeeded=true
#   present: succeeded=true
#   deleted: succeeded=false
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

const key = "/registry/example"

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
	ifRevision := func(revision int64) clientv3.Txn {
		return c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision))
	}
	remove := func(state string, revision int64) {
		r := must(ifRevision(revision).Then(clientv3.OpDelete(key)).Else(clientv3.OpGet(key)).Commit())
		fmt.Printf("%s: succeeded=%v\n", state, r.Succeeded)
	}
	remove("never written", 0)
	created := must(ifRevision(0).Then(clientv3.OpPut(key, "value")).Commit())
	remove("present", created.Header.Revision)
	remove("deleted", 0)
}
GO
export CGO_ENABLED=0 GOFLAGS=-mod=mod
go mod init finding 2>/dev/null
go get github.com/k3s-io/kine@v0.17.6 2>/dev/null
go build -ldflags='-s -w' -o bin/ github.com/k3s-io/kine ./client
go list -m github.com/k3s-io/kine

address=127.0.0.1:23843
bin/kine --listen-address $address --metrics-bind-address 0 2>kine.log &
pids+=($!)
bin/client http://$address | tee seen
diff - seen <<'SEEN'
never written: succeeded=true
present: succeeded=true
deleted: succeeded=false
SEEN
