package harness_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// changing is a toy that reports changes. Its only kind of step runs under load.
type changing struct {
	toy
	// step performs the step.
	step   func(s *changing, p world.Proc, in *nemesis.Injector)
	notify func(target.Change)
	handle *harness.Handle
}

func (s *changing) WatchChanges(notify func(target.Change)) (cancel func()) {
	s.notify = notify
	return func() {}
}

func (*changing) KeysOf(target.Region) target.Change { return target.Change{} }

func (s *changing) Extend(h *harness.Handle) harness.Extension {
	s.handle = h
	run := func(step *harness.StepRun) error {
		return step.Perform(func(p world.Proc) string {
			s.step(s, p, step.Injector())
			return ""
		})
	}
	kind := harness.StepKind{Name: "change", Run: run}
	return harness.Extension{Load: harness.Phase{harness.Steps{kind}}}
}

// runChanging performs a short run with the given plan, whose steps call step.
func runChanging(t *testing.T, plan string, step func(*changing, world.Proc, *nemesis.Injector)) *runs.Summary {
	s, err := harness.Run(harness.Config{System: &changing{step: step}, Schedule: plan, Duration: time.Second / 2})
	require.NoError(t, err)
	return s
}

func TestOnlyChangesBetweenOperationsAreObserved(t *testing.T) {
	t.Parallel()
	s := runChanging(t, "then change", func(s *changing, p world.Proc, _ *nemesis.Injector) {
		// No ordinary key lies in such a range, so only a change brings clients there.
		emptyRange := func(start string) world.KeyRange { return world.KeyRange{Start: start, End: start + "z"} }
		for _, c := range []target.Change{
			{Kind: world.LeaderTransfer, Done: true},
			{Kind: world.Election, Done: true},
			{Kind: world.RegionSplit, Keys: emptyRange("k10a")},
			{Kind: world.RegionSplit, Keys: emptyRange("k10a"), Done: true},
			{Kind: world.RegionSplit, Keys: emptyRange("k20a"), Done: true}, // unannounced
			{Kind: world.RegionMerge, Keys: emptyRange("x")},
			{Kind: world.RegionMerge, Keys: emptyRange("x"), Done: true}, // not of the workload's keys
		} {
			s.notify(c)
			p.Sleep(100 * time.Millisecond)
		}
	})
	require.NoError(t, s.Err())
	observed := map[world.ChangeKind]int{world.LeaderTransfer: 1, world.RegionSplit: 1, world.RegionMerge: 0}
	require.Equal(t, observed, s.Changes)
	require.Equal(t, map[world.ChangeKind]int{world.RegionSplit: 1, world.RegionMerge: 1}, s.Unobserved)
}

func TestChosenFaultsAreRecordedAndHealed(t *testing.T) {
	t.Parallel()
	const plan = "then change nemesis(none)\nthen change"
	isolation, err := nemesis.ParseSchedule("+0s for 1s partition isolate(store(2))")
	require.NoError(t, err)
	s := runChanging(t, plan, func(_ *changing, p world.Proc, in *nemesis.Injector) {
		in.Inject(p, 4, isolation[0].Fault)
		in.Note(5, phrase.Format("waits"))
		p.Sleep(100 * time.Millisecond)
	})
	require.NoError(t, s.Err())
	require.Len(t, s.Faults, 3)
	f := xslices.Find(s.Faults, world.FaultRecord.IsFault)
	require.Equal(t, []int{2, fault.NoEntry, 4}, []int{f.Step, f.Entry, f.Action})
	require.InDelta(t, 0.1, f.HealS-f.AtS, 1e-6)
	require.Equal(t, []int{2, 5}, []int{s.Faults[2].Step, s.Faults[2].Action})
	require.Contains(t, s.String(), "1 of 1 faults took effect")
}

func TestViolationThatEndsAStepUnderLoadBelongsToIt(t *testing.T) {
	t.Parallel()
	s := runChanging(t, "then change\nthen change", func(s *changing, p world.Proc, _ *nemesis.Injector) {
		p.Sleep(time.Millisecond)
		s.handle.Violate(checker.Property{Title: "loss"}.Violation("n1 is empty"))
	})
	require.Equal(t, checker.FAIL, s.Verdict)
	require.Equal(t, 1, s.FailedIn.Step)
}

// slowlyElecting is a changing toy whose calm clients pause for much longer than a run lasts.
type slowlyElecting struct{ *changing }

func (slowlyElecting) Configure(p *harness.Parameters) {
	p.FaultOptions = &fault.Options{Election: time.Hour}
}

func TestClientsAreCalmDuringSteps(t *testing.T) {
	t.Parallel()
	var began, ended world.Time
	system := slowlyElecting{&changing{step: func(_ *changing, p world.Proc, _ *nemesis.Injector) {
		p.Sleep(time.Second)
		began = p.Now()
		p.Sleep(time.Second)
		ended = p.Now()
	}}}
	s, err := harness.Run(harness.Config{System: system, Schedule: "then change", Duration: time.Second / 2})
	require.NoError(t, err)
	require.NoError(t, s.Err())
	for _, op := range system.handle.History().Ops {
		require.False(t, began <= op.Invoke && op.Invoke < ended, "%v", op)
	}
}
