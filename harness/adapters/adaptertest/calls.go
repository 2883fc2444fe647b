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
	succeedsAnew(t, name+"/r/%d/2", func(ctx context.Context, key string) error { return script(ctx, t, c, key) })
}

// succeedsAnew calls f, which may take long, until it returns no error. Each attempt gets a new
// name: format, with the number of the attempt.
func succeedsAnew(t *testing.T, format string, f func(ctx context.Context, name string) error) {
	t.Helper()
	attempt := 0
	succeeds(t, func(context.Context) error {
		attempt++
		return within(readyWithin, func(ctx context.Context) error { return f(ctx, fmt.Sprintf(format, attempt)) })
	})
}

// succeeds calls f until it returns no error.
func succeeds(t *testing.T, f func(context.Context) error, msgAndArgs ...any) {
	t.Helper()
	var err error
	for until := time.Now().Add(readyWithin); time.Now().Before(until); time.Sleep(pollEvery) {
		if err = within(callWithin, f); err == nil {
			return
		}
	}
	require.NoError(t, err, msgAndArgs...)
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
	swap := func(s comparison) (workloads.Swap, error) { return c.CompareAndSwap(ctx, key, s.old, s.value) }
	steps := []func() error{
		func() error { return expect(key, absent) },
		func() error { return c.Delete(ctx, key) }, // it is not there, which is no error
	}
	for _, value := range odd {
		steps = append(steps,
			func() error { return c.Put(ctx, key, value) },
			func() error { return expect(key, workloads.Some(value)) })
	}
	steps = append(steps,
		func() error { return expect(key[:len(key)-2], absent) },
		func() error { return c.Delete(ctx, key) },
		func() error { return expect(key, absent) },
		func() error { return compares(t, swaps, swap) },
		func() error { return expect(key, three) })
	if d, ok := c.(workloads.CompareAndDeleter); ok {
		remove := func(s comparison) (workloads.Swap, error) { return d.CompareAndDelete(ctx, key, s.old.Value) }
		steps = append(steps,
			func() error { return compares(t, deletes, remove) },
			func() error { return expect(key, absent) })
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

// comparison is a conditional write of value, if the key holds old, when it holds before.
type comparison struct {
	before, old workloads.Value
	value       string
}

var (
	absent, empty   = workloads.Value{}, workloads.Some("")
	one, two, three = workloads.Some("one"), workloads.Some("two"), workloads.Some("three")

	// swaps begin with an absent key and leave three, and deletes continue from there.
	swaps = []comparison{
		{absent, one, "two"}, {absent, empty, "two"}, {absent, absent, "one"}, {one, absent, "two"},
		{one, two, "three"}, {one, one, ""}, {empty, absent, "two"}, {empty, empty, "three"},
	}
	deletes = []comparison{{three, two, ""}, {three, three, ""}, {absent, three, ""}}
)

// compares makes conditional writes and checks their results. It returns the first error.
func compares(t *testing.T, steps []comparison, write func(comparison) (workloads.Swap, error)) error {
	for _, step := range steps {
		got, err := write(step)
		matches := step.before == step.old
		// A client may refuse if it cannot be sure that the key holds something else at this moment.
		if err != nil && (matches || !errors.Is(err, workloads.ErrNoEffect)) {
			return err
		}
		require.Equal(t, matches, got.Swapped, "%+v", step)
		if !matches && got.Seen != nil {
			require.Equal(t, step.before, *got.Seen, "what the key held instead")
		}
	}
	return nil
}
