package generate

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

// storeOptions describes a cluster like the simulated store.
var storeOptions = fault.Options{
	PDs:         3,
	CrashPoints: []string{"crashInSnapshot"},
	States:      []target.TriggerState{{State: "second-voter-removing", By: "conf-change/simple shrink"}},
}

// mustParseSelection is like ParseSelection, but fails the test on an error.
func mustParseSelection(t *testing.T, list string) nemesis.Selection {
	t.Helper()
	families, err := nemesis.ParseSelection(list)
	require.NoError(t, err)
	return families
}

// TestPatternsDependOnlyOnCapabilities checks that the simulated store and real servers, fast or
// slow, get every pattern that their capabilities allow.
func TestPatternsDependOnlyOnCapabilities(t *testing.T) {
	t.Parallel()
	common := []string{"independent", "chain", "repetition", "outage"}
	for _, c := range []struct {
		name string
		opts fault.Options
		want []string
	}{
		{name: "simulated store", opts: storeOptions, want: append([]string{"race", "window"}, common...)},
		{
			name: "server with disks",
			opts: fault.OptionsFor(manyRunsTarget{processTarget: newProcessTarget(3)}),
			want: append([]string{"window"}, common...),
		},
		{name: "fast server", opts: fault.OptionsFor(slowTarget{Target: newProcessTarget(3), election: 100 * time.Millisecond}), want: common},
		{name: "slow server", opts: fault.OptionsFor(slowTarget{Target: newProcessTarget(3), election: 2 * time.Second}), want: common},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var seen []string
			for seed := range uint64(60) {
				_, episodes := Episodes(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), 10*time.Second, 3, c.opts)
				for _, e := range episodes {
					seen = append(seen, e.Pattern)
				}
			}
			require.Subset(t, seen, c.want)
		})
	}
}

// TestWindowsAimAtTheHold checks that the faults of a window concern its node or its region, and
// that the node often loses power before the hold ends.
func TestWindowsAimAtTheHold(t *testing.T) {
	t.Parallel()
	seen := map[string]int{}
	for seed := range uint64(100) {
		g := newGenerator(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), 5*time.Second, 5, storeOptions)
		enabled := xslices.Filter(g.enabled(), g.isEpisodic)
		s := g.window(enabled, window{region: 7, to: 2 * time.Second})
		hold := s[0]
		require.True(t, nemesis.HoldsWindow(hold.Fault))
		require.GreaterOrEqual(t, hold.For, 2*time.Second)
		seen[strings.Join(strings.Fields(fault.Text(hold.Fault))[:2], " ")]++
		for _, e := range s[1:] {
			require.Regexp(t, `held-store|\(7\)|pd`, fault.Text(e.Fault))
			seen[fault.VariantOf(e.Fault)]++
			if e.At > 2*time.Second && e.At < hold.End() {
				seen["power loss at the end"]++
			}
		}
	}
	for _, want := range []string{
		"hold apply", "hold tasks", "disk pd", "disk follower(7)", "disk leader(7)", "power loss at the end",
		"transfer-leader/store", "conf-change/simple", "split/single", "merge", "kill/store", "partition/store", "partition/pd",
	} {
		require.Greater(t, seen[want], 2, want)
	}
}

// TestWindowsAimAtTheLastRegion covers the one region whose index is not written as a number.
func TestWindowsAimAtTheLastRegion(t *testing.T) {
	t.Parallel()
	var all strings.Builder
	for seed := range uint64(100) {
		g := newGenerator(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), 5*time.Second, 5, storeOptions)
		enabled := xslices.Filter(g.enabled(), g.isEpisodic)
		all.WriteString(g.window(enabled, window{region: fault.LastOrdinal, to: 2 * time.Second}).String())
	}
	require.Contains(t, all.String(), "split region(last)")
}

// TestRareFormsAreGenerated checks the forms of faults that once occurred only in handwritten
// scenarios.
func TestRareFormsAreGenerated(t *testing.T) {
	t.Parallel()
	families := mustParseSelection(t, "net/delay,merge,corrupt/bit-rot,deposed-leader/isolated,member/pd,conf-change/simple,kill/store,disk/device")
	var all strings.Builder
	for seed := range uint64(100) {
		all.WriteString(Schedule(rand.New(rand.NewPCG(seed, 5)), families, 10*time.Second, 5, storeOptions).String())
	}
	for _, text := range []string{
		"delay-messages log", "delay-messages snapshot", "delay-messages removal",
		"racing disk", " merged", " asks", "decommission pd",
	} {
		require.Greater(t, strings.Count(all.String(), text), 2, text)
	}
}

// TestRaceCausesItsConditions checks that in an episode of races, each conditional fault is followed
// by the operation that it waits for, and that disk faults slow down all stores.
func TestRaceCausesItsConditions(t *testing.T) {
	t.Parallel()
	opts := fault.Options{States: storeOptions.States}
	g := newGenerator(rand.New(rand.NewPCG(1, 1)), nemesis.Selection{"conf-change/simple", catalog.DiskFaults.Name}, 20*time.Second, 5, opts)
	s := g.races(g.enabled(), 0)

	conditions := 0
	slowdowns := 0
	for i, e := range s {
		switch f := e.Fault.(type) {
		case fault.When:
			conditions++
			require.Equal(t, catalog.ShrinkRegion, s[i+1].Fault.(catalog.ConfChange).Kind)
		case catalog.Disk:
			slowdowns++
			require.Equal(t, fault.EveryStore, f.Nodes)
			require.Positive(t, f.Slow)
		}
	}
	require.Greater(t, conditions, 5)
	require.Positive(t, slowdowns)
}

func TestDropLate(t *testing.T) {
	t.Parallel()
	s, err := nemesis.ParseSchedule("+2s split region(3)\n" +
		"+1s for 1s deposed-leader transfer region(0)\n" +
		"+1.1s split region(1)\n" +
		"+2.3s for 0.05s kill store(3)\n" +
		"+5s for 1s kill store(1)\n" +
		"+5s for 1s kill store(2)\n")
	require.NoError(t, err)
	g := newGenerator(nil, nemesis.All(), 10*time.Second, 5, fault.Options{})
	// The first split would wait for over one election time, and the first kill for longer than
	// it lasts. Kills do not block the runner.
	require.Equal(t, "+1.000s for 1.000s deposed-leader transfer region(0)\n"+
		"+2.000s split region(3)\n"+
		"+5.000s for 1.000s kill store(1)\n"+
		"+5.000s for 1.000s kill store(2)\n", g.dropLate(s).String())
}

// TestRacesAimAtOneRegion checks that a race has its operation in the requested region, that its
// interruption waits before the operation starts, and that it uses only the enabled families.
func TestRacesAimAtOneRegion(t *testing.T) {
	t.Parallel()
	const region = 7
	generate := func(seed uint64, list string) nemesis.Schedule {
		rng := rand.New(rand.NewPCG(seed, 1))
		return Race(rng, mustParseSelection(t, list), region, 5 /* stores */, storeOptions)
	}
	operation := fault.Entry{At: raceLead, Fault: catalog.ConfChange{Kind: catalog.ShrinkRegion, Region: region}}
	seen := map[string]bool{}
	for seed := range uint64(50) {
		require.Empty(t, generate(seed, "kill/store"), "these families have no operation")
		unconditional := xslices.Filter(generate(seed, "conf-change/simple"), func(e fault.Entry) bool { return !fault.IsConditional(e.Fault) })
		require.Equal(t, []fault.Entry{operation}, unconditional)

		race := generate(seed, "conf-change/simple,disk/device,restart/store,kill/store")
		require.Contains(t, race, operation)
		for _, e := range race {
			seen[fault.VariantOf(e.Fault)] = true
			if when, ok := e.Fault.(fault.When); ok {
				require.Equal(t, "second-voter-removing", when.Cond.State)
				require.Less(t, e.At, operation.At)
			}
		}
	}
	require.Len(t, seen, 4, "every enabled variant takes part")
}

// TestShortScheduleOfHoldsTakesEffect checks that ensureEffect finds a rare form of a family.
func TestShortScheduleOfHoldsTakesEffect(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		g := newGenerator(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), 3*time.Second, 3, storeOptions)
		require.Contains(t, g.ensureEffect([]fault.Variant{catalog.Holds}, nil).String(), "hold apply all everything")
	}
}
