package setup

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

const (
	// staleMax is how long the check waits for a stale read to catch up.
	staleMax = 2 * time.Second
	// stalePollInterval is the first pause between its reads.
	stalePollInterval = 20 * time.Millisecond
	// conditionalTries is how often a conditional write is attempted if it has no effect.
	conditionalTries = 3
)

var (
	// errWrongResult marks a call that has succeeded with the wrong result.
	errWrongResult = harness.Permanent(errors.New("wrong result"))
	// errNeverWritten also marks a read of a value that the key never had. A client that misreads
	// responses is its usual cause.
	errNeverWritten = errors.New("that value was never written to the key")
)

// wrongResult returns an error that wraps errWrongResult.
func wrongResult(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errWrongResult, fmt.Sprintf(format, args...))
}

// errEmptyIsAbsent is only a warning, because many APIs cannot represent an empty value.
var errEmptyIsAbsent = errors.New("an empty value was read as no value; no workload writes empty values")

// awaitValue reads a key until it has the given value, for at most staleMax. stale is set if the
// first read had another value.
func awaitValue(ctx context.Context, c servers.Client, key string, want workloads.Value) (stale bool, err error) {
	deadline := time.Now().Add(staleMax)
	for pause := stalePollInterval; ; pause *= 2 {
		got, err := c.Get(ctx, key)
		if err != nil || got == want {
			return stale, err
		}
		stale = true
		if time.Now().Before(deadline) {
			time.Sleep(min(pause, time.Until(deadline)))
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
	*recorder
	// ctx bounds the whole sequence of calls, not each one.
	ctx context.Context
	// key is the key under test, which is new.
	key string
	// warn reports a result that a correct client may have.
	warn func(format string, args ...any)
	// addFailingCall is Check.addFailingCall.
	addFailingCall func(format string, args ...any)
	// err is the first error.
	err error
}

// probes returns the probes of the check, the simplest first. Their values are cut to valueBytesMax. They
// only warn of operations that the client does not support.
func (c *Check) probes(valueBytesMax int) []probe {
	all := []probe{
		{run: func(c *callCheck) { c.expect(c.key, absent) }, isBasic: true, isEssential: true},
		{run: setting(one), isBasic: true, isEssential: true},
		{run: setting(one, two), isBasic: true},
		{run: setting(one, absent), isBasic: true, hint: deleteHint},
		{run: setting(absent)}, // deleting an absent key is not an error
		{run: (*callCheck).checkPrefix},
		conditional(one, one, three),
	}
	for _, value := range servers.TrickyValues() {
		value = value[:min(len(value), valueBytesMax)]
		if isText(value) {
			all = append(all, probe{run: setting(workloads.Some(value)), isUnrecorded: value == ""})
		} else {
			all = append(all, probe{run: settingBinary(value), isUnrecorded: true})
		}
	}
	for _, swap := range swaps {
		all = append(all, conditional(swap.actual, swap.expected, three))
	}
	all = append(all, conditional(one, one, empty))
	for _, before := range []workloads.Value{two, one, absent} {
		all = append(all, conditional(before, one, absent))
	}
	return append(all,
		probe{run: func(c *callCheck) { c.err = c.checkTransactions() }, isUnrecorded: true},
		unrecorded(c.checkLargeValue),
		unrecorded(c.checkMultiKeyCalls),
		unrecorded(c.checkUpdates),
	)
}

// deleteHint follows the failure of a system in which puts and gets work, but deletes have no effect.
const deleteHint = "no delete has had an effect; unless the server ignores deletes, the client's request is wrong"

// setting returns the calls that give a key one value after another.
func setting(values ...workloads.Value) func(*callCheck) {
	return func(c *callCheck) {
		for _, v := range values {
			c.set(v)
		}
	}
}

// isText reports whether a value is valid UTF-8 without NUL bytes, as those of all workloads are.
func isText(value string) bool { return utf8.ValidString(value) && !strings.Contains(value, "\x00") }

// settingBinary is like setting for a value that is no text. A failure is only a warning, because many
// APIs take only text.
func settingBinary(value string) func(*callCheck) {
	return func(c *callCheck) {
		if c.set(one); c.err != nil {
			return // the value is not the cause
		}
		if c.set(workloads.Some(value)); c.err != nil && !errors.Is(c.err, errIgnoresDeadline) {
			c.warn("a value with a NUL byte or invalid UTF-8 is not stored, but no workload writes one: %v", c.err)
			c.err = nil
		}
	}
}

// conditional returns the probe of callCheck.conditionally.
func conditional(before, old, after workloads.Value) probe {
	return probe{
		run: func(c *callCheck) { c.conditionally(before, old, after) },
		// A client may report that it has observed an empty value in an absent key.
		isUnrecorded: before == empty || old == empty || after == empty || (before == absent && old != absent),
	}
}

// unrecorded returns a probe that uses the adapter's client directly.
func unrecorded(calls func(context.Context, servers.Client) error) probe {
	return probe{run: func(c *callCheck) { c.err = calls(c.ctx, c.Client) }, isUnrecorded: true}
}

// checkPrefix checks that the client does not look keys up by their prefix.
func (c *callCheck) checkPrefix() {
	prefix := c.key
	c.key += "/2"
	c.set(one)
	c.expect(prefix, absent)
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
	"only a weaker level, such as -consistency=stale, allows that"

// expect checks that a key has the given value.
func (c *callCheck) expect(key string, want workloads.Value) {
	if c.err != nil {
		return
	}
	stale, err := awaitValue(c.ctx, c, key, want)
	switch last := c.ops[len(c.ops)-1]; {
	case errors.Is(err, errEmptyIsAbsent):
		c.warn("%v", err)
	case errors.Is(err, errWrongResult) && last.Found && !c.hasWritten(key, last.Read):
		c.err = fmt.Errorf("%w; %w", err, errNeverWritten)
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
	if err != nil {
		return fmt.Errorf("delete: %w", err)
	}
	return nil
}

// conditionally sets the key to before, and checks a write that changes it from old to after.
//
// The write must succeed exactly if before equals old.
// Confusing an absent with an empty value is only a warning.
func (c *callCheck) conditionally(before, old, after workloads.Value) {
	name, isSupported := "compare-and-swap", workloads.CanSwap(c.Client, old)
	if !after.Found {
		_, deletes := c.Client.(workloads.CompareAndDeleter)
		name = "compare-and-delete"
		isSupported = isSupported && deletes && workloads.Supports(c.Client, "CompareAndDelete")
	}
	if !isSupported {
		return
	}
	matches := before == old
	// A client may fail without effect if it cannot confirm that the key has another value, so only
	// a write that should succeed is retried.
	tries := 1
	if matches {
		tries = conditionalTries
	}
	if before.Found {
		c.set(before)
	}
	if c.err != nil {
		return
	}
	var got workloads.Swap
	var err error
	for range tries {
		got, err = c.replace(c.ctx, c.key, old, after)
		if !errors.Is(err, workloads.ErrNoEffect) {
			break
		}
	}

	call := fmt.Sprintf("a %s that expects %s, on a key with %s,", name, describe(old), describe(before))
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		c.warn("%s is not tested: %v", name, err)
	case errors.Is(err, workloads.ErrNoEffect) && matches:
		if c.set(two); c.err == nil { // otherwise this is an outage, and not a missing operation
			c.addFailingCall("%s always fails: %v", call, err)
		}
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
func (c *callCheck) checkTransactions() error {
	x, ok := c.Client.(workloads.Transactions)
	if !ok || !workloads.Supports(c.Client, "Transact") {
		return nil
	}
	keys := []string{c.key + "/a", c.key + "/b"}
	change := func(old []workloads.Value) []checker.KV {
		return []checker.KV{
			{Key: keys[0], Value: old[0].Value + "x"},
			{Key: keys[1], Value: old[1].Value + "x"},
		}
	}
	// Each transaction must read what the previous one has appended to both keys.
	wants := []workloads.Value{absent, workloads.Some("x"), workloads.Some("xx")}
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

// checkMultiKeyCalls tests the scans, pipelines and concurrent calls of a client program. Those of the
// stock clients have tests of their own.
func (c *Check) checkMultiKeyCalls(ctx context.Context, client servers.Client) error {
	if !servers.TraitsOf(c.params.Adapter).ClientProgram {
		return nil
	}
	if r, ok := client.(workloads.Ranges); ok && workloads.Supports(client, "Scan") {
		if err := checkScans(ctx, client, r, c.newKey()); err != nil {
			return err
		}
	}
	if p, ok := client.(workloads.Pipelines); ok && workloads.Supports(client, "Pipeline") {
		if err := checkCommands(ctx, "a pipeline", p.Pipeline, c.newKey()); err != nil {
			return err
		}
	}
	if p, ok := client.(workloads.ConcurrentCalls); ok && workloads.Supports(client, "Concurrently") {
		return checkCommands(ctx, "concurrent calls", p.Concurrently, c.newKey())
	}
	return nil
}

// awaitResult repeats a read until it returns want, for at most staleMax. name describes the read.
func awaitResult[T comparable](name string, want []T, read func() ([]T, error)) error {
	for deadline := time.Now().Add(staleMax); ; time.Sleep(stalePollInterval) {
		got, err := read()
		if err != nil || slices.Equal(got, want) {
			return err
		}
		if time.Now().After(deadline) {
			return wrongResult("%s returned %+v, want %+v", name, got, want)
		}
	}
}

// checkScans tests the bounds, the limit and the direction of scans, on keys that start with prefix.
func checkScans(ctx context.Context, c servers.Client, r workloads.Ranges, prefix string) error {
	var pairs []checker.KV
	for _, name := range []string{"a", "b", "c", "d"} {
		pairs = append(pairs, checker.KV{Key: prefix + "/" + name, Value: name})
		if err := c.Put(ctx, prefix+"/"+name, name); err != nil {
			return err
		}
	}
	for _, s := range []struct {
		start, end string
		limit      int
		reverse    bool
		want       []checker.KV
	}{
		{start: pairs[1].Key, end: pairs[3].Key, limit: len(pairs), want: pairs[1:3]},
		{start: pairs[0].Key, end: "", limit: 2, want: pairs[:2]},
		{start: pairs[0].Key, end: pairs[3].Key, limit: 2, reverse: true, want: []checker.KV{pairs[2], pairs[1]}},
	} {
		name := fmt.Sprintf("a scan from %q to %q with limit=%d and reverse=%t", s.start, s.end, s.limit, s.reverse)
		scan := func() ([]checker.KV, error) { return r.Scan(ctx, s.start, s.end, s.limit, s.reverse) }
		if err := awaitResult(name, s.want, scan); err != nil {
			return err
		}
	}
	return nil
}

// checkCommands appends to two keys that start with prefix in one call of send, and reads them in another.
// name describes the call.
func checkCommands(
	ctx context.Context,
	name string,
	send func(context.Context, []workloads.Command) ([]workloads.CommandResult, error),
	prefix string,
) error {
	read := func(commands ...workloads.Command) (values []workloads.Value, err error) {
		results, err := send(ctx, commands)
		for _, r := range results {
			if r.Err != nil {
				return nil, r.Err
			}
			values = append(values, r.Values...)
		}
		return values, err
	}
	keys := []string{prefix + "/a", prefix + "/b", prefix + "/absent"}
	_, err := read(
		workloads.Command{Keys: keys[:1], Suffix: one.Value},
		workloads.Command{Keys: keys[1:2], Suffix: two.Value})
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return awaitResult("the reads of "+name, []workloads.Value{one, two, absent}, func() ([]workloads.Value, error) {
		return read(workloads.Command{Keys: keys[:1]}, workloads.Command{Keys: keys[1:]})
	})
}

// update is a write that is not idempotent.
type update struct {
	// name describes the write in messages.
	name string
	// send performs the write once.
	send func(ctx context.Context, c servers.Client, key string) error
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
		send: func(ctx context.Context, c servers.Client, key string) error {
			return c.(workloads.Appender).AppendValue(ctx, key, " x")
		},
		want:     " x x",
		accepted: regexp.MustCompile(`^( x){2,}$`),
	},
	"counter": {
		name: "increment",
		send: func(ctx context.Context, c servers.Client, key string) error {
			return c.(workloads.Incrementer).Increment(ctx, key)
		},
		want:     "2",
		accepted: regexp.MustCompile(`^[2-9]$`),
	},
}

// check performs the write twice on a new key. A wrong result is a permanent error.
func (u update) check(ctx context.Context, c servers.Client, key string) error {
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

// checkUpdates tests the client's appends and increments. One that always fails is only a gap
// unless the client declares it, because a server may implement a part of a stock protocol. The same holds
// for the compare-and-swap with which the other objects are updated.
func (c *Check) checkUpdates(ctx context.Context, client servers.Client) error {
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
		_, isDeclared := client.(workloads.Partial)
		if harness.IsPermanent(err) || (err != nil && isDeclared && !errors.Is(err, errors.ErrUnsupported)) {
			return fmt.Errorf("%s: %w", u.name, err)
		}
		if err != nil {
			reason := fmt.Sprintf("every %s fails: %v", u.name, err)
			c.unusable.Store(workload, reason)
			if !errors.Is(err, errors.ErrUnsupported) {
				c.addGap(runs.GapCalls, workload, "the workload "+workload+" is left out, because "+reason)
			}
		}
	}
	return nil
}

// checkLargeValue tests the largest value that the runs will write. A refusal is only a gap,
// but a value that comes back cut short would later look like corruption.
func (c *Check) checkLargeValue(ctx context.Context, client servers.Client) error {
	const advice = "if the server or the client has a limit, declare it with the key value_bytes"
	size := machines.ValueBytesMax(c.params.Adapter)
	key := c.newKey()
	value := strings.Repeat("v", size)
	put := func(ctx context.Context) error { return client.Put(ctx, key, value) }
	if err := wait.WithTimeout(machines.CommandTimeout, put); err != nil {
		reason := fmt.Sprintf("a value of %d bytes cannot be written; "+advice+": %v", size, err)
		c.addGap(runs.GapLargeValues, "" /* workload */, reason)
		return nil
	}
	if _, err := awaitValue(ctx, client, key, workloads.Some(value)); err != nil {
		return fmt.Errorf("a value of %d bytes: %w; "+advice, size, err)
	}
	return nil
}
