package nemesis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/nemesis/target"
)

func anyPoint(t *rapid.T) string {
	return rapid.StringMatching(`[a-zA-Z][A-Za-z0-9_]{2,9}`).Draw(t, "point")
}

// anyEntryFault generates an arbitrary fault, which may wait for a condition.
func anyEntryFault(t *rapid.T) Fault {
	f := anyFault(t)
	if rapid.Bool().Draw(t, "at once") {
		return f
	}
	if rapid.Bool().Draw(t, "seen") {
		f = Kill{Nodes: Selector{Kind: SelectorKind(rapid.IntRange(int(SelectMatchedStore), int(SelectOtherLeader)).Draw(t, "nodes"))}}
	}
	c := target.Condition{AtFailpoint: rapid.Bool().Draw(t, "at"), SingleRegion: rapid.Bool().Draw(t, "one")}
	if c.State = anyPoint(t); !c.AtFailpoint {
		c.State += "-seen"
	}
	if c.SingleRegion {
		c.Region = uint64(rapid.Uint32().Draw(t, "region"))
	}
	return When{Cond: c, Within: time.Duration(rapid.Int64Range(1, int64(whenMax)).Draw(t, "within")), Fault: f}
}

func TestConditionText(t *testing.T) {
	t.Parallel()
	rest := Selector{Kind: SelectRest}
	for text, f := range map[string]Fault{
		"delay-at crashAfterApply all by 0.080s": crashAt{Point: "crashAfterApply", Nodes: Selector{Kind: SelectAll}, Act: target.Act{Kind: target.ActDelay, By: 80 * time.Millisecond}},
		"error-at errorRead store(2)":            crashAt{Point: "errorRead", Nodes: Store(2), Act: target.Act{Kind: target.ActError}},
		"when merging within 2.000s: kill other-leader": When{
			Cond: target.Condition{State: "merging"}, Within: 2 * time.Second, Fault: Kill{Nodes: Selector{Kind: SelectOtherLeader}}},
		"when snapshot-receiving region(3) within 0.500s: partition isolate(matched-store)": When{
			Cond: target.Condition{State: "snapshot-receiving", SingleRegion: true, Region: 3}, Within: 500 * time.Millisecond,
			Fault: Partition{First: Selector{Kind: SelectMatchedStore}, Second: rest, PD: SideBoth, Clients: SideBoth}},
		"when at crashAfterSplit within 1.000s: delay-at crashAfterCommit its-leader by 0.100s": When{
			Cond: target.Condition{State: "crashAfterSplit", AtFailpoint: true}, Within: time.Second,
			Fault: crashAt{Point: "crashAfterCommit", Nodes: Selector{Kind: SelectItsLeader}, Act: target.Act{Kind: target.ActDelay, By: 100 * time.Millisecond}}},
	} {
		require.Equal(t, text, Text(f))
		got, err := ParseFault(text)
		require.NoError(t, err)
		require.Equal(t, f, got)
	}
}

func TestMalformedConditions(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"+1s for 1s delay-at crashX all":                          `want by, found the end of the line`,
		"+1s for 1s delay-at crashX all by 0s":                    `line 1, column 35: want a time in 1ns..10s`,
		"+1s for 1s kill matched-store":                           `want all, store(ID), any(K), leader(K), follower(K), majority(K), stores(MASK), held-store, healed-store, pd, client or holder, found "matched-store"`,
		"+1s for 1s when merging within 2s: kill here":            `want all, matched-store, matched-peer, its-leader, other-leader, store(ID)`,
		"+1s when merging within 2s: kill matched-store":          `line 1, column 5: kill needs a duration`,
		"+1s for 1s when merging within 2s: split region(0)":      `split is instantaneous and takes no duration`,
		"+1s when within 2s: split region(0)":                     `line 1, column 10: want a state name, or "at" followed by a failpoint name, found "within`,
		"+1s when at within 2s: split region(0)":                  `line 1, column 13: want a state name, or "at" followed by a failpoint name, found "within`,
		"+1s when at a-b within 2s: split region(0)":              `line 1, column 13: want a state name, or`,
		"+1s when merging: split region(0)":                       `want region, then, after, until or within, found ": split`,
		"+1s when merging within : split region(0)":               `want a time in 1ns..1h0m0s, found ": split`,
		"+1s when merging within 0s: split region(0)":             `want a time in 1ns..1h0m0s`,
		"+1s when merging within 2s split region(0)":              `want ":", found " split`,
		"+1s when a within 2s: when b within 2s: split region(0)": `"when" faults cannot be nested`,
	} {
		s, err := ParseSchedule(text)
		require.ErrorContains(t, err, want, text)
		require.Nil(t, s)
	}
}
