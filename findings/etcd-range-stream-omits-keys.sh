#!/usr/bin/env bash
# etcd v3.7.5: RangeStream silently omits or repeats keys if the request has a sort target and no sort order. The API
# specifies that the merged responses equal the response of Range. The stored data is intact.
#
# RangeStream rejects custom orders, because each chunk starts after the last key of the previous one. But
# checkRangeStreamRequest accepts any target with the order NONE, which sortRangeResults treats as ASCEND. Each chunk is
# then sorted by that target and truncated, so its last key no longer marks the progress. We found no issue about this.
#
# The script runs one member with default settings and no faults. It writes the keys a to l, rewrites a and then b, and
# reads them by modification revision after each step. The first step is a control. It needs go.
#
# Seen:
#   after writing abcdefghijkl: Range returns abcdefghijkl, RangeStream returns abcdefghijkl
#   after writing a: Range returns bcdefghijkla, RangeStream returns bcdefghijkl
#   after writing b: Range returns cdefghijklab, RangeStream returns cdefghijkacdefghijklb
# Exit code 0 as long as that happens, 1 otherwise.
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
	"io"
	"log"
	"os"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func keys(r *pb.RangeResponse) (all string) {
	for _, kv := range r.Kvs {
		all += string(kv.Key)
	}
	return all
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c := must(clientv3.NewFromURL(os.Args[1]))
	kv := pb.NewKVClient(c.ActiveConnection())
	request := &pb.RangeRequest{Key: []byte("a"), RangeEnd: []byte("z"), SortTarget: pb.RangeRequest_MOD}
	for _, step := range []string{"abcdefghijkl", "a", "b"} {
		for _, key := range step {
			must(c.Put(ctx, string(key), "value"))
		}
		stream := must(kv.RangeStream(ctx, request))
		streamed := ""
		for r, err := stream.Recv(); err != io.EOF; r, err = stream.Recv() {
			streamed += keys(must(r, err).RangeResponse)
		}
		whole := keys(must(kv.Range(ctx, request)))
		fmt.Printf("after writing %s: Range returns %s, RangeStream returns %s\n", step, whole, streamed)
	}
}
GO
export CGO_ENABLED=0 GOFLAGS=-mod=mod
go mod init finding 2>/dev/null
go get go.etcd.io/etcd/server/v3/etcdmain@v3.7.5 2>/dev/null
go build -ldflags='-s -w' -o bin/ ./etcd ./client

url=http://127.0.0.1:23833
bin/etcd --version | sed -n 1p
bin/etcd --listen-client-urls $url --advertise-client-urls $url --listen-peer-urls http://127.0.0.1:23834 2>etcd.log &
pids+=($!)
bin/client $url | tee seen
diff - seen <<'SEEN'
after writing abcdefghijkl: Range returns abcdefghijkl, RangeStream returns abcdefghijkl
after writing a: Range returns bcdefghijkla, RangeStream returns bcdefghijkl
after writing b: Range returns cdefghijklab, RangeStream returns cdefghijkacdefghijklb
SEEN
