package process

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/workloads"
)

// mapClient is a correct client, except for the given flaw.
type mapClient struct {
	data map[string]workloads.Value
	flaw string
	gets int
}

func (c *mapClient) Close() {}

func (c *mapClient) Get(_ context.Context, key string) (workloads.Value, error) {
	if c.gets++; c.flaw == "stale" && c.gets == 2 {
		return absent, nil
	}
	return c.data[key], nil
}

func (c *mapClient) Put(_ context.Context, key, value string) error {
	if c.flaw == "trims" {
		value = strings.TrimSpace(value)
	}
	c.data[key] = workloads.Some(value)
	return nil
}

func (c *mapClient) Delete(_ context.Context, key string) error {
	if c.flaw == "no delete" {
		return workloads.NoEffect(errors.ErrUnsupported)
	}
	delete(c.data, key)
	return nil
}

func (c *mapClient) CompareAndSwap(ctx context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
	if c.flaw == "no swap" {
		return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
	} else if c.data[key] != old && c.flaw != "always swaps" {
		return workloads.Swap{}, nil
	}
	return workloads.Swap{Swapped: true}, c.Put(ctx, key, value)
}

func TestCheckClient(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		flaw   string
		strict bool
		want   error
	}{
		{"", true, nil},
		{"trims", true, ErrWrongResult},
		{"always swaps", false, ErrWrongResult},
		{"stale", true, ErrWrongResult},
		{"stale", false, nil},
		{"no swap", true, workloads.ErrNoEffect},
		{"no swap", false, nil},
		{"no delete", true, errors.ErrUnsupported},
		{"no delete", false, nil},
	} {
		client := &mapClient{data: map[string]workloads.Value{}, flaw: c.flaw}
		require.ErrorIs(t, CheckClient(t.Context(), client, "key/1", c.strict), c.want, "%+v", c)
	}
}
