#!/usr/bin/env bash
# client-go v0.37.2: two candidates of tools/leaderelection lead at once if the response to a successful
# renewal is slow, and the leader then loses its connection. All clocks are exact, nothing is paused, and
# ReleaseOnCancel is off.
#
# The settings require RenewDeadline < LeaseDuration, which suggests that a leader gives up before its
# lease can expire. But the leader starts its next deadline only after the response has arrived, whereas the
# other candidate counts the lease from the moment at which it sees the renewal. The leader can thus
# continue for almost twice RenewDeadline. The package warns that it gives no fencing.
#
# The lock here is held in memory, with the compare-and-swap of the API server.
#
# Seen:
#   response after 0s: a had stopped when b started
#   response after 1.8s: a was still leading when b started
# Exit code 0 as long as that happens.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

cat >main.go <<'EOF'
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

type record = resourcelock.LeaderElectionRecord

type server struct {
	mu      sync.Mutex
	record  record
	version int
}

// lock is one candidate's connection to the server.
type lock struct {
	*server
	name string
	// seen is the version that the candidate has last read or written.
	seen int
	// Once failing is set, the next renewal is answered after delay, and all later calls time out.
	failing atomic.Bool
	delay   time.Duration
	cut     bool
}

func (l *lock) Get(ctx context.Context) (*record, []byte, error) {
	if l.cut {
		<-ctx.Done()
		return nil, nil, ctx.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen = l.version
	r := l.record
	raw, err := json.Marshal([]any{r, l.version})
	return &r, raw, err
}

func (l *lock) Update(ctx context.Context, r record) error {
	if l.cut {
		<-ctx.Done()
		return ctx.Err()
	}
	l.mu.Lock()
	if l.seen != l.version {
		l.mu.Unlock()
		return errors.New("conflict")
	}
	l.version++
	l.record, l.seen = r, l.version
	l.mu.Unlock()
	if l.failing.Load() {
		time.Sleep(l.delay)
		l.cut = true
	}
	return nil
}

func (l *lock) Create(ctx context.Context, r record) error { return l.Update(ctx, r) }
func (l *lock) RecordEvent(string)                         {}
func (l *lock) Identity() string                           { return l.name }
func (l *lock) Describe() string                           { return "lease" }

// elect starts a campaign, and returns the context of its leadership once that has begun.
func elect(l *lock) context.Context {
	started := make(chan context.Context)
	go leaderelection.RunOrDie(context.Background(), leaderelection.LeaderElectionConfig{
		Lock:          l,
		LeaseDuration: 3 * time.Second,
		RenewDeadline: 2 * time.Second,
		RetryPeriod:   100 * time.Millisecond,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) { started <- ctx },
			OnStoppedLeading: func() {},
		},
	})
	return <-started
}

func main() {
	for _, delay := range []time.Duration{0, 1800 * time.Millisecond} {
		s := new(server)
		a := &lock{server: s, name: "a", delay: delay}
		leadership := elect(a)
		time.AfterFunc(time.Second, func() { a.failing.Store(true) })
		elect(&lock{server: s, name: "b"})
		state := "had stopped"
		if leadership.Err() == nil {
			state = "was still leading"
		}
		fmt.Printf("response after %v: a %s when b started\n", delay, state)
	}
}
EOF

go mod init finding 2>/dev/null
go get k8s.io/client-go@v0.37.2 2>/dev/null
go mod tidy 2>/dev/null
go build -o finding .
./finding 2>/dev/null | tee seen
diff - seen <<'EOF'
response after 0s: a had stopped when b started
response after 1.8s: a was still leading when b started
EOF
