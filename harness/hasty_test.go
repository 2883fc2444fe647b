package harness_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/workloads"
	"ordeal/world"
)

// hasty is a client that returns immediately and never yields to other procs.
type hasty struct{ err error }

func (h hasty) Get(context.Context, string) (workloads.Value, error) { return workloads.Value{}, h.err }
func (h hasty) Put(context.Context, string, string) error            { return workloads.NoEffect(h.err) }
func (h hasty) Delete(context.Context, string) error                 { return workloads.NoEffect(h.err) }
func (h hasty) CompareAndSwap(context.Context, string, workloads.Value, string) (workloads.Swap, error) {
	return workloads.Swap{}, workloads.NoEffect(h.err)
}

// TestHastyClientsEnd checks that clients that never block still stop.
func TestHastyClientsEnd(t *testing.T) {
	t.Parallel()
	system := wild{client: func(world.Proc) workloads.KV { return hasty{errors.New("out of order")} }}
	for _, wall := range []bool{false, true} {
		cfg := system.trial(wall, 100*time.Millisecond)
		cfg.Knobs.FinalWithin = 100 * time.Millisecond
		r, err := harness.Run(cfg)
		require.NoError(t, err)
		require.Equal(t, checker.FAIL, r.Verdict)
		require.Contains(t, r.Err().Error(), "cannot be read")
	}
}
