#!/usr/bin/env bash
# etcd v3.7.5: the first events of a watch with prev_kv can lack the previous value, although nothing was compacted. The API
# permits that only after a compaction. A client that learns deleted or replaced values from events misses them; the stored
# data is intact.
#
# serverWatchStream.recvLoop registers the watcher with the store, and only then records the option in sws.prevKV. If
# sendLoop takes an event in between, it finds no option, builds the response without previous values, and sends it after
# the confirmation of the watch. Issue 10681 concerns compactions. We found no issue about this race.
#
# The script runs one member with default settings and no faults. Some clients overwrite a key, while others open a watch,
# read its first response and close it. It needs go.
#
# Seen (the numbers vary):
#   watch 2461: the event at revision 1107 has no previous value, but a read at revision 1106 returns "value"
# Exit code 0 as long as that happens, 1 if it does not within two minutes.
set -euo pipefail
work=$(mktemp -d)
pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
mkdir etcd client
cat >etcd/main.go <<'GO'
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
GO
cat >client/main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func connect() *clientv3.Client { return must(clientv3.NewFromURL(os.Args[1])) }

var watches atomic.Int64

// watchOnce exits if the first response of a new watch lacks a previous value that can still be read.
func watchOnce(c *clientv3.Client) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	n := watches.Add(1)
	for _, e := range (<-c.Watch(ctx, "key", clientv3.WithPrevKV())).Events {
		if e.IsModify() && e.PrevKv == nil {
			before := must(c.Get(ctx, "key", clientv3.WithRev(e.Kv.ModRevision-1))).Kvs[0]
			fmt.Printf("watch %d: the event at revision %d has no previous value, but a read at revision %d returns %q\n",
				n, e.Kv.ModRevision, before.ModRevision, before.Value)
			os.Exit(0)
		}
	}
}

func main() {
	for range 8 {
		c := connect()
		go func() {
			for {
				must(c.Put(context.Background(), "key", "value"))
			}
		}()
		for range 8 {
			go func() {
				for {
					watchOnce(c)
				}
			}()
		}
	}
	time.Sleep(2 * time.Minute)
	log.Fatalf("all %d watches had their previous values", watches.Load())
}
GO
export CGO_ENABLED=0 GOFLAGS=-mod=mod
go mod init finding 2>/dev/null
go get go.etcd.io/etcd/server/v3/etcdmain@v3.7.5 2>/dev/null
go build -ldflags='-s -w' -o bin/ ./etcd ./client

url=http://127.0.0.1:23831
bin/etcd --version | sed -n 1p
bin/etcd --listen-client-urls $url --advertise-client-urls $url --listen-peer-urls http://127.0.0.1:23832 2>etcd.log &
pids+=($!)
bin/client $url
