package catalog_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

func anyPoint(t *rapid.T) string {
	return rapid.StringMatching(`[a-zA-Z][A-Za-z0-9_]{2,9}`).Draw(t, "point")
}

// anyEntryFault generates an arbitrary fault, which may wait for a condition.
func anyEntryFault(t *rapid.T) fault.Fault {
	f := anyFault(t)
	if rapid.Bool().Draw(t, "at once") {
		return f
	}
	if rapid.Bool().Draw(t, "seen") {
		f = catalog.Kill{Nodes: fault.Selector{Kind: fault.SelectorKind(rapid.IntRange(int(fault.SelectMatchedStore), int(fault.SelectOtherLeader)).Draw(t, "nodes"))}}
	}
	c := target.Condition{AtFailpoint: rapid.Bool().Draw(t, "at"), SingleRegion: rapid.Bool().Draw(t, "one")}
	if c.State = anyPoint(t); !c.AtFailpoint {
		c.State += "-seen"
	}
	if c.SingleRegion {
		c.Region = uint64(rapid.Uint32().Draw(t, "region"))
	}
	return fault.When{Cond: c, Within: time.Duration(rapid.Int64Range(1, int64(fault.WhenMax)).Draw(t, "within")), Fault: f}
}

func TestConditionText(t *testing.T) {
	t.Parallel()
	rest := fault.Selector{Kind: fault.SelectRest}
	for text, f := range map[string]fault.Fault{
		"delay-at crashAfterApply all by 0.080s": catalog.CrashAt{Point: "crashAfterApply", Nodes: fault.Selector{Kind: fault.SelectAll}, Act: target.Act{Kind: target.ActDelay, By: 80 * time.Millisecond}},
		"error-at errorRead store(2)":            catalog.CrashAt{Point: "errorRead", Nodes: fault.Store(2), Act: target.Act{Kind: target.ActError}},
		"when merging within 2.000s: kill other-leader": fault.When{
			Cond: target.Condition{State: "merging"}, Within: 2 * time.Second, Fault: catalog.Kill{Nodes: fault.Selector{Kind: fault.SelectOtherLeader}}},
		"when snapshot-receiving region(3) within 0.500s: partition isolate(matched-store)": fault.When{
			Cond: target.Condition{State: "snapshot-receiving", SingleRegion: true, Region: 3}, Within: 500 * time.Millisecond,
			Fault: catalog.Partition{First: fault.Selector{Kind: fault.SelectMatchedStore}, Second: rest, PD: fault.SideBoth, Clients: fault.SideBoth}},
		"when at crashAfterSplit within 1.000s: delay-at crashAfterCommit its-leader by 0.100s": fault.When{
			Cond: target.Condition{State: "crashAfterSplit", AtFailpoint: true}, Within: time.Second,
			Fault: catalog.CrashAt{Point: "crashAfterCommit", Nodes: fault.Selector{Kind: fault.SelectItsLeader}, Act: target.Act{Kind: target.ActDelay, By: 100 * time.Millisecond}}},
	} {
		require.Equal(t, text, fault.Text(f))
		got, err := ParseFault(text)
		require.NoError(t, err)
		require.Equal(t, f, got)
	}
}
