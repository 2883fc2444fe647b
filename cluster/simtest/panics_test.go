package simtest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/harness/driver/cli"
	"ordeal/internal/event"
	"ordeal/pd"
	"ordeal/world"
)

// TestHarnessPanicIsNotBlamedOnStore checks that the store is not blamed for a bug in the harness,
// even if the panic occurs in a function of PD or during a turn of a store.
func TestHarnessPanicIsNotBlamedOnStore(t *testing.T) {
	var down *pd.Member
	for name, plant := range map[string]func(r *testRun){
		"in a phase":     func(r *testRun) { r.onProgress = func() { panic("boom") } },
		"in an accessor": func(r *testRun) { r.onProgress = func() { down.Counters() } },
		"in a proc":      func(r *testRun) { r.World.Go(cluster.NemesisNode, "bug", func(world.Proc) { down.Counters() }) },
		"in an event handler": func(r *testRun) {
			r.Observer.Stores.WriteReplied.On(func(event.WriteReplied) { panic("boom") })
		},
	} {
		r := shortRun(t, 3)
		plant(r)
		r.Play()
		s, err := r.Finish()
		require.NoError(t, err, name)
		require.Equal(t, cli.ExitInconclusive, cli.ExitCode(s.Verdict), name)
		require.Contains(t, strings.Join(s.Reasons, "\n"), harness.ErrInternal.Error(), name)
		require.Empty(t, r.Failures(), name)
	}
}

// TestPanicInStepWithoutSimulator checks that PD is blamed for a panic in a step, even if a check
// has called the step directly.
func TestPanicInStepWithoutSimulator(t *testing.T) {
	r := shortRun(t, 3)
	r.onProgress = func() { new(pd.Member).Step(0, nil, &world.Effects{}) }
	r.Play()
	_, err := r.Finish()
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, r.Verdict())
}

func TestOnlyPDMemberDoesNotRestart(t *testing.T) {
	r := newRun(Config{
		Workload: "register",
		Seed:     1,
		Duration: time.Second,
		Stores:   3,
		Replicas: 3,
		Regions:  1,
		Clients:  1,
	})
	r.tune = func(k *knobs.Knobs) { k.PDs = 1 }
	r.playStep(t, func() {
		require.NoError(t, r.Cluster.InjectDiskFault(r.Cluster.PDs()[0], world.DiskFault{Unreadable: true}))
		require.NotPanics(t, r.PD.RotatePDLeader)
	})
	require.Equal(t, checker.FAIL, r.Verdict())
	require.Contains(t, strings.Join(r.Summary().Reasons, "\n"), "restart pd1")
}
