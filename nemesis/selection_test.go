package nemesis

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
	"ordeal/nemesis/target"
)

func TestParseSelection(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		"all":                            "all",
		"none":                           "none",
		"split, kill,split":              "kill,split",
		"split/batch,split/single":       "split",
		"conf-change/joint,kill/pd,kill": "kill,conf-change/joint",
	} {
		require.Equal(t, want, mustParseSelection(t, list).String())
	}
	for list, want := range map[string]string{
		"kill,fire":       `unknown nemesis "fire" (valid: all, none, partition, kill,`,
		"":                `unknown nemesis "" (valid: all`,
		"leader-transfer": "(did you mean transfer-leader?)",
		"rot":             "(did you mean corrupt/bit-rot?)",
		"kill,all":        `nemesis "all" cannot be combined with others in "kill,all"`,
		"split/fire":      "(valid: split/single, split/batch)",
		"joint":           "(did you mean conf-change/joint?)",
		conditionsName:    "unknown nemesis",
	} {
		_, err := ParseSelection(list)
		require.ErrorContains(t, err, want)
		_, err = ParsePlan("then contention nemesis(" + list + ")")
		require.ErrorContains(t, err, want)
	}
}

func TestVariantsAreNamedAfterTheirFamilies(t *testing.T) {
	t.Parallel()
	var names []string
	for _, f := range Families {
		for _, v := range f.Variants {
			require.Equal(t, f.Name, FamilyOf(v.Name))
			require.NotContains(t, names, v.Name)
			require.NotEmpty(t, v.About, v.Name)
			names = append(names, v.Name)
		}
	}
}

// TestOnlyNamedVariantsAreMissed checks that a family is reported as unavailable only if all of it is.
func TestOnlyNamedVariantsAreMissed(t *testing.T) {
	t.Parallel()
	available, reasons := Selection{"kill", "restart/store", "clock"}.Available(1, OptionsFor(bareTarget{newFake(1)}))
	require.True(t, available.Includes("kill/store"))
	require.False(t, available.Includes("kill"))
	require.Equal(t, []string{
		"restart/store needs 3 stores, but the cluster has 1",
		"clock is not available here: this system does not support clock jumps",
	}, reasons)
}

// generateAll returns the faults that all generators make of a selection, for a store and for a server.
func generateAll(seed uint64, s Selection) (all Schedule) {
	store := storeOptions
	store.LossyStart = true
	store.States = append([]target.TriggerState{{State: "pd-reserved"}, {State: "merging", By: "merge"}}, store.States...)
	leased := store
	leased.Lease = time.Second
	for _, opts := range []Options{store, leased, OptionsFor(newProcessTarget(5))} {
		rng := rand.New(rand.NewPCG(seed, 6))
		plan := Plan{Schedule: Generate(rng, s, 10*time.Second, 5, opts)}.WithUnreliableNetwork(seed, s, time.Second, opts)
		all = slices.Concat(all, plan.Entries(), GenerateRace(rng, s, 0, 5, opts), GenerateHandover(rng, s, 0, 5, opts))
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
	names := xslices.SortedSet(append(xslices.Map(allVariants, func(v Variant) string { return v.Name }), All()...))
	rng := rand.New(rand.NewPCG(1, 1))
	for _, name := range names {
		for seed := range testutil.Seeds[uint64](3, 30) {
			s := Selection{name}
			for range seed % 3 * 3 {
				s = append(s, names[rng.IntN(len(names))])
			}
			schedule := generateAll(rng.Uint64(), s)
			if s.Includes(failpointFaults.Name) { // a trap includes the change that leads to its failpoint
				causes := xslices.Map(storeOptions.CrashPoints, causeOfFailpoint)
				causes = append(causes, xslices.Map(storeOptions.ErrorPoints, causeOfFailpoint)...)
				s = append(s, xslices.Filter(causes, func(cause string) bool { return cause != "" })...)
			}
			for _, e := range schedule {
				require.True(t, s.Includes(VariantOf(e.Fault)) && s.permits(e.Fault), "%v: %v", s, e)
				text := Text(e.Fault)
				for family, pattern := range evidence {
					require.False(t, pattern.MatchString(text) && len(s.Intersect(Selection{family})) == 0, "%v: %v", s, e)
				}
			}
		}
	}
}

func TestFamilyHasAllItsVariantsAndConditions(t *testing.T) {
	t.Parallel()
	var all strings.Builder
	for seed := range uint64(10) {
		all.WriteString(generateAll(seed, Selection{"conf-change"}).String())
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
		require.Equal(t, FamilyOf(variant), record.Kind)
		require.NotContains(t, record.Fault, record.Kind)
	}
}

func TestCrashSelectsTheKillsOfNodes(t *testing.T) {
	t.Parallel()
	crash := mustParseSelection(t, "crash,kill/store")
	require.Equal(t, "crash", crash.String())
	require.True(t, crash.Includes("kill/store") && crash.Includes("kill/pd"))
	require.False(t, crash.Includes("kill/client"))
	require.Equal(t, "crash", crash.NameFor("kill/store"))
	require.Equal(t, "kill", All().NameFor("kill/store"))

	targeted := mustParseSelection(t, "crash/at,crash/on")
	require.Equal(t, "crash/at,crash/on", targeted.String())
	require.False(t, targeted.Includes("kill/store"))
}

func TestNamingCrashPlansOneInEveryRun(t *testing.T) {
	t.Parallel()
	for _, opts := range []Options{{}, {Light: true}, OptionsFor(newProcessTarget(3))} {
		for _, list := range []string{"crash", "partition,crash,pause,net,disk,clock"} {
			for seed := range uint64(30) {
				s := Generate(rand.New(rand.NewPCG(seed, 0)), mustParseSelection(t, list), 4*time.Second, 3, opts)
				require.Regexp(t, `(?m)s kill all$`, s.String(), "%s, seed %d", list, seed)
			}
		}
	}
}
