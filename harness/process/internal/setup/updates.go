package setup

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"ordeal/harness"
	"ordeal/harness/internal/wait"
	"ordeal/harness/process"
	"ordeal/workloads"
)

// update is a write that is not idempotent.
type update struct {
	// name describes the write in messages.
	name string
	// send performs the write once.
	send func(ctx context.Context, c process.Client, key string) error
	// want is the value of a new key after two writes.
	want string
	// accepted also matches the values after more writes. A server that repeats one is at fault
	// itself, which is for the runs to report.
	accepted *regexp.Regexp
}

// updates holds the write of each workload in workloads.NonIdempotent.
var updates = map[string]update{
	"append": {
		name: "append",
		send: func(ctx context.Context, c process.Client, key string) error {
			return c.(workloads.Appender).AppendValue(ctx, key, " x")
		},
		want:     " x x",
		accepted: regexp.MustCompile(`^( x){2,}$`),
	},
	"counter": {
		name: "increment",
		send: func(ctx context.Context, c process.Client, key string) error {
			return c.(workloads.Incrementer).Increment(ctx, key)
		},
		want:     "2",
		accepted: regexp.MustCompile(`^[2-9]$`),
	},
}

// check performs the write twice on a new key. A wrong result is a permanent error.
func (u update) check(ctx context.Context, c process.Client, key string) error {
	for range 2 {
		if err := u.send(ctx, c, key); err != nil {
			return err
		}
	}
	_, err := awaitValue(ctx, c, key, workloads.Some(u.want))
	if !harness.IsPermanent(err) {
		return err
	}
	got, err := c.Get(ctx, key)
	if err != nil || u.accepted.MatchString(got.Value) {
		return err
	}
	return wrongResult("after two %ss, a new key has %s, want %q", u.name, describe(got), u.want)
}

// checkUpdates tests the client's appends and increments. One that always fails is only a warning,
// because a server may implement a part of a stock protocol. The same holds for the compare-and-swap
// with which the other objects are updated.
func (c *Check) checkUpdates(ctx context.Context, client process.Client) error {
	if workloads.Supports(client, "CompareAndSwap") {
		_, err := client.CompareAndSwap(ctx, c.newKey(), absent, one.Value)
		if errors.Is(err, errors.ErrUnsupported) {
			for _, workload := range workloads.Swapping(client) {
				c.unusable.Store(workload, fmt.Sprintf("it needs compare-and-swap: %v", err))
			}
		}
	}
	for _, workload := range workloads.NonIdempotent(client) {
		u := updates[workload]
		err := wait.Retry(c.params.Election, checkRetryInterval, func() error {
			return u.check(ctx, client, c.newKey())
		})
		if harness.IsPermanent(err) {
			return err
		}
		if err != nil {
			c.warn("every "+u.name+" fails, so the workload %s is not run by default: %v", workload, err)
			c.unusable.Store(workload, fmt.Sprintf("every %s fails: %v", u.name, err))
		}
	}
	return nil
}
