package known

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// second is that duration after the start of a run.
const second = world.Time(time.Second)

// explainingSystem has one excuse for all failures, and knows the version to which it was upgraded.
type explainingSystem struct {
	excuse     *Excuse
	upgradedTo string
}

func (s explainingSystem) Documented(Circumstances) *Excuse  { return s.excuse }
func (s explainingSystem) AddCircumstances(c *Circumstances) { c.UpgradedTo = s.upgradedTo }

func TestCircumstancesOfAViolation(t *testing.T) {
	t.Parallel()
	tr := Triage{Workload: "register", End: second}
	o := tr.circumstances(checker.Violation{Headline: "n7 differs", Message: "n7 has less"})
	require.Equal(t, []string{"n7 differs", "n7 has less", "register"}, []string{o.Headline, o.Message, o.Workload})

	ops := []checker.Op{
		{ID: 1, Invoke: 10, Return: 20},
		{ID: 2, Invoke: 30, Return: checker.Never},
		{ID: 3, Invoke: 5, Return: 60},
	}
	for _, c := range []struct {
		checker.Violation
		since, seen world.Time
	}{
		{seen: second},
		{Violation: checker.Violation{Ops: ops[:1]}, seen: 20},
		{Violation: checker.Violation{Ops: ops, Wrong: 1}, since: 5, seen: 20},
		{Violation: checker.Violation{Ops: ops, Wrong: 2}, since: 5, seen: 60},
	} {
		o := tr.circumstances(c.Violation)
		require.Equal(t, []world.Time{c.since, c.seen}, []world.Time{o.Since, o.Seen}, c)
	}
}

// compactingSystem involves node 1 in each failure. All of its nodes always log one line.
type compactingSystem struct{}

func (compactingSystem) AddCircumstances(c *Circumstances) {
	c.Involved = []world.NodeID{1}
	c.Log = func(world.NodeID, world.Time, world.Time) []string { return []string{"compacting"} }
}

func TestEarlierPowerLossCountsOnlyAfterDivergence(t *testing.T) {
	t.Parallel()
	stale := checker.Violation{Check: anomaly.StaleRead, Ops: []checker.Op{
		{ID: 1, Invoke: 5 * second, Return: 6 * second},
		{ID: 2, Invoke: 7 * second, Return: 8 * second},
	}}
	for _, c := range []struct {
		node  world.NodeID
		at    world.Time
		found string
		isNew bool
	}{
		{node: 1, at: second, found: KindDiverged},
		{node: 1, at: second, found: KindLagging, isNew: true},
		{node: 2, at: second, found: KindDiverged, isNew: true},
		{node: 1, at: 9 * second, found: KindDiverged, isNew: true},
	} {
		tr := Triage{
			System: compactingSystem{},
			Rules:  []Rule{{Check: List{anomaly.StaleRead}, LogBeforePowerLoss: "compacting"}},
			Faults: []world.FaultRecord{{Lost: world.UnsyncedWrites, Nodes: []world.NodeID{c.node}, Origin: c.at}},
			Direct: []checker.Violation{{Check: c.found}},
		}
		require.Equal(t, c.isNew, tr.IsNew(stale), c)
	}
}

func TestEachExcuseIsGivenOnce(t *testing.T) {
	t.Parallel()
	var tr Triage
	excuse := &Excuse{
		Name:     "lazy sync",
		Note:     "see the manual",
		Evidence: "n1 lost power",
		Flag:     "-sync",
		Without:  []string{"kill"},
	}
	tr.System = explainingSystem{excuse: excuse}
	tr.Sort([]checker.Violation{{Check: "loss"}, {Check: "loss"}, {Check: "gap"}})
	text := "): see the manual; n1 lost power; to prevent it, run with -sync and without kill"
	documented, _ := tr.Failures().DescribeExcuses()
	require.Equal(t, []string{"documented (loss" + text, "documented (gap" + text}, documented)
	names := xslices.Map(tr.Failures(), func(f Failure) string { return f.Name + ": " + f.Symptom })
	require.Equal(t, []string{"lazy sync: loss", "lazy sync: gap"}, names)
}

func TestViolationsAreGrouped(t *testing.T) {
	t.Parallel()
	tr := Triage{Rules: []Rule{{Message: "one"}, {Message: "two"}, {Message: "one", Versions: List{"v9.9"}}}}
	tr.System = explainingSystem{upgradedTo: "v2.0.1"}
	violations := []checker.Violation{
		{Check: "loss", Message: "one", At: 3 * second},
		{Check: "loss", Message: "two", At: 2 * second},
		{Check: "loss", Message: "other", At: 4 * second},
		{Check: "loss", Message: "other", At: 5 * second},
	}
	tr.Sort(violations)
	found := tr.Failures()
	require.Len(t, found, 2)
	suggested := Rule{Name: "loss", Versions: List{"v2.0.1"}, Check: List{"loss"}, Message: "other"}
	require.Equal(t, []Rule{suggested}, found[0].Suggested)
	require.Equal(t, 2.0, found[1].AtS)
	require.Len(t, found[1].Rules, 2)
	require.Nil(t, tr.classify(violations[0]).Resembles)
}

func TestFirstNamedRuleNamesAFailure(t *testing.T) {
	t.Parallel()
	rules := []Rule{{Pattern: "loss"}, {Name: "bug 1", Pattern: "loss"}, {Name: "bug 2", Pattern: "loss"}}
	f := Classify(Circumstances{Name: "loss"}, rules)
	require.Equal(t, "bug 1", f.Name)
}

func TestUndiagnosedKeysCountOnlyAlone(t *testing.T) {
	t.Parallel()
	undiagnosed := checker.Violation{Check: "not linearizable", Workload: "register"}
	diagnosed := checker.Violation{Check: "loss", Workload: "register", Ops: []checker.Op{{ID: 1}}}
	for want, violations := range map[string][]checker.Violation{
		"not linearizable": {undiagnosed},
		"loss":             {diagnosed, undiagnosed},
	} {
		var tr Triage
		tr.Sort(violations)
		require.Equal(t, []string{want}, xslices.Map(tr.Failures(), func(f Failure) string { return f.Name }))
	}
}

func TestOnlyDistinctViolationsAreRevealed(t *testing.T) {
	t.Parallel()
	tr := Triage{Rules: []Rule{{Message: "one"}, {Message: "two"}}}
	var all []checker.Violation
	for _, message := range []string{"one", "one again", "two", "two again", "other"} {
		all = append(all, checker.Violation{Check: "loss", Message: message})
	}
	all = append(all, checker.Violation{Check: "gap", Message: "other"})
	require.Equal(t, []checker.Violation{all[0], all[2], all[4], all[5]}, tr.AppendDistinct(all[:1:1], all[1:]))
}

// failureOf returns a failure of a run.
func failureOf(status Status, name, symptom string, atS float64) Failure {
	return Failure{Name: name, Status: status, Symptom: symptom, AtS: atS}
}

func TestDescriptionsOfKnownFailures(t *testing.T) {
	t.Parallel()
	linked := failureOf(StatusKnown, "gap", "gap", 3)
	linked.Link = "page"
	excused := failureOf(StatusDocumented, "bug 1", "loss", 4)
	excused.Excuse = &Excuse{Note: "see the manual"}
	all := Failures{
		failureOf(StatusKnown, "bug 1", "loss", 1),
		failureOf(StatusKnown, "bug 1", "stale read", 1),
		failureOf(StatusKnown, "outage", "outage", 3),
		linked,
		excused,
	}
	lines := []string{`known (loss): "bug 1"`, `known (stale read): "bug 1"`, `known (gap): "gap" (page)`}
	require.Equal(t, lines, all.DescribeKnown())

	all = append(all, failureOf(StatusNew, "diverged (users)", "diverged", 2))
	require.Equal(t, []string{`may be a consequence of the earlier known failure "bug 1"`, lines[2]}, all.DescribeKnown())
	require.Equal(t, []report.Known{
		{Name: "bug 1", Status: "known"},
		{Name: "outage", Status: "known", Other: true},
		{Name: "gap", Status: "known", Other: true, Link: "page"},
		{Name: "bug 1", Status: "documented", Other: true, Note: "see the manual"},
	}, all.ForReport())
}

// TestSuggestionsAreNarrow checks that the rule for a bug matches another occurrence of that bug,
// but no other bug with the same name.
func TestSuggestionsAreNarrow(t *testing.T) {
	t.Parallel()
	aborted := func(err string) checker.Violation {
		return checker.Violation{Anomaly: anomaly.AbortedRead, Ops: []checker.Op{{Outcome: checker.Failed, Err: err}}}
	}
	stale := func(text string) checker.Violation {
		return checker.Violation{Anomaly: anomaly.StaleRead, Headline: "Stale read: " + text, Ops: []checker.Op{{}}}
	}
	stuck := func(text string) checker.Violation {
		return checker.Violation{Check: KindNoRecovery, Message: text}
	}
	bugs := [][2]checker.Violation{
		{aborted("revision 7 is compacted"), aborted("revision 12 is compacted")},
		{aborted("permission denied"), aborted("permission denied")},
		{stale("store 1 served a lease read"), stale("store 2 served a lease read")},
		{stale("follower 1 served a read"), stale("follower 3 served a read")},
		{stuck("n1 cannot open /a/1.wal (twice)"), stuck("n2 cannot open /b/2.wal")},
		{stuck("n1 has no leader"), stuck("n3 has no leader")},
	}
	var tr Triage
	for i, bug := range bugs {
		r, err := ParseRule(suggest(tr.circumstances(bug[0])).String())
		require.NoError(t, err)
		tr.Rules = []Rule{r}
		for j, other := range bugs {
			require.Equal(t, i != j, tr.IsNew(other[1]), "%s against bug %d", r, j)
		}
	}
	tr.Rules = []Rule{{Pattern: "compacted"}}
	require.True(t, tr.IsNew(bugs[0][0]), "a pattern must match the symptom")
}
