package harness

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/world"
)

func TestCrashCarriesTheRequestsInProgress(t *testing.T) {
	t.Parallel()
	ops := []checker.Op{
		{Store: 1, Invoke: 1, Return: 2, Outcome: checker.Failed},
		{Store: 2, Invoke: 3, Return: 9, Outcome: checker.Unknown},
		{Store: 1, Invoke: 4, Return: 9, Outcome: checker.Unknown},
		{Store: 1, Invoke: 8, Return: 9, Outcome: checker.Failed},
	}
	crash := checker.Violation{At: 5, Stack: "panic", Concerns: world.Objects{Nodes: []world.NodeID{1}}}
	page := report.Data{History: &checker.History{Ops: ops}, Violations: []checker.Violation{crash}}
	addCrashWitnesses(&page)
	require.Equal(t, ops[2:3], page.Violations[0].Witnesses)
}

func TestViolationOfAClientCarriesItsLastCall(t *testing.T) {
	t.Parallel()
	var v checker.Violation
	addLastCall(&v, []*checker.Op{{Key: "a", Invoke: 1}, {Key: "b", Invoke: 2}, {Key: "c", Invoke: 2}})
	require.Len(t, v.Witnesses, 2)
	require.Equal(t, []string{"b", "c"}, v.Objects().Keys)

	addLastCall(&v, []*checker.Op{{Key: "unrelated"}})
	require.Len(t, v.Witnesses, 2)
}

func TestReportCarriesTheNodeOfTheFailedKey(t *testing.T) {
	t.Parallel()
	scan := checker.Op{Kind: checker.Scan, Outcome: checker.Ok, Routes: []checker.Route{
		{Keys: world.KeyRange{End: "n"}, Node: 1, Served: true},
		{Keys: world.KeyRange{Start: "m"}, Node: 2},
		{Keys: world.KeyRange{Start: "m"}, Node: 3, Served: true},
	}}
	for key, want := range map[string]uint64{"a": 1, "m": 0, "z": 3} {
		page := report.Data{Violations: []checker.Violation{{Key: key, Ops: []checker.Op{scan}}}}
		locateRequests(&page)
		require.Equal(t, want, page.Violations[0].Ops[0].Store, key)
	}
}

func TestHeadlineOfAPanicHasNoDescriptor(t *testing.T) {
	t.Parallel()
	require.Equal(t, "region 7: wrong key", summarizePanic("store 1 r7 [a,b) v4 c8 {s2:6,s4:11}: wrong key\nmore"))
}
