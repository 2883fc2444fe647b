#!/usr/bin/env bash
# github.com/tikv/client-go/v2 v2.0.8-0.20260803075849: a transaction commits at a timestamp that the
# function of SetCommitTSUpperBoundCheck would reject.
#
# A reader that meets a lock raises the lock's minimum commit timestamp. The store then rejects a
# commit request that was already on its way, and the library repeats it with a new timestamp. It
# calls the check only for the first timestamp. An application that uses the check to commit within
# a lease can therefore commit after that lease.
#
# Seen:
#   Commit: <nil>, checks: 1, committed above the bound: true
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

func main() {
	var store *tikv.KVStore
	hasRead := false
	store = open(func() {
		if !hasRead {
			hasRead = true
			exists(store, "a")
		}
	})
	txn, err := store.Begin()
	check(err)
	check(txn.Set([]byte("a"), []byte("value")))

	// The lease ends just after the first timestamp that the library proposes.
	var bound uint64
	checks := 0
	txn.SetCommitTSUpperBoundCheck(func(commitTS uint64) bool {
		if checks++; checks == 1 {
			bound = commitTS
		}
		return commitTS <= bound
	})
	err = txn.Commit(ctx)

	_, readErr := store.GetSnapshot(bound).Get(ctx, []byte("a"))
	isAbove := tikverr.IsErrNotFound(readErr) && exists(store, "a")
	fmt.Printf("Commit: %v, checks: %d, committed above the bound: %t\n", err, checks, isAbove)
	if err != nil || !isAbove {
		os.Exit(1)
	}
}
GO
go mod tidy >/dev/null 2>&1
CGO_ENABLED=0 go run .
