package workloads_test

import (
	"context"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/workloads"
	"ordeal/world"
)

// memoryStore is a correct service that also runs the key-value workloads.
type memoryStore struct {
	service
	data mapKV
}

func (s *memoryStore) Client(p world.Proc, i int) workloads.KV {
	return memoryClient{serviceClient{service: &s.service, p: p, id: i}, s.data}
}

// memoryClient is a client of a memoryStore.
type memoryClient struct {
	serviceClient
	data mapKV
}

func (c memoryClient) Get(ctx context.Context, key string) (workloads.Value, error) {
	values, err := c.BatchGet(ctx, []string{key})
	if err != nil {
		return workloads.Value{}, err
	}
	return values[0], nil
}

func (c memoryClient) Put(ctx context.Context, key, value string) error {
	return c.do(func() error { return c.data.Put(ctx, key, value) })
}

func (c memoryClient) Delete(ctx context.Context, key string) error {
	return c.do(func() error { return c.data.Delete(ctx, key) })
}

func (c memoryClient) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (swap workloads.Swap, err error) {
	err = c.do(func() (err error) {
		swap, err = c.data.CompareAndSwap(ctx, key, old, value)
		return err
	})
	return swap, err
}

func (c memoryClient) CompareAndDelete(ctx context.Context, key, old string) (swap workloads.Swap, err error) {
	err = c.do(func() error {
		if current := c.data[key]; current != workloads.Some(old) {
			swap.Seen = &current
			return nil
		}
		swap.Swapped = true
		return c.data.Delete(ctx, key)
	})
	return swap, err
}

// pairsIn returns the sorted contents of a range.
func (c memoryClient) pairsIn(start, end string) (pairs []checker.KV) {
	for _, key := range slices.Sorted(maps.Keys(c.data)) {
		if key >= start && (end == "" || key < end) {
			pairs = append(pairs, checker.KV{Key: key, Value: c.data[key].Value})
		}
	}
	return pairs
}

func (c memoryClient) Scan(_ context.Context, start, end string, limit int, reverse bool) ([]checker.KV, error) {
	var pairs []checker.KV
	err := c.do(func() error {
		pairs = c.pairsIn(start, end)
		return nil
	})
	if reverse {
		slices.Reverse(pairs)
	}
	return pairs[:min(limit, len(pairs))], err
}

func (c memoryClient) DeleteRange(_ context.Context, start, end string) (done string, err error) {
	return "", c.do(func() error {
		for _, pair := range c.pairsIn(start, end) {
			delete(c.data, pair.Key)
		}
		return nil
	})
}

func (c memoryClient) BatchGet(ctx context.Context, keys []string) ([]workloads.Value, error) {
	return c.Transact(ctx, keys, func([]workloads.Value) []checker.KV { return nil })
}

func (c memoryClient) BatchPut(ctx context.Context, pairs []checker.KV) error {
	_, err := c.Transact(ctx, nil, func([]workloads.Value) []checker.KV { return pairs })
	return err
}

func (c memoryClient) Transact(
	_ context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) (values []workloads.Value, err error) {
	err = c.do(func() error {
		for _, key := range keys {
			values = append(values, c.data[key])
		}
		if change == nil {
			return nil
		}
		for _, pair := range change(values) {
			c.data[pair.Key] = workloads.Some(pair.Value)
		}
		return nil
	})
	return values, err
}

// Pipeline performs one command after the other. Its bugs resemble those of a library that repeats or
// redirects a part of a pipeline.
func (c memoryClient) Pipeline(_ context.Context, commands []workloads.Command) ([]workloads.CommandResult, error) {
	order := make([]int, len(commands))
	for i := range order {
		order[i] = i
	}
	if c.triggers("reorders commands") {
		slices.Reverse(order)
	}
	if c.triggers("repeats commands") {
		order = append(order, order...)
	}
	return c.perform(commands, order), nil
}

func (c memoryClient) Concurrently(_ context.Context, commands []workloads.Command) ([]workloads.CommandResult, error) {
	order := c.p.Rand().Perm(len(commands))
	if c.triggers("repeats commands") {
		order = append(order, order...)
	}
	return c.perform(commands, order), nil
}

// perform performs the commands with the given indexes.
func (c memoryClient) perform(commands []workloads.Command, order []int) []workloads.CommandResult {
	results := make([]workloads.CommandResult, len(commands))
	for _, i := range order {
		var values []workloads.Value
		err := c.do(func() error {
			for _, key := range commands[i].Keys {
				if commands[i].Suffix == "" {
					values = append(values, c.data[key])
				} else {
					c.data[key] = workloads.Some(c.data[key].Value + commands[i].Suffix)
				}
			}
			return nil
		})
		results[i] = workloads.CommandResult{Values: values, Err: err}
	}
	return results
}
