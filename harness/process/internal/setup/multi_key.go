package setup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/process"
	"ordeal/workloads"
)

// checkMultiKeyCalls tests the scans, pipelines and concurrent calls of a client program. Those of the
// stock clients have tests of their own.
func (c *Check) checkMultiKeyCalls(ctx context.Context, client process.Client) error {
	if !process.TraitsOf(c.params.Adapter).ClientProgram {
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
func checkScans(ctx context.Context, c process.Client, r workloads.Ranges, prefix string) error {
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
