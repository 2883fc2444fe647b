package adaptertest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/process"
	"ordeal/workloads"
)

// odd are values that break a protocol with careless framing.
var odd = []string{"", " ", "0", "null", "\x00", "\r\n$-1\r\n", "\"quoted\"", "\xff\xfe\x80", "später ☃", string(make([]byte, 5000))}

// calls tries each call of a client. On a busy machine leaders change and calls fail now and then. After an error nobody
// knows what the key holds, so it begins anew with another.
func calls(t *testing.T, c process.Client, name string) {
	t.Helper()
	try := 0
	succeeds(t, func(context.Context) (err error) {
		try++
		within(readyWithin, func(ctx context.Context) { err = script(ctx, t, c, fmt.Sprintf("%s/r/%d/2", name, try)) })
		return err
	})
}

// succeeds calls f until it returns no error.
func succeeds(t *testing.T, f func(context.Context) error) {
	t.Helper()
	var err error
	for until := time.Now().Add(readyWithin); time.Now().Before(until); time.Sleep(pollEvery) {
		within(callWithin, func(ctx context.Context) { err = f(ctx) })
		if err == nil {
			return
		}
	}
	require.NoError(t, err)
}

// script returns the first error. Wrong answers end the test.
func script(ctx context.Context, t *testing.T, c process.Client, key string) error {
	expect := func(key string, want workloads.Value) error {
		got, err := c.Get(ctx, key)
		if err == nil {
			require.Equal(t, want, got, "%s", key)
		}
		return err
	}
	steps := []func() error{
		func() error { return expect(key, workloads.Value{}) },
		func() error { return c.Delete(ctx, key) }, // it is not there, which is no error
	}
	for _, value := range odd {
		steps = append(steps,
			func() error { return c.Put(ctx, key, value) },
			func() error { return expect(key, workloads.Some(value)) })
	}
	steps = append(steps,
		func() error { return expect(key[:len(key)-2], workloads.Value{}) },
		func() error { return c.Delete(ctx, key) },
		func() error { return expect(key, workloads.Value{}) },
		func() error { return swaps(ctx, t, c, key) },
		func() error { return expect(key, workloads.Some("three")) })
	if d, ok := c.(workloads.CompareAndDeleter); ok {
		steps = append(steps,
			func() error { return deletes(ctx, t, d, key) },
			func() error { return expect(key, workloads.Value{}) })
	}
	if x, ok := c.(workloads.Transactions); ok {
		steps = append(steps, func() error { return transacts(ctx, t, x, key) })
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// transacts writes two keys at once, from what they held.
func transacts(ctx context.Context, t *testing.T, c workloads.Transactions, key string) error {
	keys := []string{key + "/a", key + "/b"}
	longer := func(old []workloads.Value) (writes []checker.KV) {
		for i, k := range keys {
			writes = append(writes, checker.KV{Key: k, Value: old[i].Value + "\x00"})
		}
		return writes
	}
	for _, step := range []struct {
		change func([]workloads.Value) []checker.KV
		seen   workloads.Value
	}{
		{longer, workloads.Value{}}, {longer, workloads.Some("\x00")}, {nil, workloads.Some("\x00\x00")},
	} {
		seen, err := c.Transact(ctx, keys, step.change)
		if err != nil {
			return err
		}
		require.Equal(t, []workloads.Value{step.seen, step.seen}, seen)
	}
	return nil
}

func swaps(ctx context.Context, t *testing.T, c process.Client, key string) error {
	for _, step := range []struct {
		old    workloads.Value
		value  string
		swaps  bool
		before workloads.Value
	}{
		{workloads.Some("one"), "two", false, workloads.Value{}},
		{workloads.Some(""), "two", false, workloads.Value{}},
		{workloads.Value{}, "one", true, workloads.Value{}},
		{workloads.Value{}, "two", false, workloads.Some("one")},
		{workloads.Some("two"), "three", false, workloads.Some("one")},
		{workloads.Some("one"), "", true, workloads.Some("one")},
		{workloads.Value{}, "two", false, workloads.Some("")},
		{workloads.Some(""), "three", true, workloads.Some("")},
	} {
		swap, err := c.CompareAndSwap(ctx, key, step.old, step.value)
		if err = refusable(err, step.swaps); err != nil {
			return err
		}
		check(t, swap, step.swaps, step.before)
	}
	return nil
}

func deletes(ctx context.Context, t *testing.T, c workloads.CompareAndDeleter, key string) error {
	for _, step := range []struct {
		old    string
		swaps  bool
		before workloads.Value
	}{
		{"two", false, workloads.Some("three")},
		{"three", true, workloads.Some("three")},
		{"three", false, workloads.Value{}},
	} {
		swap, err := c.CompareAndDelete(ctx, key, step.old)
		if err = refusable(err, step.swaps); err != nil {
			return err
		}
		check(t, swap, step.swaps, step.before)
	}
	return nil
}

// refusable passes over the error of a client that can't be sure that the key holds something else at this moment.
func refusable(err error, swaps bool) error {
	if !swaps && errors.Is(err, workloads.ErrNoEffect) {
		return nil
	}
	return err
}

func check(t *testing.T, got workloads.Swap, swapped bool, before workloads.Value) {
	t.Helper()
	require.Equal(t, swapped, got.Swapped)
	if !swapped && got.Seen != nil {
		require.Equal(t, before, *got.Seen, "what the key held instead")
	}
}
