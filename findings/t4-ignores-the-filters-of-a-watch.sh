#!/usr/bin/env bash
# t4 v1.8.1: a watch that excludes puts or deletions receives them anyway, without any error. t4's guide for users
# of etcd lists Watch as fully supported. A client that waits for the deletion of a key, such as a lock, and takes
# any event for that deletion, therefore proceeds as soon as the key's owner updates it.
#
# The server never reads the field filters of WatchCreateRequest.
#
# The script runs one server with default settings and no faults. Its first watch is a control. It needs go.
#
# Seen:
#   no filter: PUT DELETE PUT DELETE
#   without puts: PUT DELETE PUT DELETE
#   without deletions: PUT DELETE PUT DELETE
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

// watch prints the events that a watch receives within three seconds, while the key is written and deleted twice.
func watch(c *clientv3.Client, name string, filters ...clientv3.OpOption) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	responses := c.Watch(ctx, key, append(filters, clientv3.WithCreatedNotify())...)
	<-responses
	for range 2 {
		must(c.Put(ctx, key, "value"))
		must(c.Delete(ctx, key))
	}
	fmt.Print(name, ":")
	for r := range responses {
		for _, event := range r.Events {
			fmt.Print(" ", event.Type)
		}
	}
	fmt.Println()
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c := must(clientv3.NewFromURL(os.Args[1]))
	must(c.Get(ctx, key)) // waits for the server
	watch(c, "no filter")
	watch(c, "without puts", clientv3.WithFilterPut())
	watch(c, "without deletions", clientv3.WithFilterDelete())
}
GO
export CGO_ENABLED=0 GOFLAGS=-mod=mod
go mod init finding 2>/dev/null
# A dependency requires a genproto from before its split, whose packages would be ambiguous.
go get github.com/t4db/t4@v1.8.1 google.golang.org/genproto@v0.0.0-20230822172742-b8732ec3820d 2>/dev/null
go build -ldflags='-s -w' -o bin/ github.com/t4db/t4/cmd/t4 ./client
go list -m github.com/t4db/t4

address=127.0.0.1:23853
bin/t4 run --data-dir data --listen $address --metrics-addr 127.0.0.1:23854 2>t4.log &
pids+=($!)
bin/client http://$address | tee seen
diff - seen <<'SEEN'
no filter: PUT DELETE PUT DELETE
without puts: PUT DELETE PUT DELETE
without deletions: PUT DELETE PUT DELETE
SEEN
