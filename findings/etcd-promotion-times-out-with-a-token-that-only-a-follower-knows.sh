#!/usr/bin/env bash
# etcd v3.7.5: with authentication, a promotion through a follower can time out although the cluster is healthy and the
# client's token is valid there. Repeating the call does not help. The same call with a new token is answered at once.
#
# Each member keeps its own copy of a simple token, and extends it only when the token is used on that member. A client that
# talks only to a follower thus has a token that the leader has forgotten. The follower forwards the promotion with that token,
# treats the leader's "invalid auth token" as a reason to retry, and returns "request timed out" after 7 s. The client never
# learns that it should log in again. Issue 20757 concerned the missing token, and its fix added the forwarding.
#
# The script runs three members without faults, and shortens the lifetime of tokens from 300 s to 3 s. It needs go.
#
# Seen:
#   with the old token: etcdserver: request timed out
#   with a new token: etcdserver: can only promote a learner member which is in sync with leader
# Exit code 0 as long as that happens, otherwise 1.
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
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func connect(url, user string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: []string{url}, Username: user, Password: user, Logger: zap.NewNop()}))
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	urls := os.Args[1:]
	admin := connect(urls[0], "")
	must(admin.UserAdd(ctx, "root", "root"))
	must(admin.RoleAdd(ctx, "root"))
	must(admin.UserGrantRole(ctx, "root", "root"))
	time.Sleep(6 * time.Second) // etcd refuses new members until its peers have been connected for 5 s
	learner := must(admin.MemberAddAsLearner(ctx, []string{"http://127.0.0.1:23849"})).Member.ID
	follower := urls[0]
	if status := must(admin.Status(ctx, follower)); status.Leader == status.Header.MemberId {
		follower = urls[1]
	}
	must(admin.AuthEnable(ctx))

	old := connect(follower, "root")
	for range 12 {
		must(old.Get(ctx, "key"))
		time.Sleep(time.Second / 2)
	}
	_, oldErr := old.MemberPromote(ctx, learner)
	_, newErr := connect(follower, "root").MemberPromote(ctx, learner)
	fmt.Println("with the old token:", oldErr)
	fmt.Println("with a new token:", newErr)
	if !strings.Contains(fmt.Sprint(oldErr), "timed out") || !strings.Contains(fmt.Sprint(newErr), "in sync") {
		os.Exit(1)
	}
}
GO
export CGO_ENABLED=0 GOFLAGS=-mod=mod
go mod init finding 2>/dev/null
go get go.etcd.io/etcd/server/v3/etcdmain@v3.7.5 2>/dev/null
go build -ldflags='-s -w' -o bin/ ./etcd ./client

bin/etcd --version | sed -n 1p
cluster=m1=http://127.0.0.1:23851,m2=http://127.0.0.1:23852,m3=http://127.0.0.1:23853
for i in 1 2 3; do
	url=http://127.0.0.1:2384$i
	peer=http://127.0.0.1:2385$i
	bin/etcd --name m$i --listen-client-urls $url --advertise-client-urls $url --listen-peer-urls $peer \
		--initial-advertise-peer-urls $peer --initial-cluster $cluster --auth-token-ttl 3 2>m$i.log &
	pids+=($!)
done
bin/client http://127.0.0.1:2384{1,2,3}
