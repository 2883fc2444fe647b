#!/usr/bin/env bash
# github.com/tikv/pd/client v0.0.0-20260609141937, which TiKV's client-go uses: after the context of
# one GetTS has ended, another GetTS can return the timestamp 0 and no error.
#
# DispatchRequest checks the context again after it has queued a request. If the context has ended in
# between, the caller returns the request to a pool although the dispatcher still has it. The
# dispatcher then completes it a second time. The next call that takes the request from the pool
# resets its timestamp, finds it complete, and returns at once, which leaves it in the same state.
# With client-go, transactions then start at the timestamp 0.
#
# To avoid this, request timestamps with a context that never ends.
#
# The script's server returns only valid timestamps. To hit the short window without a search, the
# script cancels a context at the moment at which the library polls it for the second time.
#
# Seen (the number of calls varies):
#   after 3 canceled calls, GetTS returned physical 0, logical 0, error <nil>
# Exit code 0 as long as that happens, and 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >go.mod <<'MOD'
module finding

go 1.26.0

require (
	github.com/tikv/client-go/v2 v2.0.8-0.20260803075849-c3b50791b9fb
	github.com/tikv/pd/client v0.0.0-20260609141937-b01426f6b08b
)
MOD
cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/log"
	"github.com/tikv/client-go/v2/tikv"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

var header = &pdpb.ResponseHeader{ClusterId: 1}

// server is a PD of one member, which only allocates timestamps.
type server struct {
	pdpb.UnimplementedPDServer
	url      string
	physical atomic.Int64
}

func (s *server) GetMembers(context.Context, *pdpb.GetMembersRequest) (*pdpb.GetMembersResponse, error) {
	self := &pdpb.Member{Name: "pd", MemberId: 1, ClientUrls: []string{s.url}}
	return &pdpb.GetMembersResponse{Header: header, Members: []*pdpb.Member{self}, Leader: self}, nil
}

func (s *server) Tso(stream pdpb.PD_TsoServer) error {
	for {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		ts := &pdpb.Timestamp{Physical: s.physical.Add(1), Logical: int64(req.Count)}
		if err := stream.Send(&pdpb.TsoResponse{Header: header, Count: req.Count, Timestamp: ts}); err != nil {
			return err
		}
	}
}

// endsSoon is a context that is canceled just before it is polled for the second time.
type endsSoon struct {
	context.Context
	cancel func()
	polls  atomic.Int32
}

func (c *endsSoon) Done() <-chan struct{} {
	if c.polls.Add(1) == 2 {
		c.cancel()
	}
	return c.Context.Done()
}

func main() {
	log.SetLevel(zap.FatalLevel)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	s := grpc.NewServer()
	pdpb.RegisterPDServer(s, &server{url: "http://" + listener.Addr().String()})
	go s.Serve(listener)
	client, err := tikv.NewPDClient([]string{listener.Addr().String()})
	check(err)

	for calls := 1; calls <= 200; calls++ {
		ctx, cancel := context.WithCancel(context.Background())
		client.GetTS(&endsSoon{Context: ctx, cancel: cancel})
		time.Sleep(20 * time.Millisecond)
		physical, logical, err := client.GetTS(context.Background())
		if physical == 0 && err == nil {
			fmt.Printf("after %d canceled calls, GetTS returned physical %d, logical %d, error %v\n",
				calls, physical, logical, err)
			return
		}
	}
	fmt.Println("no timestamp was 0")
	os.Exit(1)
}
GO
go mod tidy >/dev/null 2>&1
CGO_ENABLED=0 go run .
