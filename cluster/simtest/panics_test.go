package simtest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/kv/event"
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
		"in a proc": func(r *testRun) {
			r.World.Go(cluster.NemesisNode, "bug", func(world.Proc) { down.Counters() })
		},
		"in an event handler": func(r *testRun) {
			event.On(&r.Observer.Stores.WriteReplied, func(event.WriteReplied) { panic("boom") })
		},
	} {
		r := shortRun(t, 3)
		plant(r)
		r.Play()
		s, err := r.Finish()
		require.NoError(t, err, name)
		require.Equal(t, cli.ExitInconclusive, cli.ExitCode(s.Verdict), name)
		require.Contains(t, strings.Join(s.Reasons, "\n"), runs.ErrInternal.Error(), name)
		require.Empty(t, r.Failures(), name)
	}
}

// taskStarter is an actor that starts one task in each step.
type taskStarter func()

func (run taskStarter) Step(_ world.Time, _ []world.Event, out *world.Effects) {
	out.Tasks = append(out.Tasks, world.Task{Run: run})
}

// TestPanicInCodeOfNode checks that a node is blamed for a panic in its code, whoever has called
// that. TestHarnessPanicIsNotBlamedOnStore is the control: it has the same panic outside of any
// node.
func TestPanicInCodeOfNode(t *testing.T) {
	const id = 77
	var down *pd.Member
	bug := func() { down.Counters() }
	for name, plant := range map[string]func(r *testRun){
		"called by a check": func(r *testRun) { r.onProgress = func() { r.World.Execute(id, bug) } },
		"in a task": func(r *testRun) {
			boot := func([]world.Env) ([]world.Actor, error) { return []world.Actor{taskStarter(bug)}, nil }
			require.NoError(t, r.World.AddNode(world.Node{ID: id, Actors: 1, Boot: boot}))
		},
	} {
		r := shortRun(t, 3)
		plant(r)
		r.Play()
		s, err := r.Finish()
		require.NoError(t, err, name)
		require.Equal(t, checker.FAIL, s.Verdict, name)
		require.Contains(t, s.Kind, "panic in pd/", name)
	}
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
