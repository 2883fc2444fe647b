package harness_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/testutil"
	"ordeal/workloads"
	"ordeal/world"
)

// nonblockingClient is a client that returns immediately and never yields to other procs.
type nonblockingClient struct{ err error }

func (c nonblockingClient) Get(context.Context, string) (workloads.Value, error) {
	return workloads.Value{}, c.err
}
func (c nonblockingClient) Put(context.Context, string, string) error {
	return workloads.NoEffect(c.err)
}
func (c nonblockingClient) Delete(context.Context, string) error { return workloads.NoEffect(c.err) }
func (c nonblockingClient) CompareAndSwap(context.Context, string, workloads.Value, string) (workloads.Swap, error) {
	return workloads.Swap{}, workloads.NoEffect(c.err)
}

// TestNonblockingClientsStop checks that clients that never block still stop.
func TestNonblockingClientsStop(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	system := configurableSystem{client: func(world.Proc) workloads.KV {
		return nonblockingClient{errors.New("out of order")}
	}}
	for _, wall := range []bool{false, true} {
		cfg := system.config(wall, 100*time.Millisecond)
		cfg.Knobs.FinalWithin = 100 * time.Millisecond
		r, err := harness.Run(cfg)
		require.NoError(t, err)
		require.Equal(t, checker.INCONCLUSIVE, r.Verdict, "nothing shows that the requests are valid")
		require.Contains(t, strings.Join(r.Reasons, "\n"), "cannot be read")
		require.Regexp(t, `only 0 of .* "out of order"`, r.Reasons)
	}
}
