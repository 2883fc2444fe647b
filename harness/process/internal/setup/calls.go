package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/process"
	"ordeal/workloads"
)

const (
	// staleMax is how long the check waits for a stale read to catch up.
	staleMax = 2 * time.Second
	// stalePollInterval is the pause between its reads.
	stalePollInterval = 20 * time.Millisecond
	// conditionalTries is how often a conditional write is attempted if it has no effect.
	conditionalTries = 3
)

// wrongResult returns the permanent error for a call that succeeded with the wrong result.
func wrongResult(format string, args ...any) error {
	return harness.Permanent(fmt.Errorf("wrong result: "+format, args...))
}

// errEmptyIsAbsent is only a warning, because many APIs cannot represent an empty value.
var errEmptyIsAbsent = errors.New("an empty value was read as no value; no workload writes empty values")

// awaitValue reads a key until it has the given value, for at most staleMax. stale is set if the
// first read had another value.
func awaitValue(ctx context.Context, c process.Client, key string, want workloads.Value) (stale bool, err error) {
	deadline := time.Now().Add(staleMax)
	for {
		got, err := c.Get(ctx, key)
		if err != nil || got == want {
			return stale, err
		}
		stale = true
		if time.Now().Before(deadline) {
			time.Sleep(stalePollInterval)
			continue
		}
		if got == absent && want == empty {
			return stale, errEmptyIsAbsent
		}
		return stale, wrongResult("get %s returned %s, want %s", key, describe(got), describe(want))
	}
}

// callCheck tests the calls of a client on one key. After the first error, its methods do nothing.
type callCheck struct {
	process.Client
	// ctx bounds the whole sequence of calls, not each one.
	ctx context.Context
	// key is the key under test. If the client cannot delete, set moves on to a new one.
	key string
	// warn reports a result that a correct client may have.
	warn func(format string, args ...any)
	// err is the first error.
	err error
}

// checkCalls tests the methods of a client with a fixed sequence of calls, and returns the first
// error. It uses keys that start with key, which must be new, and reads key without its last two
// bytes. Its values are cut to valueBytesMax. It only warns of stale reads and of operations that the
// client does not support.
func checkCalls(ctx context.Context, client process.Client, key string, valueBytesMax int, warn func(string, ...any)) error {
	c := &callCheck{Client: client, ctx: ctx, key: key, warn: warn}
	c.expect(key, absent)
	c.set(absent) // deleting an absent key is not an error
	for _, value := range process.TrickyValues() {
		c.set(workloads.Some(value[:min(len(value), valueBytesMax)]))
	}
	// A client that looks keys up by prefix would find the longer key here.
	c.expect(key[:len(key)-2], absent)

	for _, swap := range swaps {
		c.conditionally("compare-and-swap", swap.actual, swap.expected, three, func() (workloads.Swap, error) {
			return c.CompareAndSwap(ctx, c.key, swap.expected, three.Value)
		})
	}
	swapEmpty := func() (workloads.Swap, error) { return c.CompareAndSwap(ctx, c.key, one, "") }
	c.conditionally("compare-and-swap", one, one, empty, swapEmpty)

	if d, ok := client.(workloads.CompareAndDeleter); ok && workloads.Supports(client, "CompareAndDelete") {
		for _, before := range []workloads.Value{two, one, absent} {
			c.conditionally("compare-and-delete", before, one, absent, func() (workloads.Swap, error) {
				return d.CompareAndDelete(ctx, c.key, one.Value)
			})
		}
	}
	if x, ok := client.(workloads.Transactions); ok && c.err == nil && workloads.Supports(client, "Transact") {
		return c.checkTransactions(x)
	}
	return c.err
}

// Values that the check writes. Clients often confuse absent and empty.
var (
	absent = workloads.Value{}
	empty  = workloads.Some("")
	one    = workloads.Some("one")
	two    = workloads.Some("two")
	three  = workloads.Some("three")
)

// swaps lists the compare-and-swaps to test, by the value that the key has and the value that the
// call expects.
var swaps = []struct{ actual, expected workloads.Value }{
	{actual: absent, expected: one},
	{actual: absent, expected: empty},
	{actual: absent, expected: absent},
	{actual: one, expected: absent},
	{actual: one, expected: two},
	{actual: empty, expected: absent},
	{actual: empty, expected: empty},
}

// staleWarning is not an error, because the selected read mode may allow stale reads.
const staleWarning = "a read returned a stale value, even without faults; " +
	"if the server allows that, pass -consistency=stale"

// expect checks that a key has the given value.
func (c *callCheck) expect(key string, want workloads.Value) {
	if c.err != nil {
		return
	}
	stale, err := awaitValue(c.ctx, c, key, want)
	switch {
	case errors.Is(err, errEmptyIsAbsent):
		c.warn("%v", err)
	case err != nil:
		c.err = err
	case stale:
		c.warn(staleWarning)
	}
}

// set gives the key a value by a put or a delete, and reads it back.
func (c *callCheck) set(v workloads.Value) {
	if c.err != nil {
		return
	}
	if v.Found {
		if err := c.Put(c.ctx, c.key, v.Value); err != nil {
			c.err = fmt.Errorf("put %s: %w", describe(v), err)
		}
	} else {
		c.err = c.makeAbsent()
	}
	c.expect(c.key, v)
}

// makeAbsent deletes the key. If the client cannot delete, it moves on to a new key instead.
func (c *callCheck) makeAbsent() error {
	err := errors.ErrUnsupported
	if workloads.Supports(c.Client, "Delete") {
		err = c.Delete(c.ctx, c.key)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		c.warn("deletes are not tested: %v", err)
		c.key += "0"
		return nil
	}
	return err
}

// conditionally sets the key to before, and checks a write that changes it from old to after.
//
// The write must succeed exactly if before equals old. name describes the operation in messages.
// Confusing an absent with an empty value is only a warning.
func (c *callCheck) conditionally(
	name string, before, old, after workloads.Value, write func() (workloads.Swap, error),
) {
	if !workloads.CanSwap(c.Client, old) {
		return
	}
	matches := before == old
	// A client may fail without effect if it cannot confirm that the key has another value, so only
	// a write that should succeed is retried.
	tries := 1
	if matches {
		tries = conditionalTries
	}
	var got workloads.Swap
	var err error
	for range tries {
		// Each attempt follows a successful write, so that an outage is not taken for a missing
		// operation.
		c.set(before)
		if c.err != nil {
			return
		}
		got, err = write()
		if !errors.Is(err, workloads.ErrNoEffect) {
			break
		}
	}

	call := fmt.Sprintf("a %s that expects %s, on a key with %s,", name, describe(old), describe(before))
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		c.warn("%s is not tested: %v", name, err)
	case errors.Is(err, workloads.ErrNoEffect) && matches:
		c.warn("%s always fails, so the runs cannot test it: %v", call, err)
	case err != nil && !errors.Is(err, workloads.ErrNoEffect):
		c.err = fmt.Errorf("%s failed: %w", call, err)
	case got.Swapped && !matches && before.Value == old.Value:
		c.warn("%s succeeded; no workload writes empty values", call)
	case got.Swapped != matches:
		c.err = wrongResult("%s returned swapped=%t", call, got.Swapped)
	case matches:
		c.expect(c.key, after)
	case got.Seen == nil || *got.Seen == before:
		c.expect(c.key, before)
	case got.Seen.Value == before.Value:
		c.warn("%s observed %s; no workload writes empty values", call, describe(*got.Seen))
	default:
		c.err = wrongResult("%s observed %s", call, describe(*got.Seen))
	}
}

// describe formats a value for an error, and shortens a long one.
func describe(v workloads.Value) string {
	if !v.Found {
		return "no value"
	}
	return fmt.Sprintf("%.20q (%d bytes)", v.Value, len(v.Value))
}

// checkTransactions checks read-modify-write transactions on two keys. The last one only reads, and
// may be stale.
func (c *callCheck) checkTransactions(x workloads.Transactions) error {
	keys := []string{c.key + "/a", c.key + "/b"}
	change := func(old []workloads.Value) []checker.KV {
		return []checker.KV{
			{Key: keys[0], Value: old[0].Value + "\x00"},
			{Key: keys[1], Value: old[1].Value + "\x00"},
		}
	}
	// Each transaction must read what the previous one has appended to both keys.
	wants := []workloads.Value{absent, workloads.Some("\x00"), workloads.Some("\x00\x00")}
	for i, want := range wants {
		if i == len(wants)-1 {
			change = nil
		}
		seen, err := x.Transact(c.ctx, keys, change)
		switch {
		case errors.Is(err, errors.ErrUnsupported): // the server may be started differently for them
			c.warn("transactions are not checked: %v", err)
			return nil
		case err != nil:
			return err
		case slices.Equal(seen, []workloads.Value{want, want}):
		case change == nil:
			c.warn(staleWarning)
		default:
			return wrongResult("a transaction read %+v, want %s twice", seen, describe(want))
		}
	}
	return nil
}
