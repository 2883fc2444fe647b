package generate

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

func generateSeed(seed uint64, stores int, points ...string) nemesis.Schedule {
	rng := rand.New(rand.NewPCG(seed, 1))
	return Schedule(rng, nemesis.All(), 20*time.Second, stores, fault.Options{CrashPoints: points, ErrorPoints: []string{"errorA"}, States: []target.TriggerState{{State: "merging", By: "merge"}, {State: "hibernating"}}, PDs: 3})
}

func TestGenerateIsDeterministic(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		s := generateSeed(seed, 5, "crashB", "crashA")
		require.Equal(t, s.String(), generateSeed(seed, 5, "crashA", "crashB").String())
		back, err := nemesis.ParseSchedule(s.String())
		require.NoError(t, err)
		require.Equal(t, s, back)
	}
	require.NotEqual(t, generateSeed(1, 5).String(), generateSeed(2, 5).String())
}

func TestGenerateIsVariedAndBounded(t *testing.T) {
	t.Parallel()
	const seeds = 400 // nearly every run has a kill, so a smaller sample may have no exception
	runsWith := map[string]int{}
	several := 0
	for seed := range uint64(seeds) {
		s := generateSeed(seed, 5, "crashA", "crashInSnapshot")
		require.NotEmpty(t, s)
		in := map[string]bool{}
		for _, e := range s {
			in[fault.VariantOf(e.Fault)] = true
			require.LessOrEqual(t, e.End(), 18*time.Second, "the end must be quiet")
			require.Equal(t, fault.HasDuration(e.Fault), e.For > 0)
		}
		for name := range in {
			runsWith[name]++
		}
		if len(in) > 2 {
			several++
		}
	}
	for _, f := range simulatedVariants() {
		require.Greater(t, runsWith[f.Name], int(seeds/10*cmp.Or(f.Weight, 1)), f.Name)
		require.Less(t, runsWith[f.Name], seeds, "swarm: %s must be missing in some runs", f.Name)
	}
	require.Greater(t, several, seeds*3/4)
}

// TestIndependentIsolationsVary checks the shares of the kinds of isolation. Patterns choose their
// own stores, so it examines only independent faults.
func TestIndependentIsolationsVary(t *testing.T) {
	t.Parallel()
	var isolated, leaders, pdOut, clientsCut int
	for seed := range uint64(200) {
		g := newGenerator(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), 20*time.Second, 5, storeOptions)
		for _, e := range g.independent(mustParseSelection(t, "partition/store").Variants(), 0) {
			p, ok := e.Fault.(catalog.Partition)
			if !ok || p.OneWay || p.Second != fault.Rest || p.First.Kind == fault.SelectStores {
				continue
			}
			isolated++
			if p.First.Kind == fault.SelectLeader {
				leaders++
			}
			if p.PD == fault.SideOut {
				pdOut++
			}
			if p.Clients != fault.SideBoth {
				clientsCut++
			}
		}
	}
	require.InDelta(t, 0.5, float64(leaders)/float64(isolated), 0.1)
	require.InDelta(t, 1.0/3, float64(pdOut)/float64(isolated), 0.1)
	require.InDelta(t, 0.25, float64(clientsCut)/float64(isolated), 0.1)
}

// TestIndependentFaultsKeepAMajorityUp checks, at the start of each fault, that the active faults
// cannot take down a majority. Chains and blackouts do that on purpose.
func TestIndependentFaultsKeepAMajorityUp(t *testing.T) {
	t.Parallel()
	for _, stores := range []int{3, 4, 5, 9} {
		for seed := range testutil.Seeds[uint64](15, 300) {
			g := newGenerator(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), 20*time.Second, stores, storeOptions)
			s := g.independent(simulatedVariants(), 0)
			for _, e := range s {
				down := 0
				for _, o := range s {
					single := slices.Contains([]string{"kill/store", "crash/at"}, fault.VariantOf(o.Fault)) && fault.Text(fault.UnwrapWhen(o.Fault)) != "kill all"
					if single && o.At <= e.At && e.At <= o.End() {
						down++
					}
				}
				require.LessOrEqual(t, down, (stores-1)/2, "seed %d\n%s", seed, s)
			}
		}
	}
}

// ofNodes returns a schedule without its faults of single clients.
func ofNodes(s nemesis.Schedule) nemesis.Schedule {
	return xslices.Filter(s, func(e fault.Entry) bool {
		_, ofClient := e.Fault.(catalog.ClientFault)
		return !ofClient
	})
}

// TestClientFaultsOutlastLeases checks the schedules of a single server whose clients hold leases.
func TestClientFaultsOutlastLeases(t *testing.T) {
	t.Parallel()
	const lease = 2 * time.Second
	outlasting := map[string]bool{}
	for seed := range uint64(20) {
		families := mustParseSelection(t, "partition, pause, kill")
		s := Schedule(rand.New(rand.NewPCG(seed, 1)), families, 30*time.Second, 1, fault.Options{Lease: lease})
		require.Less(t, len(ofNodes(s)), len(s))
		for _, e := range s {
			if f, ok := e.Fault.(catalog.ClientFault); ok && f.Holder && e.For > lease {
				outlasting[fault.VariantOf(f)] = true
			}
		}
	}
	require.Len(t, outlasting, 3)
}

func TestGenerateForSmallClusters(t *testing.T) {
	t.Parallel()
	for seed := range uint64(50) {
		for _, e := range ofNodes(generateSeed(seed, 1, "crashA")) {
			require.Equal(t, 1, fault.FormOf(fault.UnwrapWhen(e.Fault)).Variant.StoresMin, e)
		}
		for _, e := range generateSeed(seed, 2, "crashA") {
			require.NotEqual(t, "crash/at", fault.VariantOf(e.Fault))
			if k, ok := e.Fault.(catalog.Kill); ok && !k.Nodes.SelectsPD() {
				require.Equal(t, fault.SelectAll, k.Nodes.Kind)
			}
		}
	}
}

func TestGenerateForShortRuns(t *testing.T) {
	t.Parallel()
	families := simulatedVariants()
	for _, f := range families {
		for seed := range uint64(20) {
			rng := rand.New(rand.NewPCG(seed, 2))
			s := Schedule(rng, nemesis.Selection{f.Name}, 20*time.Millisecond, 3, fault.Options{CrashPoints: []string{"crashA", "crashInSnapshot"}, States: []target.TriggerState{{State: "merging", By: "merge"}}, PDs: 3})
			require.NotEmpty(t, s, "%s seed %d", f.Name, seed)
			require.LessOrEqual(t, lengthOf(s), 20*time.Millisecond)
		}
	}
	rng := rand.New(rand.NewPCG(1, 2))
	require.Nil(t, Schedule(rng, nemesis.All(), 0, 3, fault.Options{}))
	require.Nil(t, Schedule(rng, nil, time.Minute, 3, fault.Options{}))
	crashes, err := nemesis.ParseSelection("crash/at")
	require.NoError(t, err)
	require.Nil(t, Schedule(rng, crashes, time.Minute, 3, fault.Options{}), "crash-at without crash points")
	for _, f := range crashes.Variants() {
		require.Contains(t, f.Unavailable(3, fault.Options{}), "needs crash points")
	}
}

// TestGenerateForSinglePD checks that faults on a single-member PD target all of it, and never
// partition it internally.
func TestGenerateForSinglePD(t *testing.T) {
	t.Parallel()
	families, err := nemesis.ParseSelection("kill/pd,partition/pd,transfer-leader/pd")
	require.NoError(t, err)
	require.Contains(t, nemesis.Selection{"transfer-leader/pd"}.Variants()[0].Unavailable(3, fault.Options{PDs: 1}), "needs 2 members")
	for _, pds := range []int{1, 3} {
		seen := map[string]bool{}
		for seed := range uint64(50) {
			for _, e := range Schedule(rand.New(rand.NewPCG(seed, 1)), families, 20*time.Second, 3, fault.Options{PDs: pds}) {
				seen[fault.VariantOf(e.Fault)] = true
				if k, ok := e.Fault.(catalog.Kill); ok {
					seen[fault.Text(k)] = true
				}
				if p, ok := e.Fault.(catalog.Partition); ok {
					seen["members"] = seen["members"] || p.PD == fault.SideOut
					require.True(t, p.PD == fault.SideOut || p.Second.N != 0)
				}
			}
		}
		require.Equal(t, pds > 1, seen["transfer-leader/pd"])
		require.Equal(t, pds > 1, seen["members"])
		require.Equal(t, pds > 1, seen["kill pd leader"])
		require.True(t, seen["kill pd"] && seen["partition/pd"])
	}
}

// TestGenerateTargetsBusyRegions checks that, among thousands of regions, faults hit both those that
// clients use and others.
func TestGenerateTargetsBusyRegions(t *testing.T) {
	t.Parallel()
	busy, others, far := 0, 0, 0
	opts := fault.Options{BusyRegions: []uint64{17, 4711}, Regions: 10_000}
	family, err := nemesis.ParseSelection("transfer-leader/store")
	require.NoError(t, err)
	for seed := range uint64(50) {
		for _, e := range Schedule(rand.New(rand.NewPCG(seed, 1)), family, 20*time.Second, 3, opts) {
			switch r := e.Fault.(catalog.TransferLeader).Region; {
			case r == 17 || r == 4711:
				busy++
			case r >= opts.Regions:
				t.Fatalf("region(%d) of %d", r, opts.Regions)
			default:
				others++
				if r >= opts.Regions/2 {
					far++
				}
			}
		}
	}
	require.InDelta(t, busy, others, float64(busy+others)/5)
	require.InDelta(t, others-far, far, float64(others)/2)
}

// TestGenerateWithoutSpareStores checks that, if every store holds every region, a schedule includes a
// fault that needs no spare store.
func TestGenerateWithoutSpareStores(t *testing.T) {
	t.Parallel()
	changed := 0
	families, err := nemesis.ParseSelection("partition/store,conf-change/joint,conf-change/learner,conf-change/replace,crash/at,corrupt/bit-rot")
	require.NoError(t, err)
	for seed := range uint64(300) {
		generate := func(full bool) nemesis.Schedule {
			opts := fault.Options{FullyReplicated: full, CrashPoints: []string{"crashA"}}
			return ofNodes(Schedule(rand.New(rand.NewPCG(seed, 1)), families, 5*time.Second, 3, opts))
		}
		room := slices.ContainsFunc(generate(false), func(e fault.Entry) bool { return fault.TraitsOf(e.Fault)&fault.NeedsSpareStore == 0 })
		s := generate(true)
		require.True(t, slices.ContainsFunc(s, func(e fault.Entry) bool { return fault.TraitsOf(e.Fault)&fault.NeedsSpareStore == 0 }), "seed %d: %v", seed, s)
		if room {
			require.Equal(t, generate(false), s, "nothing else changes")
			continue
		}
		changed++
		for _, e := range s {
			require.LessOrEqual(t, e.At+e.For, 4*time.Second)
		}
	}
	require.Positive(t, changed)
}

// TestShortSchedulesTakeEffect checks that a short schedule includes a fault that takes effect in any
// cluster state.
func TestShortSchedulesTakeEffect(t *testing.T) {
	t.Parallel()
	few := 0
	for seed := range uint64(300) {
		duration := time.Duration(1+seed%5) * time.Second
		s := ofNodes(Schedule(rand.New(rand.NewPCG(seed, 3)), nemesis.All(), duration, 5, fault.Options{}))
		if len(s) > fewFaults {
			continue
		}
		few++
		require.True(t, len(s) == fewFaults || slices.ContainsFunc(s, func(e fault.Entry) bool { return fault.TraitsOf(e.Fault)&fault.AlwaysEffective != 0 }), "seed %d: %v", seed, s)
		require.LessOrEqual(t, lengthOf(s), duration)
	}
	require.Positive(t, few)
	s := Schedule(rand.New(rand.NewPCG(1, 3)), nemesis.Selection{catalog.LeaderTransfers.Name}, time.Second, 5, fault.Options{})
	require.NotEmpty(t, s)
	for _, e := range s {
		require.IsType(t, catalog.TransferLeader{}, e.Fault, "only the requested family is used")
	}
}

// TestGenerateForLongRuns checks that faults continue to the end of a long run without exceeding the
// schedule's size limit.
func TestGenerateForLongRuns(t *testing.T) {
	t.Parallel()
	for _, d := range []time.Duration{time.Hour, 24 * time.Hour} {
		for seed := range uint64(2) {
			s := Schedule(rand.New(rand.NewPCG(seed, 0)), nemesis.All(), d, 5, fault.Options{})
			require.LessOrEqual(t, len(s), nemesis.GeneratedMax)
			latest := slices.MaxFunc(s, func(a, b fault.Entry) int { return cmp.Compare(a.At, b.At) }) // s is not sorted
			require.Greater(t, latest.At, d*99/100)
		}
	}
}

// GenerateFor is like [Schedule], but derives the store count and options from t.
func GenerateFor(rng *rand.Rand, families nemesis.Selection, duration time.Duration, t target.Target) nemesis.Schedule {
	return Schedule(rng, families, duration, len(target.StoresOf(t)), fault.OptionsFor(t))
}
