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

// trickyValues lists values that break a protocol with incorrect framing.
var trickyValues = []string{"", " ", "0", "null", "\x00", "\r\n$-1\r\n", "\"quoted\"", "\xff\xfe\x80", "später ☃", string(make([]byte, 5000))}

// checkCalls tests every method of a client. On a busy machine, leaders change and calls occasionally
// fail. The key's value is unknown after an error, so each retry uses a new key.
func checkCalls(t *testing.T, c process.Client, name string) {
	t.Helper()
	retryWithNewName(t, name+"/r/%d/2", func(ctx context.Context, key string) error { return runScript(ctx, t, c, key) })
}

// retryWithNewName retries f, which may be slow, until it succeeds. Each attempt gets a new name, built
// from format and the attempt number.
func retryWithNewName(t *testing.T, format string, f func(ctx context.Context, name string) error) {
	t.Helper()
	attempt := 0
	retry(t, func(context.Context) error {
		attempt++
		return withTimeout(readyTimeout, func(ctx context.Context) error { return f(ctx, fmt.Sprintf(format, attempt)) })
	})
}

// retry calls f until it returns no error.
func retry(t *testing.T, f func(context.Context) error, msgAndArgs ...any) {
	t.Helper()
	var err error
	for until := time.Now().Add(readyTimeout); time.Now().Before(until); time.Sleep(pollInterval) {
		if err = withTimeout(callTimeout, f); err == nil {
			return
		}
	}
	require.NoError(t, err, msgAndArgs...)
}

// runScript runs a fixed sequence of operations and returns the first error. A wrong result fails the
// test.
func runScript(ctx context.Context, t *testing.T, c process.Client, key string) error {
	expect := func(key string, want workloads.Value) error {
		got, err := c.Get(ctx, key)
		if err == nil {
			require.Equal(t, want, got, "%s", key)
		}
		return err
	}
	swap := func(s conditionalWrite) (workloads.Swap, error) { return c.CompareAndSwap(ctx, key, s.old, s.value) }
	steps := []func() error{
		func() error { return expect(key, absent) },
		func() error { return c.Delete(ctx, key) }, // deleting an absent key is not an error
	}
	for _, value := range trickyValues {
		steps = append(steps,
			func() error { return c.Put(ctx, key, value) },
			func() error { return expect(key, workloads.Some(value)) })
	}
	steps = append(steps,
		func() error { return expect(key[:len(key)-2], absent) },
		func() error { return c.Delete(ctx, key) },
		func() error { return expect(key, absent) },
		func() error { return checkConditionalWrites(t, swaps, swap) },
		func() error { return expect(key, three) })
	if d, ok := c.(workloads.CompareAndDeleter); ok {
		remove := func(s conditionalWrite) (workloads.Swap, error) { return d.CompareAndDelete(ctx, key, s.old.Value) }
		steps = append(steps,
			func() error { return checkConditionalWrites(t, deletes, remove) },
			func() error { return expect(key, absent) })
	}
	if x, ok := c.(workloads.Transactions); ok {
		steps = append(steps, func() error { return checkTransactions(ctx, t, x, key) })
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// checkTransactions checks read-modify-write transactions on two keys.
func checkTransactions(ctx context.Context, t *testing.T, c workloads.Transactions, key string) error {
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

// conditionalWrite describes a conditional write of value that expects old, issued while the key's actual
// value is before.
type conditionalWrite struct {
	before, old workloads.Value
	value       string
}

var (
	absent, empty   = workloads.Value{}, workloads.Some("")
	one, two, three = workloads.Some("one"), workloads.Some("two"), workloads.Some("three")

	// swaps starts with an absent key and ends with the value three. deletes continues from there.
	swaps = []conditionalWrite{
		{absent, one, "two"}, {absent, empty, "two"}, {absent, absent, "one"}, {one, absent, "two"},
		{one, two, "three"}, {one, one, ""}, {empty, absent, "two"}, {empty, empty, "three"},
	}
	deletes = []conditionalWrite{{three, two, ""}, {three, three, ""}, {absent, three, ""}}
)

// checkConditionalWrites performs conditional writes and checks their results. It returns the first error.
func checkConditionalWrites(t *testing.T, steps []conditionalWrite, write func(conditionalWrite) (workloads.Swap, error)) error {
	for _, step := range steps {
		got, err := write(step)
		matches := step.before == step.old
		// A client may return an error if it cannot confirm that the key currently has another
		// value.
		if err != nil && (matches || !errors.Is(err, workloads.ErrNoEffect)) {
			return err
		}
		require.Equal(t, matches, got.Swapped, "%+v", step)
		if !matches && got.Seen != nil {
			require.Equal(t, step.before, *got.Seen, "value observed by the failed swap")
		}
	}
	return nil
}
