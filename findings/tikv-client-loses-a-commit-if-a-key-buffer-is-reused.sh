#!/usr/bin/env bash
# github.com/tikv/client-go/v2 v2.0.8-0.20260803075849: Commit returns nil, but the write is lost, if
# the caller reuses the buffer of a key after LockKeys has returned.
#
# Set copies its key, but LockKeys keeps the caller's slice as the transaction's primary key. Once
# the buffer has changed, no written key equals the primary key. The library then commits all keys in
# the background, as secondary keys, and also rolls them back, because no primary key has committed.
# The script delays the commit request by 100 ms, so that the rollback arrives first.
#
# To avoid this, pass copies of the keys to LockKeys.
#
# Seen:
#   buffer reused: false, Commit: <nil>, key exists: true
#   buffer reused: true, Commit: <nil>, key exists: false
# Exit code 0 as long as that happens, and 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >go.mod <<'MOD'
module finding

go 1.26.0

require github.com/tikv/client-go/v2 v2.0.8-0.20260803075849-c3b50791b9fb
MOD
cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/pingcap/log"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/testutils"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"go.uber.org/zap"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// slowCommits calls meanwhile before it delivers a commit request.
type slowCommits struct {
	tikv.Client
	meanwhile func()
}

func (s *slowCommits) SendRequest(
	ctx context.Context, addr string, req *tikvrpc.Request, timeout time.Duration,
) (*tikvrpc.Response, error) {
	if req.Type == tikvrpc.CmdCommit {
		s.meanwhile()
	}
	return s.Client.SendRequest(ctx, addr, req, timeout)
}

// open returns a client of the library's own mock store.
func open(meanwhile func()) *tikv.KVStore {
	log.SetLevel(zap.FatalLevel)
	client, cluster, pd, err := testutils.NewMockTiKV("", nil)
	check(err)
	testutils.BootstrapWithSingleStore(cluster)
	store, err := tikv.NewTestTiKVStore(&slowCommits{client, meanwhile}, pd, nil, nil, 0)
	check(err)
	return store
}

// exists reads a key in a new transaction.
func exists(store *tikv.KVStore, key string) bool {
	txn, err := store.Begin()
	check(err)
	_, err = txn.Get(ctx, []byte(key))
	if tikverr.IsErrNotFound(err) {
		return false
	}
	check(err)
	return true
}

// isLost reports whether a pessimistic transaction commits without an error and without an effect.
func isLost(reuse bool) bool {
	store := open(func() { time.Sleep(100 * time.Millisecond) })
	txn, err := store.Begin()
	check(err)
	txn.SetPessimistic(true)
	buffer := []byte("a")
	check(txn.LockKeysWithWaitTime(ctx, kv.LockNoWait, buffer))
	check(txn.Set(buffer, []byte("value")))
	if reuse {
		copy(buffer, "b") // as if to read another key
	}
	err = txn.Commit(ctx)
	time.Sleep(time.Second) // lets the background requests finish
	found := exists(store, "a")
	fmt.Printf("buffer reused: %t, Commit: %v, key exists: %t\n", reuse, err, found)
	return err == nil && !found
}

func main() {
	if isLost(false) || !isLost(true) {
		os.Exit(1)
	}
}
GO
go mod tidy >/dev/null 2>&1
CGO_ENABLED=0 go run .
