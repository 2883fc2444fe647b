package harness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/harness/internal/stacks"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/workloads"
	"ordeal/world"
)

// failedRun returns the results of a run of the register workload that has failed, but has no violation
// so far.
func failedRun(t *testing.T, rules ...known.Rule) *results {
	c := Config{Workload: runs.DefaultWorkload, Observers: runs.Observers{Known: rules}}
	loads, err := c.Loads()
	require.NoError(t, err)
	env, err := openEnvironment(c, c.parameters(), loads[0])
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, env.close()) })
	rec := newRecord(c, env, loads)
	vd := newVerdict(env, &historyChecker{record: rec})
	vd.worst = checker.FAIL
	p := &player{cfg: c, env: env, record: rec, verdict: vd, clients: new(clients)}
	return p.results()
}

// fixedMonitor is a Monitor that has found the given violations.
type fixedMonitor []checker.Violation

func (fixedMonitor) Poll()                             {}
func (fixedMonitor) CheckCounts() []checker.CheckCount { return nil }
func (m fixedMonitor) Result() checker.Result {
	return checker.Result{Verdict: checker.FAIL, Violations: m}
}

func TestRunCountsUnderItsFirstViolation(t *testing.T) {
	t.Parallel()
	stuck := checker.Violation{Check: known.KindNoRecovery, At: second}
	cause := checker.Violation{Check: "view changed", Part: "members", At: 2 * second}
	crash := checker.Violation{Check: "panic in a.go:b", Stack: "stack", At: 3 * second}
	summarize := func(rules ...known.Rule) *runs.Summary {
		s := failedRun(t, rules...)
		s.verdict.recorded = []checker.Violation{stuck, cause, crash}
		return s.summary()
	}

	s := summarize()
	require.Equal(t, crash.Check, s.Kind, "the headline is the most informative failure")
	require.Equal(t, known.Failure{Name: "view changed (members)", Status: known.StatusNew}, identityOf(s))

	first := known.Rule{Name: "bug 1", Check: known.List{cause.Check}}
	s = summarize(first)
	require.Equal(t, known.Failure{Name: crash.Check, Status: known.StatusNew}, identityOf(s))
	require.Equal(t, []string{`may be a consequence of the earlier known failure "bug 1"`}, s.Related())

	s = summarize(first, known.Rule{Name: "bug 2", Crash: known.List{"b"}})
	require.Equal(t, known.StatusNew, s.Cause().Status, "even a liveness failure needs a rule")

	s = summarize(known.Rule{Pattern: "."}, first)
	require.Equal(t, known.Failure{Name: "bug 1", Status: known.StatusKnown}, identityOf(s))
	require.Equal(t, []string{".", "bug 1"}, s.Failures.Rules())
	require.Empty(t, s.Advice())
}

// checkWithKnown returns the summary of a run of the workload in which one anomaly is known. Its only
// client has performed the operations successfully, one after another.
func checkWithKnown(t *testing.T, name, workload string, ops []checker.Op) *runs.Summary {
	s := failedRun(t, known.Rule{Check: known.List{name}})
	main := s.record.main()
	load, err := workloads.ByName(workload)
	require.NoError(t, err)
	main.Load = load
	main.history = &checker.History{}
	for i, op := range ops {
		op.ID = i + 1
		op.Client = 1
		op.Key = cmp.Or(op.Key, "k")
		op.Invoke = world.Time(2 * op.ID)
		op.Return = op.Invoke + 1
		op.Outcome = checker.Ok
		main.history.Ops = append(main.history.Ops, op)
	}
	histories := s.verdict.histories
	histories.result, err = histories.checkTraffic(main, checker.Options{})
	require.NoError(t, err)
	histories.explain(main, &histories.result)
	main.abridged = histories.result.Abridged
	require.NoError(t, s.revealHidden())
	return s.summary()
}

// checkFailingKeys checks a history in which many keys have a stale read, and returns the summary.
// If lastIsWorse is set, the last key returns a value that was never written instead.
func checkFailingKeys(t *testing.T, lastIsWorse bool) *runs.Summary {
	const keys = 30
	var all []checker.Op
	for key := range keys {
		ops := []checker.Op{
			{Kind: checker.Put, Value: "1"}, {Kind: checker.Put, Value: "2"},
			{Kind: checker.Get, Found: true, Read: "1"}, {Kind: checker.Get, Found: true, Read: "2"},
		}
		if key == keys-1 && lastIsWorse {
			ops[2].Read = "3"
		}
		for _, op := range ops {
			op.Key = fmt.Sprintf("k%02d", key)
			all = append(all, op)
		}
	}
	return checkWithKnown(t, anomaly.StaleRead, runs.DefaultWorkload, all)
}

// TestKnownStaleReadHidesNoLaterAnomaly checks that the rest of a key's history is checked too, and that
// further stale reads in it remain known.
func TestKnownStaleReadHidesNoLaterAnomaly(t *testing.T) {
	t.Parallel()
	type ops = []checker.Op
	write := func(kind checker.OpKind, value string) checker.Op { return checker.Op{Kind: kind, Value: value} }
	read := func(value string) checker.Op { return checker.Op{Kind: checker.Get, Found: true, Read: value} }
	items := func(items ...string) checker.Op { return checker.Op{Kind: checker.Get, Found: true, Items: items} }
	swap := func(old, value string) checker.Op {
		return checker.Op{Kind: checker.CAS, Expect: &old, Value: value, Swapped: true}
	}
	blindRefusal := checker.Op{Kind: checker.CAS, Expect: new("b"), Value: "c", ReadUnknown: true}
	increment := write(checker.Increment, "1")
	// Each of these histories ends with a stale read, and a read that is up to date.
	starts := map[string]ops{
		"register": {write(checker.Put, "a"), write(checker.Put, "b"), read("a"), read("b")},
		"append":   {write(checker.Append, "a"), items(), items("a")},
		"set":      {write(checker.Add, "a"), items(), items("a")},
		"counter":  {increment, read("0"), read("1")},
	}
	for _, c := range []struct {
		workload string
		later    ops
		// want is the new failure, or "" if there is none.
		want string
	}{
		{workload: "register", later: ops{swap("b", "c"), read("a"), read("c")}},
		{workload: "register", later: ops{read("z")}, want: anomaly.FromNowhere},
		{workload: "register", later: ops{swap("b", "c"), swap("b", "d")}, want: anomaly.LostUpdate},
		{workload: "register", later: ops{write(checker.Put, "c"), swap("b", "d")}, want: anomaly.LostWrite},
		{
			workload: "register",
			later:    ops{write(checker.Put, "c"), swap("b", "d"), read("c"), read("d")},
			want:     anomaly.LostWrite,
		},
		{workload: "register", later: ops{blindRefusal}, want: anomaly.WrongRefusal},
		{workload: "append", later: ops{write(checker.Append, "b"), items("a"), items("a", "b")}},
		{
			workload: "append",
			later:    ops{write(checker.Append, "b"), write(checker.Append, "c"), items("a", "c")},
			want:     anomaly.LostWrite,
		},
		{workload: "set", later: ops{write(checker.Add, "b"), items("a"), items("b", "a")}},
		{
			workload: "set",
			later:    ops{write(checker.Add, "b"), write(checker.Add, "c"), items("c", "a")},
			want:     anomaly.LostWrite,
		},
		{workload: "counter", later: ops{increment, read("1"), read("2")}},
		{workload: "counter", later: ops{read("7")}, want: anomaly.Overcount},
		{workload: "counter", later: ops{read("many")}, want: anomaly.Contradiction},
	} {
		want := known.Failure{Name: c.want, Status: known.StatusNew}
		if c.want == "" {
			want = known.Failure{Name: anomaly.StaleRead, Status: known.StatusKnown}
		}
		s := checkWithKnown(t, anomaly.StaleRead, c.workload, slices.Concat(starts[c.workload], c.later))
		assert.Equal(t, want, identityOf(s), "%s: %v", c.workload, c.later)
		assert.Equal(t, "linearizability", s.Kind, "the shrinker must be able to remove the stale read")
	}
}

// TestKnownAnomalyHidesNoLaterOne checks that only the operations of a known anomaly are excused.
func TestKnownAnomalyHidesNoLaterOne(t *testing.T) {
	t.Parallel()
	put := func(value string) checker.Op { return checker.Op{Kind: checker.Put, Value: value} }
	read := func(value string) checker.Op { return checker.Op{Kind: checker.Get, Found: true, Read: value} }
	swap := func(old, value string) checker.Op {
		return checker.Op{Kind: checker.CAS, Expect: &old, Value: value, Swapped: true}
	}
	causeAfter := func(later ...checker.Op) known.Failure {
		ops := append([]checker.Op{put("a"), put("b"), swap("a", "c"), read("c")}, later...)
		return identityOf(checkWithKnown(t, anomaly.LostWrite, runs.DefaultWorkload, ops))
	}
	listed := known.Failure{Name: anomaly.LostWrite, Status: known.StatusKnown}
	require.Equal(t, listed, causeAfter(swap("c", "d"), read("d")))
	require.Equal(t, listed, causeAfter(put("d"), swap("c", "e"), read("e")))
	require.Equal(t, known.Failure{Name: anomaly.FromNowhere, Status: known.StatusNew},
		causeAfter(put("d"), swap("c", "e"), read("z")))
	require.Equal(t, known.Failure{Name: anomaly.StaleRead, Status: known.StatusNew},
		causeAfter(put("d"), put("e"), read("d"), read("e")))
}

func TestLastAppendOfTransactionsMustRemain(t *testing.T) {
	t.Parallel()
	missed := func(final ...string) int {
		ops := []checker.Op{
			{Kind: checker.Append, Value: "a", Invoke: 1, Return: 2, Outcome: checker.Ok},
			{Kind: checker.Append, Value: "timed out", Invoke: 1, Return: 2, Outcome: checker.Unknown},
			{Kind: checker.Append, Value: "concurrent", Invoke: 3, Return: 5, Outcome: checker.Ok},
			{Kind: checker.Append, Value: "last", Invoke: 4, Return: 6, Outcome: checker.Ok},
			{Kind: checker.Get, Invoke: 7, Return: 8, Outcome: checker.Ok},
			{Kind: checker.Get, Items: final, Invoke: 9, Return: 10, Outcome: checker.Ok},
		}
		return len(missedAppends(&checker.History{Ops: ops}, 9 /* since */))
	}
	for _, winner := range []string{"last", "concurrent", "timed out"} {
		require.Zero(t, missed("a", winner), winner)
	}
	require.Equal(t, 1, missed("a"))
	require.Equal(t, 1, missed())
}

// TestAllFailingKeysAreClassified checks that the keys beyond the checker's limits neither make a
// known failure new nor hide a new one.
func TestAllFailingKeysAreClassified(t *testing.T) {
	t.Parallel()
	listed := known.Failure{Name: anomaly.StaleRead, Status: known.StatusKnown}
	require.Equal(t, listed, identityOf(checkFailingKeys(t, false /* lastIsWorse */)))
	fresh := known.Failure{Name: anomaly.FromNowhere, Status: known.StatusNew}
	require.Equal(t, fresh, identityOf(checkFailingKeys(t, true /* lastIsWorse */)))
}

// identityOf returns the fields of a run's cause by which a search groups runs.
func identityOf(s *runs.Summary) known.Failure {
	f := s.Cause()
	return known.Failure{Name: f.Name, Status: f.Status, Link: f.Link}
}

// TestFailureOrder checks that the most informative failure comes first, along with the earliest
// invariant violation, and that likely consequences come last.
func TestFailureOrder(t *testing.T) {
	t.Parallel()
	second := world.Time(time.Second)
	lease := checker.Violation{
		Check:     "lease read by a former leader",
		Guarantee: "Leases do not overlap.",
		Message:   "two",
		At:        3 * second,
	}
	queue := checker.Violation{
		Check:     "queue beyond its bound",
		Guarantee: "Queues are bounded.",
		Message:   "a call waits",
		At:        60 * second,
		Follows:   true,
	}
	read := checker.Violation{Check: "linearizability", Headline: "Stale read: served by store 4", Message: "c1's get",
		Ops: []checker.Op{{Invoke: 4 * second, Return: 5 * second}}}
	s := failedRun(t)
	s.verdict.monitor = fixedMonitor{queue, lease}
	require.Equal(t, "Queue beyond its bound: a call waits", s.summary().Reasons[0], "it may be the only failure")

	s.verdict.recorded = []checker.Violation{{
		Check:   known.KindNoRecovery,
		Message: "healing: store 3 does not start",
		At:      50 * second,
	}}
	s.verdict.reasons = []string{s.verdict.recorded[0].Message}
	titles := func() (all []string) {
		s.sortViolations()
		for _, v := range s.triage.Violations() {
			all = append(all, v.Check)
		}
		return all
	}
	require.Equal(t, []string{lease.Check, known.KindNoRecovery, queue.Check}, titles())

	s.verdict.histories.result.Violations = []checker.Violation{read}
	require.Equal(t, []string{read.Check, lease.Check, known.KindNoRecovery, queue.Check}, titles())
	require.Equal(t, []string{"Stale read: served by store 4",
		"detected by: linearizability; first detected by: lease read by a former leader",
		"c1's get", "healing: store 3 does not start"}, s.summary().Reasons)
	s.verdict.worst = checker.OK
	s.sortViolations()
	require.Empty(t, s.triage.Violations())
}

// TestPanicSite checks that a panic is attributed to the first frame outside the packages that
// only propagate it.
func TestPanicSite(t *testing.T) {
	t.Parallel()
	stack := "goroutine 1 [running]:\nMODULE/harness.(*Prepared).recoverPanic(0x1)\n\t/src/harness/check.go:18 +0x5d\n" +
		"panic({0x1, 0x2})\n\t/go/panic.go:860 +0x13a\nMODULE/raft.logger.Panicf(0x1)\n\t/src/raft/logger.go:3 +0x1\n" +
		"go.etcd.io/raft/v3.(*raftLog).commitTo(0x1)\n\t/mod/raft/log.go:300 +0x1\n" +
		"MODULE/system/store.(*Store).apply(0x4, {0x1})\n\t/src/store/apply.go:21 +0x414\n" +
		"MODULE/system/store.(*Store).work.func1.2()\n\t/src/store/turn.go:2 +0x1\n" +
		"MODULE/raft.log.read(...)\n\t/src/raft/log.go:2\n"
	stack = strings.ReplaceAll(stack, "MODULE/", stacks.ModulePrefix)
	for frame, want := range map[string]string{
		"system/store.(*Store).apply": "system/store/apply.go:apply",
		"system/store.(*Store).work":  "system/store/turn.go:work",
		"raft.log.read":               "raft/log.go:read",
	} {
		require.Equal(t, "panic in "+want, runs.PanicSite(stack[strings.Index(stack, stacks.ModulePrefix+frame):]))
	}
	require.Equal(t, "panic in go.etcd.io/raft/v3/log.go:commitTo", runs.PanicSite(stack))
	library := "encoding/binary.bigEndian.Uint64(...)\n\t/go/binary.go:1\nmykv/wal.read(...)\n\t/src/wal.go:2\n"
	require.Equal(t, "panic in mykv/wal/wal.go:read", runs.PanicSite(library))
	require.Empty(t, runs.PanicSite("no stack"))
}

// TestKindsOfFailure checks the order of kinds, and the time of the main failure.
func TestKindsOfFailure(t *testing.T) {
	t.Parallel()
	second := world.Time(time.Second)
	read := func(at world.Time) checker.Violation {
		return checker.Violation{Check: "linearizability", Ops: []checker.Op{{Return: at}, {Return: checker.Never}}}
	}
	r := failedRun(t)
	settles := checker.Property{Title: "cluster does not settle", Follows: true}
	r.verdict.violate(settles, "store 3 is busy")
	require.Equal(t, settles.Title, r.summary().Kind)
	require.Zero(t, r.summary().Times.Failure)

	r.verdict.histories.result.Violations = []checker.Violation{read(7 * second), read(4 * second)}
	r.verdict.monitor = fixedMonitor{{Check: "stale read (by log order)", Anomaly: "stale read"}}
	require.Equal(t, "linearizability", r.summary().Kind)
	require.Equal(t, 7*second, r.summary().Times.Failure, "the report shows the first violation of the list")

	r.verdict.violate(checker.Property{Title: "ID reused"}, "ID 5 was allocated after ID 7")
	var checks []string
	for _, f := range r.summary().Failures {
		checks = append(checks, f.Check)
	}
	require.Equal(t, []string{"stale read (by log order)", "linearizability", "ID reused", settles.Title}, checks,
		"a liveness failure may be a consequence of any other")
	r.verdict.recorded = nil

	r.verdict.panicked = true
	r.verdict.stack = "\npanic(0x1)\nmain.step(0x1)\n\t/src/main.go:1 +0x1\n"
	r.verdict.violate(NoPanic, "planted")
	require.Equal(t, "panic in main/main.go:step", r.summary().Kind)

	r.verdict.panicked = false
	r.verdict.recorded = nil
	r.verdict.histories.result.Violations = []checker.Violation{read(12 * second)}
	require.Equal(t, 12*second, r.summary().Times.Failure)

	r.verdict.worst = checker.OK
	require.Empty(t, r.summary().Kind)
}

// TestKindIgnoresMessages checks that runs are grouped by the violated property, and that the
// shrinker treats all liveness failures as one kind.
func TestKindIgnoresMessages(t *testing.T) {
	t.Parallel()
	run := func(p checker.Property, message string) *runs.Summary {
		s := failedRun(t)
		s.verdict.violate(p, "%s", message)
		return s.summary()
	}
	safety := checker.Property{Title: "ID reused"}
	serves := checker.Property{Title: "region does not serve", Follows: true}
	settles := checker.Property{Title: "cluster does not settle", Follows: true}
	require.Equal(t, run(safety, "one text").Kind, run(safety, "another"+AfterHealing).Kind)
	require.NotEqual(t, run(serves, "same text").Kind, run(settles, "same text").Kind)
	require.True(t, run(serves, "one text").MainFailure().Follows)
	require.True(t, run(settles, "another").MainFailure().Follows)
	require.False(t, run(safety, AfterHealing).MainFailure().Follows)
}

func TestWhenAllKeysAreDiagnosed(t *testing.T) {
	t.Parallel()
	violationOf := func(workload, check string) checker.Violation {
		return checker.Violation{Workload: workload, Check: check, Ops: []checker.Op{{ID: 1}}}
	}
	listed := violationOf(runs.DefaultWorkload, "known")
	undiagnosed := checker.Violation{Workload: runs.DefaultWorkload, Check: "undiagnosed"}
	for _, c := range []struct {
		listed   checker.Violation
		complete bool
		// want lists the checks of the violations afterward.
		want []string
	}{
		{listed: listed, want: []string{"known", "hidden"}},
		{listed: listed, complete: true, want: []string{"known", "undiagnosed"}},
		{listed: violationOf(runs.DefaultWorkload, "new"), want: []string{"new", "undiagnosed"}},
		{listed: violationOf("other", "new"), want: []string{"new", "hidden"}},
		{listed: checker.Violation{Workload: "other", Check: "new"}, want: []string{"new", "hidden"}},
	} {
		r := failedRun(t, known.Rule{Check: known.List{"known"}})
		main := r.record.main()
		read := checker.Op{ID: 1, Client: 1, Kind: checker.Get, Key: "k", Found: true, Read: "1", Invoke: 1, Return: 2}
		read.Outcome = checker.Ok
		main.history = &checker.History{Ops: []checker.Op{read}}
		main.abridged = !c.complete
		r.verdict.histories.result.Violations = []checker.Violation{c.listed, undiagnosed}
		require.NoError(t, r.revealHidden())
		checks := xslices.Map(r.verdict.histories.result.Violations, func(v checker.Violation) string {
			if len(v.Requests) > 0 && v.Workload == runs.DefaultWorkload {
				return "hidden"
			}
			return v.Check
		})
		require.Equal(t, c.want, checks)
	}
}

func TestOnlyAFailedRunHasFindings(t *testing.T) {
	t.Parallel()
	require.Zero(t, (&runs.Summary{Verdict: checker.OK}).Cause())
	s := &runs.Summary{Verdict: checker.INCONCLUSIVE, Kind: known.KindInternal}
	require.Zero(t, s.MainFailure())
	s.Failures = []known.Failure{{Name: "bug 1", Status: known.StatusKnown, Symptom: "loss"}}
	require.Equal(t, known.Failure{Name: known.KindInternal, Status: known.StatusNew}, s.Cause())
}

func TestAdvice(t *testing.T) {
	t.Parallel()
	s := failedRun(t)
	s.loaded.Subject.Version = "v1.2.3"
	s.verdict.recorded = []checker.Violation{{Check: "panic in a.go:b", Headline: "Panic on n1: index 7 is out of range"}}
	const rule = `{name: "panic in a.go:b", versions: v1.2.3, crash: "a.go:b", message: index.*is out of range}`
	require.Equal(t, []string{"  -known='" + rule + "'"}, s.summary().Advice()[1:])
}

// TestRuleOfAnotherVersion checks that a failure outside of the listed versions is new, and that the
// user learns which rule it resembles.
func TestRuleOfAnotherVersion(t *testing.T) {
	t.Parallel()
	c := Config{
		Observers: runs.Observers{
			Known: []known.Rule{{Name: "bug 7", Link: "page", Versions: known.List{"v1.0.0..v1.0.5"}, Check: known.List{"loss"}}},
		},
	}
	summarize := func(version, upgradedTo string) *runs.Summary {
		o := known.Circumstances{Violation: checker.Violation{Check: "loss"}, Name: "loss", Version: version}
		o.UpgradedTo = upgradedTo
		f := known.Classify(o, c.Known)
		return &runs.Summary{Verdict: checker.FAIL, Failures: []known.Failure{f}}
	}
	want := known.Failure{Name: "bug 7", Status: known.StatusKnown, Link: "page"}
	require.Equal(t, want, identityOf(summarize("v1.0.5", "")))
	require.Equal(t, want, identityOf(summarize("v0.9.0", "v1.0.5")))
	for _, s := range []*runs.Summary{summarize("v1.0.6", ""), summarize("1a2b3c4", ""), summarize("v1.0.5", "v1.1.0")} {
		require.Equal(t, known.Failure{Name: "loss", Status: known.StatusNew}, identityOf(s))
		require.Equal(t, []string{`loss resembles the known failure "bug 7" (page), which is listed only for v1.0.0..v1.0.5`},
			s.Context())
	}
}
