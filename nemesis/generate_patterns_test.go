package nemesis

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// storeOptions describes a cluster like the simulated store.
var storeOptions = Options{
	PDs:         3,
	CrashPoints: []string{"crashInSnapshot"},
	States:      []TriggerState{{State: "second-voter-removing", By: "conf-change shrink"}},
}

// mustParseFamilies is like ParseFamilies, but fails the test on an error.
func mustParseFamilies(t *testing.T, list string) []Family {
	t.Helper()
	families, err := ParseFamilies(list)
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
		opts Options
		want []string
	}{
		{name: "simulated store", opts: storeOptions, want: append([]string{"race"}, common...)},
		{name: "fast server", opts: OptionsFor(slowTarget{newProcessTarget(3), 100 * time.Millisecond}), want: common},
		{name: "slow server", opts: OptionsFor(slowTarget{newProcessTarget(3), 2 * time.Second}), want: common},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var seen []string
			for seed := range uint64(60) {
				plan := GeneratePlan(rand.New(rand.NewPCG(seed, 1)), Families(), 10*time.Second, 3, c.opts)
				for _, e := range plan.Episodes {
					seen = append(seen, e.Pattern)
				}
			}
			require.Subset(t, seen, c.want)
		})
	}
}

// TestRareVariantsAreGenerated checks the variants of faults that once occurred only in handwritten
// scenarios.
func TestRareVariantsAreGenerated(t *testing.T) {
	t.Parallel()
	families := mustParseFamilies(t, "delay-messages,merge,bit-rot,deposed-leader,pd-leader-transfer")
	var all strings.Builder
	for seed := range uint64(100) {
		all.WriteString(Generate(rand.New(rand.NewPCG(seed, 5)), families, 10*time.Second, 5, storeOptions).String())
	}
	for _, text := range []string{
		"delay-messages log", "delay-messages snapshot", "delay-messages removal",
		"racing disk", " merged", " asks", "decommission pd",
	} {
		require.Greater(t, strings.Count(all.String(), text), 2, text)
	}
}

// TestPatternsUseOnlyEnabledFamilies checks schedules of families whose faults need no cause.
func TestPatternsUseOnlyEnabledFamilies(t *testing.T) {
	t.Parallel()
	for _, list := range []string{"disk", "disk,kill", "delay-messages", "deposed-leader", "pd-kill", "disk,merge"} {
		families := mustParseFamilies(t, list)
		for seed := range uint64(20) {
			rng := rand.New(rand.NewPCG(seed, 6))
			s := Generate(rng, families, 10*time.Second, 5, storeOptions)
			s = append(s, GenerateOutages(rng, families, 10*time.Second, 5, storeOptions)...)
			for _, e := range s {
				require.Contains(t, strings.Split(list, ","), FamilyOf(e.Fault))
			}
		}
	}
}

func TestRaceCausesItsConditions(t *testing.T) {
	t.Parallel()
	opts := Options{States: storeOptions.States}
	g := newGenerator(rand.New(rand.NewPCG(1, 1)), 10*time.Second, 5, opts)
	s := g.race(mustParseFamilies(t, "when,disk"), 0)

	disks := s[0].Fault.(Disk)
	require.Equal(t, everyStore, disks.Nodes)
	require.Positive(t, disks.Slow)
	require.Equal(t, g.end, s[0].For)
	require.Greater(t, len(s), 5)
	for pair := range slices.Chunk(s[1:], 2) {
		require.IsType(t, When{}, pair[0].Fault)
		require.Equal(t, ShrinkRegion, pair[1].Fault.(ConfChange).Kind)
	}
}

func TestGenerateOutages(t *testing.T) {
	t.Parallel()
	const length = 30 * time.Second
	absences := map[string]bool{}
	for seed := range uint64(200) {
		s := GenerateOutages(rand.New(rand.NewPCG(seed, 1)), Families(), length, 5, storeOptions)
		short, long := s[0], s[1]
		require.Equal(t, short.Fault, long.Fault)
		require.Less(t, short.end(), long.At)
		require.Equal(t, length, long.end())
		require.Greater(t, long.For, length/2)
		for _, e := range s[2:] {
			require.Greater(t, e.At, long.At)
			require.Less(t, e.end(), long.end())
			require.Zero(t, traitsOf(e.Fault)&losesReplicas, "%v", e)
		}
		absences[FamilyOf(long.Fault)] = true
	}
	for _, family := range []string{"kill", "partition", "pause", "disk", "pd-kill", "pd-partition"} {
		require.True(t, absences[family], family)
	}
}

func TestDropLate(t *testing.T) {
	t.Parallel()
	s, err := ParseSchedule("+2s split region(3)\n" +
		"+1s for 1s deposed-leader transfer region(0)\n" +
		"+1.1s split region(1)\n" +
		"+5s for 1s kill store(1)\n" +
		"+5s for 1s kill store(2)\n")
	require.NoError(t, err)
	g := newGenerator(nil, 10*time.Second, 5, Options{})
	// The first split would wait for over one election time. Kills do not block the runner.
	require.Equal(t, "+1.000s for 1.000s deposed-leader transfer region(0)\n"+
		"+2.000s split region(3)\n"+
		"+5.000s for 1.000s kill store(1)\n"+
		"+5.000s for 1.000s kill store(2)\n", g.dropLate(s).String())
}
