package harness

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness/internal/stacks"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// second is that duration after the start of a run.
const second = world.Time(time.Second)

// passingRun returns the results of a run without faults that has lasted a second, and has found nothing.
func passingRun(t *testing.T) *results {
	r := failedRun(t)
	r.verdict.worst = checker.OK
	r.record.cfg.Nemesis = noFaults
	r.env.waitWhile(func() bool { return true }, time.Second)
	return r
}

// opsOf returns n operations of one client.
func opsOf(n int, kind checker.OpKind, outcome checker.Outcome, errText string) []checker.Op {
	return slices.Repeat([]checker.Op{{Client: 1, Kind: kind, Outcome: outcome, Err: errText}}, n)
}

// unconfirmedSends holds enough operations to count as never succeeding, if they had failed.
var unconfirmedSends = slices.Repeat(
	[]checker.Op{{Client: 1, Kind: checker.Send, Outcome: checker.Unknown, ErrKind: checker.Unconfirmed}}, attemptsMin)

// addWorkload adds a workload with a history to a run.
func addWorkload(r *results, name string, ops ...[]checker.Op) {
	h := &checker.History{Ops: slices.Concat(ops...)}
	added := &traffic{Load: workloads.Workload{Name: name}, history: h, counts: h.Count()}
	r.record.traffic = append(r.record.traffic, added)
}

// upgradable is a target that can be upgraded.
type upgradable struct {
	target.Target
	target.Upgrades
}

// stuckUpgrade is a target whose only node has the old version, and is down.
type stuckUpgrade struct{ upgradable }

func (stuckUpgrade) Nodes() []target.Node { return []target.Node{{ID: 1}} }
func (stuckUpgrade) Up(world.NodeID) bool { return false }

func (stuckUpgrade) Versions() []target.NodeVersion {
	return []target.NodeVersion{{Node: target.Node{ID: 1}}}
}

func TestUpgradeThatCannotFinishFails(t *testing.T) {
	t.Parallel()
	p := idlePlayer(t)
	p.env.target = stuckUpgrade{}
	require.ErrorIs(t, p.finishUpgrade(), ErrViolated)
	require.Equal(t, known.KindUnfinishedUpgrade, p.verdict.recorded[0].Check)
}

func TestSlowdownDoesNotMakeUpForOtherFaults(t *testing.T) {
	t.Parallel()
	const slowdown = "+0s for 1s slow syncs all by 0.01s\n"
	for text, lacksFaults := range map[string]bool{slowdown: false, slowdown + "+0s for 1s kill leader(0)": true} {
		schedule, err := nemesis.ParseSchedule(text)
		require.NoError(t, err)
		rec := passingRun(t).record
		rec.plan.Schedule, rec.plan.whole.Schedule = schedule, schedule
		rec.actions.actions = []world.FaultRecord{{Entry: 0, TookEffect: true}}
		require.Equal(t, lacksFaults, rec.lacksFaults(), text)
	}
}

func TestConclusionOfARun(t *testing.T) {
	t.Parallel()
	reads := opsOf(30, checker.Get, checker.Ok, "")
	timeouts := func(n int) []checker.Op { return opsOf(n, checker.Put, checker.Unknown, "timeout") }
	inRealTime := func(r *results) { r.record.cfg.Wall = true }
	withScript := func(r *results) { r.record.cfg.Script = new(workloads.Script) }
	withFaults := func(r *results) { r.record.cfg.Nemesis = "kill" }
	withUpgrade := func(r *results) { r.env.target = upgradable{} }
	failed := func(r *results) { r.verdict.worst = checker.FAIL }
	panicked := func(r *results) { r.verdict.panicked = true }
	type changes = []func(*results)
	for name, c := range map[string]struct {
		ops          [][]checker.Op
		changes      changes
		stoppedEarly bool
		// reasons has the start of each reason.
		reasons []string
		warning string
	}{
		"good":          {ops: [][]checker.Op{reads}},
		"no operations": {reasons: []string{known.KindNoOperations}},
		"only timeouts": {
			ops: [][]checker.Op{timeouts(attemptsMin)}, changes: changes{inRealTime},
			reasons: []string{known.KindNoOperations}, warning: availability.MostFailed,
		},
		"no writes":     {ops: [][]checker.Op{reads, timeouts(20)}, reasons: []string{known.KindFewOperations}},
		"some timeouts": {ops: [][]checker.Op{reads, timeouts(attemptsMin)}},
		"timeouts, no faults": {
			ops: [][]checker.Op{reads, timeouts(attemptsMin)}, changes: changes{inRealTime},
			reasons: []string{known.KindInvalidSetup},
		},
		"reads, no faults": {ops: [][]checker.Op{reads}, changes: changes{inRealTime}},
		"no faults":        {ops: [][]checker.Op{reads}, changes: changes{withFaults}, warning: runs.WeakRun + known.KindNoFaults},
		"no upgrade":       {ops: [][]checker.Op{reads}, changes: changes{withUpgrade}, warning: runs.WeakRun + known.KindNoUpgrade},
		"script": {
			ops: [][]checker.Op{timeouts(20)}, changes: changes{withScript}, warning: availability.MostFailed,
		},
		"script without fault": {changes: changes{withScript, withFaults}, warning: runs.WeakRun + known.KindNoFaults},
		"failed script":        {changes: changes{withScript, withFaults, failed}},
		"failed":               {changes: changes{failed}, reasons: []string{known.KindNoOperations}},
		"panicked":             {changes: changes{panicked}},
		"cut":                  {stoppedEarly: true},
		"stopped":              {changes: changes{failed}, stoppedEarly: true, reasons: []string{"the run was stopped at"}},
		"no updates": {
			ops:     [][]checker.Op{reads, {{Kind: checker.Put, Outcome: checker.Failed, ErrKind: checker.NoUpdates}}},
			reasons: []string{known.KindInvalidSetup + ": workload main: "},
		},
		"sent without confirmation": {
			ops:     [][]checker.Op{reads, unconfirmedSends},
			changes: changes{inRealTime},
		},
	} {
		r := passingRun(t)
		addWorkload(r, "main", c.ops...)
		for _, change := range c.changes {
			change(r)
		}
		r.verdict.checkStrength(r.record, c.stoppedEarly)
		(&judge{env: r.env, record: r.record, verdict: r.verdict}).conclude(!c.stoppedEarly)
		require.Len(t, r.verdict.reasons, len(c.reasons), name)
		for i, want := range c.reasons {
			require.True(t, strings.HasPrefix(r.verdict.reasons[i], want), "%s: %v", name, r.verdict.reasons)
			require.NotEqual(t, checker.OK, r.verdict.worst, name)
		}
		warning, _, _ := strings.Cut(strings.Join(r.verdict.warnings, "\n"), ":")
		require.Equal(t, c.warning, warning, name)
	}
}

func TestWorkloadWithoutASuccessIsNamed(t *testing.T) {
	t.Parallel()
	r := passingRun(t)
	addWorkload(r, "main", opsOf(30, checker.Get, checker.Ok, ""))
	addWorkload(r, "other", opsOf(3, checker.Get, checker.Failed, "busy"))
	r.verdict.checkStrength(r.record, false /* stoppedEarly */)
	require.Equal(t, checker.INCONCLUSIVE, r.verdict.worst)
	require.Equal(t, []string{"no client operation succeeded: workload other"}, r.verdict.reasons)
}

func TestViolationsAndReasons(t *testing.T) {
	t.Parallel()
	found := []checker.Violation{{Check: "found"}}
	for _, find := range []func(*verdict){
		func(vd *verdict) { vd.histories.result.Violations = found },
		func(vd *verdict) { vd.monitor = fixedMonitor(found) },
	} {
		vd := passingRun(t).verdict
		require.False(t, vd.violated())
		find(vd)
		require.True(t, vd.violated())
	}

	vd := passingRun(t).verdict
	vd.merge(checker.Result{Verdict: checker.INCONCLUSIVE, Reasons: []string{"too long"}})
	vd.add(&checker.Violation{Message: "now"})
	vd.add(&checker.Violation{Message: "earlier", At: 1})
	require.Equal(t, []string{"too long", "now", "earlier"}, vd.reasons)
	require.Equal(t, []checker.Violation{{Message: "now", At: second}, {Message: "earlier", At: 1}}, vd.recorded)
}

func TestWhosePanicItIs(t *testing.T) {
	t.Parallel()
	stackIn := func(function string) string {
		return "panic({0x1, 0x2})\n\t/go/panic.go:860 +0x13a\n" + stacks.ModulePrefix + function + "(0x1)\n\t/src/a.go:1 +0x1\n"
	}
	ours := stackIn("harness.(*injector).injectFaults")
	theirs := stackIn("system/store.(*Store).Step")

	vd := passingRun(t).verdict
	vd.recordPanic("boom", ours)
	require.Equal(t, checker.INCONCLUSIVE, vd.worst)
	require.Equal(t, known.KindInternal, vd.kind)
	require.True(t, vd.panicked)

	r := passingRun(t)
	require.Panics(t, func() { r.env.sim.Execute(1, func() { panic("boom") }) })
	r.verdict.recordPanic(sim.ProcPanic{Proc: "c1", Value: "boom", Stack: theirs}, ours)
	require.Equal(t, checker.FAIL, r.verdict.worst)
	require.Equal(t, theirs, r.verdict.recorded[0].Stack)
	require.Equal(t, "panic: c1: boom\n"+theirs+"\n"+r.env.sim.DumpState()+"\n", r.verdict.notes)
	require.Equal(t, "panic in system/store/a.go:Step", r.summary().MainFailure().Check)
}

func TestOnlyADecidedHistoryCounts(t *testing.T) {
	t.Parallel()
	for result, want := range map[checker.Verdict]checker.DueCheck{
		checker.OK:           {Name: historyCheck, State: checker.Passed},
		checker.FAIL:         {Name: historyCheck, State: checker.Violated},
		checker.INCONCLUSIVE: {Name: historyCheck, State: checker.Unfinished, Reason: "why"},
	} {
		vd := passingRun(t).verdict
		vd.endHistoryCheck(checker.Result{Verdict: result, Reasons: []string{"why"}})
		require.Equal(t, []checker.DueCheck{want}, vd.due)
	}
}

func TestReasonsOfUnfinishedChecks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before checker.Verdict
		kind   string
		// check has timed out, unless it is "". Another check has not begun.
		check string
		want  []string
	}{
		{before: checker.OK, want: []string{known.KindUnchecked + ": last: " + runs.NotReached}},
		{before: checker.OK, check: historyCheck, want: []string{known.KindUnchecked + ": history: timeout"}},
		{before: checker.INCONCLUSIVE, check: historyCheck},
		{before: checker.INCONCLUSIVE, check: "views", want: []string{known.KindUnchecked + ": views: timeout"}},
		{before: checker.INCONCLUSIVE, kind: known.KindInternal, check: "views"},
		{before: checker.FAIL, check: "views"},
	} {
		vd := passingRun(t).verdict
		vd.worst = c.before
		vd.kind = c.kind
		if c.check != "" {
			vd.endCheck(c.check, errors.New("timeout"))
		}
		vd.expect("last")
		vd.requireChecks()
		require.Equal(t, c.want, vd.reasons, c)
		require.Equal(t, checker.Worst(c.before, checker.INCONCLUSIVE), vd.worst)
		require.Len(t, (&runs.Summary{Due: vd.due}).DescribeChecks(), len(vd.due))
	}
}

// idlePlayer returns the player of a passingRun.
func idlePlayer(t *testing.T) *player {
	r := passingRun(t)
	return newPlayer(r.cfg, Parameters{}, r.env, r.record, r.verdict)
}

func TestResultsThatFailARun(t *testing.T) {
	t.Parallel()
	timeout := errors.New("timeout")
	for _, c := range []struct {
		result            error
		failed, crashLoop bool
		// want is the check of the new violation, or "" for none.
		want string
	}{
		{result: timeout},
		{result: ErrVanished, want: known.KindVanished},
		{result: ErrVanished, failed: true, want: known.KindVanished},
		{result: ErrCatchingUp, want: known.KindNotServing},
		{result: ErrNotStarted, want: known.KindFailedStart},
		{result: ErrCatchingUp, failed: true},
		{result: timeout, crashLoop: true, want: known.KindFailedStart},
		{result: nil, crashLoop: true},
		{result: Inapplicable("no views"), crashLoop: true},
	} {
		p := idlePlayer(t)
		if c.failed {
			p.verdict.worst = checker.FAIL
		}
		if c.crashLoop {
			p.supervisor.crashLoopDuration = time.Second
		}
		err := p.recordViolation(c.result)
		if c.want == "" {
			require.Equal(t, c.result, err, c)
			require.Empty(t, p.verdict.recorded, c)
			continue
		}
		require.Equal(t, ErrViolated, err, c)
		require.Equal(t, c.want, p.verdict.recorded[0].Check)
	}
}

// stagesOf returns the names of the stages that have begun.
func stagesOf(p *player) (names []string) {
	for _, stage := range p.record.stages.begun {
		names = append(names, stage.Name)
	}
	return names
}

func TestChecksThatFollowAViolation(t *testing.T) {
	t.Parallel()
	p := idlePlayer(t)
	p.verdict.worst = checker.FAIL
	pass := func() error { return nil }
	p.perform(Phase{Check{Name: "healed", Run: pass}})
	p.performUntilViolated(Phase{Check{Name: "quiet", Run: pass}, Check{Name: "diagnostic", Diagnostic: true, Run: pass}})
	require.Equal(t, []string{"healed", "diagnostic"}, stagesOf(p))

	p.ended = true
	p.extension.Stopped = []Check{{Name: "stopped", Run: pass}}
	p.checkStopped()
	require.Contains(t, p.verdict.due, checker.DueCheck{Name: "stopped", State: checker.Passed})
}

func TestCheckThatReportsAViolationHasNotPassed(t *testing.T) {
	t.Parallel()
	for muted, want := range map[bool]checker.CheckState{false: checker.Violated, true: checker.NotExercised} {
		p := idlePlayer(t)
		p.verdict.muted = muted
		p.verdict.due = nil
		p.runCheck("reports", func() error {
			p.verdict.violate(NodesServe, "no leader")
			return nil
		})
		p.runCheck("control", func() error { return nil })
		require.Equal(t, want, p.verdict.due[0].State)
		require.Equal(t, checker.Passed, p.verdict.due[1].State)
	}
}

func TestMisplacedSteps(t *testing.T) {
	t.Parallel()
	during, then := StepKind{Name: "a", Concurrent: true}, StepKind{Name: "b"}
	for _, e := range []Extension{
		{Quiet: Phase{Steps{during}}},
		{Load: Phase{Steps{during, then}}},
		{Load: Phase{Steps{then}, Steps{during}}},
		{Load: Phase{Steps{then}}, Quiet: Phase{Steps{then}}},
	} {
		_, err := e.kinds()
		require.ErrorContains(t, err, "invalid extension")
	}
}

// stepOf returns a step with a constant result.
func stepOf(name string, concurrent bool, result error) *StepRun {
	kind := StepKind{Name: name, Run: func(*StepRun) error { return result }}
	return &StepRun{Step: nemesis.Step{Name: name, Concurrent: concurrent}, label: name, kind: kind}
}

func TestStartOfSteps(t *testing.T) {
	t.Parallel()
	p := idlePlayer(t)
	p.cfg.Unhealed = true
	p.record.steps = []*StepRun{
		stepOf("starts", true /* concurrent */, nil),
		stepOf("does not start", true /* concurrent */, errors.New("busy")),
		stepOf("needs healing", false /* concurrent */, nil),
	}
	p.perform(Phase{Steps{{Name: "starts"}, {Name: "does not start"}}})
	p.expect(nil)
	want := []checker.DueCheck{
		{Name: "does not start", State: checker.Unfinished, Reason: "busy"},
		{Name: "needs healing", State: checker.NotExercised, Reason: "the run ends without healing"},
	}
	require.Equal(t, want, p.verdict.due)

	p.checkSetup(stepOf("check", false /* concurrent */, errors.New("wrong result")))
	require.Equal(t, []string{"check"}, stagesOf(p))
	require.Equal(t, known.KindInvalidSetup, p.verdict.kind)
}
