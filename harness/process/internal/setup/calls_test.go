package setup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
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
	if c.gets++; c.flaw == "stale" && c.gets == 3 {
		return absent, nil
	} else if c.flaw == "empty is absent" && c.data[key] == empty {
		return absent, nil
	}
	return c.data[key], nil
}

func (c *mapClient) Put(_ context.Context, key, value string) error {
	if c.flaw == "trims" {
		value = strings.TrimSpace(value)
	} else if c.flaw == "decodes plus signs" {
		value = strings.ReplaceAll(value, "+", " ")
	} else if c.flaw == "short values" && len(value) > 100 {
		return harness.Permanent(errors.New("too long"))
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

func (c *mapClient) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	if c.flaw == "no swap" {
		return workloads.Swap{}, workloads.NoEffect(errors.ErrUnsupported)
	} else if c.data[key] != old && c.flaw != "always swaps" {
		return workloads.Swap{}, nil
	}
	return workloads.Swap{Swapped: true}, c.Put(ctx, key, value)
}

// TestCheckCalls checks which flaws of a client are permanent errors, and which are only warnings.
func TestCheckCalls(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ flaw, err, warning string }{
		{flaw: ""},
		{flaw: "trims", err: "wrong result: get"},
		{flaw: "decodes plus signs", err: "wrong result: get"},
		{flaw: "short values", err: "(5000 bytes): too long"},
		{flaw: "always swaps", err: "returned swapped=true"},
		{flaw: "stale", warning: "a read returned a stale value"},
		{flaw: "empty is absent", warning: "an empty value was read as no value"},
		{flaw: "no swap", warning: "compare-and-swap is not tested"},
		{flaw: "no delete", warning: "deletes are not tested"},
	} {
		t.Run(c.flaw, func(t *testing.T) {
			t.Parallel()
			warnings := ""
			var err error
			synctest.Test(t, func(t *testing.T) { // the check waits for stale reads to catch up
				err = checkCalls(t.Context(), &mapClient{data: map[string]workloads.Value{}, flaw: c.flaw}, "key/1", 1<<20,
					func(format string, args ...any) { warnings += fmt.Sprintf(format, args...) })
			})
			if c.err != "" {
				require.ErrorContains(t, err, c.err)
				require.True(t, harness.IsPermanent(err))
				return
			}
			require.NoError(t, err)
			require.Contains(t, warnings, c.warning)
			require.Equal(t, c.warning == "", warnings == "", warnings)
		})
	}
}

func TestCheckCallsRespectsTheLimitOfValues(t *testing.T) {
	t.Parallel()
	client := &mapClient{data: map[string]workloads.Value{}, flaw: "short values"}
	require.NoError(t, checkCalls(t.Context(), client, "key/1", 100, t.Errorf))
}
