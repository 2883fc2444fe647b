package process

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/internal/sandbox"
	"ordeal/workloads"
)

// checkDir is the directory, below -out, that a failed check leaves behind.
const checkDir = "check"

// runCheck performs a run without faults, in which the nodes are ready only once their clients have
// passed CheckClient. It returns an error if they never are. Any other failure is left to the runs
// that follow.
func (c *command) runCheck(ctx context.Context, d *harness.Driver, box *sandbox.Sandbox) error {
	fmt.Fprintln(c.status, "checking the start of the nodes and the client")
	cfg := c.Config
	cfg.checkClients = true
	c.install(d, box, cfg)
	run := harness.Config{System: d.System, Wall: d.Wall, Workload: harness.DefaultWorkload, Nemesis: "none", Seed: d.Seed,
		Duration: time.Millisecond, Clients: 1, Unhealed: true}
	if d.Out != "" {
		run.Out = filepath.Join(d.Out, checkDir)
	}
	s, err := d.Run(ctx, run)
	switch {
	case err != nil:
		return err
	case s.Kind == harness.KindNotStarted:
		reason := strings.TrimPrefix(strings.Join(s.Reasons, "; "), harness.KindNotStarted+": ")
		if run.Out != "" {
			reason += "\nthe logs of the nodes are in " + run.Out
		}
		return errors.New("the check failed: " + reason)
	case run.Out != "":
		return harness.RemoveRun(run.Out)
	}
	return nil
}

// checkClients runs CheckClient on every store. A key's value is unknown after an error, so each
// call uses new keys.
func (s *System) checkClients() error {
	for _, m := range s.stores() {
		err := withTimeout(commandTimeout, func(ctx context.Context) error {
			c, err := s.cfg.Adapter.Dial(ctx, m.Node)
			if err != nil {
				return err
			}
			defer c.Close()
			return CheckClient(ctx, c, fmt.Sprintf("check/%s/%d/2", m.Name, time.Now().UnixNano()), false)
		})
		if errors.Is(err, ErrWrongResult) {
			return harness.Permanent(fmt.Errorf("client of %s: %w; -check=false skips this check", m.Name, err))
		} else if err != nil {
			return fmt.Errorf("client of %s: %w; -check=false skips this check", m.Name, err)
		}
	}
	if err := checkLeader(s.cfg.Adapter, s.nodes[0].Stores(), leaderCheckTimeout); err != nil {
		return harness.Permanent(err)
	}
	return nil
}

// ErrWrongResult is wrapped by the error of CheckClient if a call succeeded with the wrong result.
var ErrWrongResult = errors.New("wrong result")

// TrickyValues returns values that break a protocol with incorrect framing.
func TrickyValues() []string {
	return []string{"", " ", "0", "null", "\x00", "\r\n$-1\r\n", "\"quoted\"", "\xff\xfe\x80", "später ☃", string(make([]byte, 5000))}
}

// staleMax is how long CheckClient waits for a stale read to catch up, unless it is strict.
const staleMax = 2 * time.Second

// CheckClient tests the methods of a client with a fixed sequence of calls, and returns the first
// error. It uses keys that start with key, which must be new, and reads key without its last two
// bytes. Unless strict is set, it tolerates stale reads, a client without delete or
// compare-and-swap, and a comparison that confuses an absent key with an empty value, which no
// workload writes.
func CheckClient(ctx context.Context, c Client, key string, strict bool) error {
	expect := func(key string, want workloads.Value) error {
		for end := time.Now().Add(staleMax); ; time.Sleep(errorPause) {
			got, err := c.Get(ctx, key)
			if err != nil || got == want {
				return err
			} else if strict || time.Now().After(end) {
				return fmt.Errorf("%w: get %s returned %s, want %s", ErrWrongResult, key, describe(got), describe(want))
			}
		}
	}
	remove := func() error {
		err := c.Delete(ctx, key)
		if !strict && errors.Is(err, errors.ErrUnsupported) {
			key += "0" // continue with a new key, which is absent
			return nil
		}
		return err
	}
	steps := []func() error{func() error { return expect(key, absent) }, remove} // deleting an absent key is not an error
	for _, value := range TrickyValues() {
		steps = append(steps,
			func() error { return c.Put(ctx, key, value) },
			func() error { return expect(key, workloads.Some(value)) })
	}
	steps = append(steps, func() error { return expect(key[:len(key)-2], absent) }, remove, func() error { return expect(key, absent) })
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	write := func(w conditionalWrite) (workloads.Swap, error) { return c.CompareAndSwap(ctx, key, w.old, w.value) }
	writes := slices.DeleteFunc(slices.Clone(swaps), func(w conditionalWrite) bool { return !strict && w.before != w.old && w.before.Value == w.old.Value })
	err := checkConditionalWrites(key, writes, write, three, expect)
	if d, ok := c.(workloads.CompareAndDeleter); ok && err == nil {
		write = func(w conditionalWrite) (workloads.Swap, error) { return d.CompareAndDelete(ctx, key, w.old.Value) }
		err = checkConditionalWrites(key, deletes, write, absent, expect)
	}
	if x, ok := c.(workloads.Transactions); ok && err == nil {
		return checkTransactions(ctx, x, key, strict)
	} else if !strict && errors.Is(err, workloads.ErrNoEffect) {
		return nil
	}
	return err
}

// describe formats a value for an error, and shortens a long one.
func describe(v workloads.Value) string {
	if !v.Found {
		return "no value"
	}
	return fmt.Sprintf("%.20q (%d bytes)", v.Value, len(v.Value))
}

// checkTransactions checks read-modify-write transactions on two keys. The last one only reads, and
// may be stale unless strict is set.
func checkTransactions(ctx context.Context, c workloads.Transactions, key string, strict bool) error {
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
		} else if !slices.Equal(seen, []workloads.Value{step.seen, step.seen}) && (strict || step.change != nil) {
			return fmt.Errorf("%w: a transaction read %+v, want %s twice", ErrWrongResult, seen, describe(step.seen))
		}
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

// checkConditionalWrites performs conditional writes and checks their results, and that the key then
// has the value last. It returns the first error.
func checkConditionalWrites(key string, steps []conditionalWrite, write func(conditionalWrite) (workloads.Swap, error),
	last workloads.Value, expect func(string, workloads.Value) error) error {
	for _, step := range steps {
		if err := expect(key, step.before); err != nil {
			return err
		}
		got, err := write(step)
		matches := step.before == step.old
		call := fmt.Sprintf("a conditional write that expects %s, on a key with %s,", describe(step.old), describe(step.before))
		switch {
		case err != nil && (matches || !errors.Is(err, workloads.ErrNoEffect)):
			return err // a client may fail without effect if it cannot confirm that the key has another value
		case got.Swapped != matches:
			return fmt.Errorf("%w: %s returned swapped=%t", ErrWrongResult, call, got.Swapped)
		case !matches && got.Seen != nil && *got.Seen != step.before:
			return fmt.Errorf("%w: %s observed %s", ErrWrongResult, call, describe(*got.Seen))
		}
	}
	return expect(key, last)
}
