package simtest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/simrpc"
	"ordeal/pd"
)

// TestStreamsBreak checks that broken streams alone cause writes with unknown outcomes, and that
// such a run passes and is deterministic.
func TestStreamsBreak(t *testing.T) {
	t.Parallel()
	for _, workload := range []string{"batch", "txn"} {
		var hashes []string
		for range 2 {
			r := newRun(Config{
				Workload: workload,
				Seed:     1,
				Duration: time.Second,
				Stores:   3,
				Replicas: 3,
				Regions:  2,
				Clients:  4,
			})
			defer r.Close()
			r.tune = func(k *knobs.Knobs) {
				k.RPCClients = 4
				k.RPCFaults = simrpc.Faults{BreakEvery: 40, SlowEvery: 50, SlowMax: 4 * time.Millisecond}
			}
			require.NoError(t, r.Prepare())
			r.Play()
			s, err := r.Finish()
			require.NoError(t, err)
			require.Equal(t, checker.OK, s.Verdict, "%v", s.Reasons)
			hashes = append(hashes, s.TraceHash)
			if workload == "batch" { // transactions retry their commands
				require.True(t, slices.ContainsFunc(r.Handle.History().Ops, func(o checker.Op) bool {
					return o.Outcome == checker.Unknown && strings.Contains(o.Err, "stream broken")
				}))
			}
		}
		require.Equal(t, hashes[0], hashes[1])
	}
}

// TestHabits checks that impatient clients leave unknown outcomes, that a cold range receives no
// calls, and that such a run passes, whichever protocol its clients use.
func TestHabits(t *testing.T) {
	t.Parallel()
	for _, workload := range []string{"batch", "txn"} {
		r := newRun(Config{
			Workload: workload,
			Seed:     1,
			Duration: time.Second,
			Stores:   3,
			Replicas: 3,
			Regions:  4,
			Clients:  4,
			Schedule: "+0.5s transfer-leader region(0) to(0)\n",
		})
		defer r.Close()
		r.tune = func(k *knobs.Knobs) {
			k.Impatience, k.Cold, k.RPCClients, k.Traffic.HotKeys = 4, true, 2, 16
			k.PD.Merging = pd.Merging{} // no region becomes cold unless there are three
		}
		require.NoError(t, r.Prepare())
		r.Play()
		s, err := r.Finish()
		require.NoError(t, err)
		require.Equal(t, checker.OK, s.Verdict, "%v", s.Reasons)
		unknown := 0
		cold := 0
		for _, op := range r.Handle.History().Ops {
			if op.Outcome == checker.Unknown {
				unknown++
			} else if strings.Contains(op.Err, "cold") {
				cold++
			}
		}
		require.True(t, unknown > 0 || workload == "txn") // transactions retry their commands
		require.Positive(t, cold, workload)
	}
}
