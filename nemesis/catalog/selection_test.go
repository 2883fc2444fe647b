package catalog_test

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/nemesis/target"
)

// TestOnlyNamedVariantsAreMissed checks that a family is reported as unavailable only if all of it is.
func TestOnlyNamedVariantsAreMissed(t *testing.T) {
	t.Parallel()
	available, reasons := nemesis.Selection{"kill", "restart/store", "clock"}.Available(1, fault.OptionsFor(bareTarget{newFake(1)}))
	require.True(t, available.Includes("kill/store"))
	require.False(t, available.Includes("kill"))
	require.Equal(t, []string{
		"restart/store needs 3 stores, but the cluster has 1",
		"clock is not available here: this system does not support clock jumps",
	}, reasons)
}

// generateAll returns the faults that all generators make of a selection, for a store and for a server.
func generateAll(seed uint64, s nemesis.Selection) (all nemesis.Schedule) {
	store := storeOptions
	store.LossyStart = true
	store.States = append([]target.TriggerState{{State: "pd-reserved"}, {State: "merging", By: "merge"}}, store.States...)
	leased := store
	leased.Lease = time.Second
	for _, opts := range []fault.Options{store, leased, fault.OptionsFor(newProcessTarget(5))} {
		rng := rand.New(rand.NewPCG(seed, 6))
		plan := generate.WithUnreliableNetwork(nemesis.Plan{Schedule: generate.Schedule(rng, s, 10*time.Second, 5, opts)}, seed, s, time.Second, opts)
		all = slices.Concat(all, plan.Entries(), generate.Race(rng, s, 0, 5, opts), generate.Handover(rng, s, 0, 5, opts))
	}
	return all
}

// TestSelectionIsAnUpperBound tests each family and each variant alone, and random sets of them. It also
// examines the texts of the faults, so that it does not rely on permits alone.
func TestSelectionIsAnUpperBound(t *testing.T) {
	t.Parallel()
	evidence := map[string]*regexp.Regexp{
		"kill":        regexp.MustCompile(`\bkill\b|racing disk`),
		"split":       regexp.MustCompile(`\bsplit\b|merge into`),
		"merge":       regexp.MustCompile(`\bmerged?\b`),
		"conf-change": regexp.MustCompile(`conf-change|racing (source|target)|newcomer|removal| sent$`),
		"disk":        regexp.MustCompile(`\bdisk\b`),
	}
	names := xslices.SortedSet(append(xslices.Map(catalog.Variants, func(v fault.Variant) string { return v.Name }), nemesis.All()...))
	rng := rand.New(rand.NewPCG(1, 1))
	for _, name := range names {
		for seed := range testutil.Seeds[uint64](3, 30) {
			s := nemesis.Selection{name}
			for range seed % 3 * 3 {
				s = append(s, names[rng.IntN(len(names))])
			}
			schedule := generateAll(rng.Uint64(), s)
			if s.Includes(catalog.FailpointFaults.Name) { // a trap includes the change that leads to its failpoint
				causes := xslices.Map(storeOptions.CrashPoints, catalog.CauseOfFailpoint)
				causes = append(causes, xslices.Map(storeOptions.ErrorPoints, catalog.CauseOfFailpoint)...)
				s = append(s, xslices.Filter(causes, func(cause string) bool { return cause != "" })...)
			}
			for _, e := range schedule {
				require.True(t, s.Includes(fault.VariantOf(e.Fault)) && s.Permits(e.Fault), "%v: %v", s, e)
				text := fault.Text(e.Fault)
				for family, pattern := range evidence {
					require.False(t, pattern.MatchString(text) && len(s.Intersect(nemesis.Selection{family})) == 0, "%v: %v", s, e)
				}
			}
		}
	}
}

func TestFamilyHasAllItsVariantsAndConditions(t *testing.T) {
	t.Parallel()
	var all strings.Builder
	for seed := range uint64(10) {
		all.WriteString(generateAll(seed, nemesis.Selection{"conf-change"}).String())
	}
	for _, text := range []string{"s conf-change add", "s joint ", "s learner ", "s replace ", "s when "} {
		require.Contains(t, all.String(), text)
	}
}

// TestRecordsKeepTheirVerbs protects the rules for known failures, whose key fault is matched against this
// text. If it named the family, a rule for stalls of a disk would also excuse a file error.
func TestRecordsKeepTheirVerbs(t *testing.T) {
	t.Parallel()
	for line, variant := range map[string]string{
		"for 1s file-error all":                               "disk/file-error",
		"for 1s hold tasks all":                               "pause/hold",
		"for 1s evict-leader all":                             "transfer-leader/evict",
		"for 1s wipe pd leader":                               "corrupt/pd",
		"reconfigure all pick(1)":                             "restart/reconfigure",
		"other-cluster region(0)":                             "net/other-cluster",
		"when split within 1s: learner region(0) on(0) stays": "conf-change/learner",
	} {
		record := run(t, newFake(3), "+1s "+line)[0]
		require.Equal(t, variant, record.Variant)
		require.Equal(t, fault.FamilyOf(variant), record.Kind)
		require.NotContains(t, record.Fault, record.Kind)
	}
}

func TestNamingCrashPlansOneInEveryRun(t *testing.T) {
	t.Parallel()
	for _, opts := range []fault.Options{{}, {Light: true}, fault.OptionsFor(newProcessTarget(3))} {
		for _, list := range []string{"crash", "partition,crash,pause,net,disk,clock"} {
			for seed := range uint64(30) {
				s := generate.Schedule(rand.New(rand.NewPCG(seed, 0)), mustParseSelection(t, list), 4*time.Second, 3, opts)
				require.Regexp(t, `(?m)s kill all$`, s.String(), "%s, seed %d", list, seed)
			}
		}
	}
}
