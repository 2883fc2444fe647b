package reactions

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker/health"
	"ordeal/world"
)

var limits = Limits{Replicas: 3, Retry: 10 * time.Second, OperatorRetry: 3 * time.Second}

// repeat returns 150 rounds of reactions of region 7, one round per second. edit may be nil.
func repeat(edit func(*Reaction), kinds ...Kind) (log []Reaction) {
	for round := range time.Duration(150) {
		for _, kind := range kinds {
			r := Reaction{Kind: kind, Region: 7, At: world.Time((round + 1) * time.Second)}
			if edit != nil {
				edit(&r)
			}
			log = append(log, r)
		}
	}
	return log
}

// lasting returns a fault that impairs a node from the start of the run.
func lasting(kind world.ImpairmentKind, seconds float64) []world.FaultRecord {
	return []world.FaultRecord{{HealS: seconds, Impairments: []world.Impairment{{Kind: kind, Node: 1, ToS: seconds}}}}
}

// modelOf returns the health of one node with some faults.
func modelOf(faults []world.FaultRecord) *health.Model {
	record := health.Record{Faults: faults, Nodes: []health.Node{{ID: 1}}}
	return health.New(record, health.Tolerance{Negligible: 5 * time.Millisecond, Retry: time.Second})
}

func TestJudge(t *testing.T) {
	t.Parallel()
	var changing, skipped []world.FaultRecord
	for s := 0.0; s < 150; s += 10 {
		changing = append(changing, world.FaultRecord{AtS: s, HealS: s})
		skipped = append(skipped, world.FaultRecord{AtS: s, HealS: s, Skipped: "no leader"})
	}
	underLoad := func(r *Reaction) { r.UsedAt = r.At - 1 }
	newRegions := func(r *Reaction) { r.Region = uint64(r.At) }
	transfers, slowDisk := repeat(nil, Transfer), lasting(world.DiskImpaired, 200)
	for _, c := range []struct {
		name   string
		log    []Reaction
		faults []world.FaultRecord
		fails  bool
	}{
		{name: "150 transfers", log: transfers, faults: slowDisk, fails: true},
		{name: "6 transfers", log: transfers[:6], faults: slowDisk},
		{name: "changing faults", log: transfers, faults: changing},
		{name: "skipped faults", log: transfers, faults: skipped, fails: true},
		{name: "lossy links", log: transfers, faults: lasting(world.LinksDegraded, 200)},
		{name: "after lossy links", log: transfers, faults: lasting(world.LinksDegraded, 50), fails: true},
		{name: "retries", log: repeat(func(r *Reaction) { r.At *= 10 }, Transfer)},
		{name: "PD's retries", log: repeat(func(r *Reaction) { r.At *= 3 }, LeaderOperator)},
		{name: "operators without a pause", log: repeat(nil, LeaderOperator), fails: true},
		{name: "transfers at the pace of PD's retries", log: repeat(func(r *Reaction) { r.At *= 3 }, Transfer), fails: true},
		{name: "different regions", log: repeat(newRegions, Transfer)},
		{name: "requested transfers", log: repeat(nil, Request, Transfer)},
		{name: "transfers under load", log: repeat(underLoad, Transfer), fails: true},
		{name: "hot region", log: repeat(underLoad, Rebalancing, Transfer)},
		{name: "splits of one range", log: repeat(newRegions, Reshaping), fails: true},
		{name: "elections with a slow disk", log: repeat(nil, Election, Transfer), faults: slowDisk},
		{name: "elections with a cut", log: repeat(nil, Election), faults: lasting(world.LinksCut, 200), fails: true},
	} {
		worst := Judge(c.log, modelOf(c.faults), limits).Worst
		require.Equal(t, c.fails, worst.Count > worst.Bound, "%s: %s", c.name, worst.Describe())
	}
}

// TestNoCycleExcusesItself tries every set of kinds.
func TestNoCycleExcusesItself(t *testing.T) {
	t.Parallel()
	kinds := slices.Sorted(maps.Keys(rules))
	for set := 1; set < 1<<len(kinds); set++ {
		var cycle []Kind
		for i, kind := range kinds {
			if set>>i&1 != 0 {
				cycle = append(cycle, kind)
			}
		}
		worst := Judge(repeat(nil, cycle...), modelOf(nil), limits).Worst
		require.Greater(t, worst.Count, worst.Bound, "%q", cycle)
	}
}

func TestOnlyLargeDelaysExcuse(t *testing.T) {
	t.Parallel()
	for _, kind := range []world.ImpairmentKind{world.DiskImpaired, world.LinksDegraded} {
		for delay, excuses := range map[float64]bool{0.001: false, 1: true} {
			faults := lasting(kind, 200)
			faults[0].Impairments[0].Bounded, faults[0].Impairments[0].DelayS = true, delay
			worst := Judge(repeat(nil, Election), modelOf(faults), limits).Worst
			require.Equal(t, excuses, worst.Count <= worst.Bound, "%s, %v s", kind, delay)
		}
	}
}
