package simtest

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/knobs"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/testutil"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/workloads"
)

// fuzzConfig returns the configuration of a FuzzSchedule run. The run is short, because the fuzzer
// aborts after ten seconds. It has spare stores so that replicas can move, and few clients so that
// most new coverage comes from the faults.
func fuzzConfig(workload byte, seed uint16, faults []byte) Config {
	all := workloads.Defaults()
	cfg := state.Config{
		Workload: all[int(workload)%len(all)], Seed: uint64(seed), Duration: 1500 * time.Millisecond,
		Stores: 5, Replicas: 3, Regions: 3, Clients: 4,
	}
	members := knobs.Generate(cfg.KnobParams()).PDs
	schedule := generate.FromBytes(faults, nemesis.All(), cfg.Duration, cfg.Stores, fault.Options{
		Clients: cfg.Clients,
		PDs:     members,
	})
	if cfg.Schedule = schedule.String(); cfg.Schedule != "" {
		cfg.Nemesis = nemesisNames()
	}
	return cfg
}

// FuzzSchedule derives a fault schedule from the input and checks that the run passes. The fuzzer
// keeps inputs that reach new code in stores, PD or clients.
//
// The options list no failpoints, so the crash-at faults are never generated.
//
// Each input is a whole run, so search with -fuzzminimizetime=10x. After a failure,
// -run=FuzzSchedule/NAME writes that run to out/FuzzSchedule/NAME, for `ordeal replay`.
func FuzzSchedule(f *testing.F) {
	// Add a seed input for each fault variant (a sample in short mode), alone and with a power
	// loss. The inputs in testdata came from fuzzing.
	for i := 0; i < len(nemesis.All().Variants()); i += testutil.Size(8, 1) {
		variant := byte((i*256 + 128) / len(nemesis.All().Variants()))
		f.Add(byte(i), uint16(i), []byte{90, 200, variant, 7, 1, 3, 2, 9, 60, 120, 70, 40, 5, 1, 2, 3})
	}
	f.Fuzz(func(t *testing.T, workload byte, seed uint16, faults []byte) {
		cfg := fuzzConfig(workload, seed, faults)
		s, err := Execute(cfg.Encode())
		require.NoError(t, err)
		switch {
		case s.Verdict == checker.OK:
		case s.Verdict == checker.INCONCLUSIVE && !s.Undecided():
			t.Skip(strings.Join(s.Reasons, "; "))
		default:
			t.Errorf("%s %s seed %d: %s\nkind: %s\nschedule:\n%s%s", s.Verdict, s.Workload, s.Seed,
				strings.Join(s.Reasons, "; "), s.Kind, cfg.Schedule, saveFuzzFailure(t, cfg))
		}
	})
}

// saveFuzzFailure writes the output directory of a failed run, for `ordeal replay` and `ordeal
// replay -shrink`, and returns instructions. It writes nothing while fuzzing, because minimizing an
// input produces many failing runs.
func saveFuzzFailure(t *testing.T, cfg Config) string {
	if f := flag.Lookup("test.fuzz"); f == nil || f.Value.String() != "" {
		return "rerun this test with the input that the fuzzer wrote to get a directory for replay and shrinking"
	}
	h := cfg.Encode()
	h.Out = filepath.Join("../..", runs.DefaultOut, t.Name())
	searcher := search.Searcher{Name: "ordeal run", InProcess: harness.InProcess(system{r: assembleRun(cfg)})}
	_, err := searcher.Run(t.Context(), h)
	require.NoError(t, err)
	return "replay: go run ./cmd/ordeal replay " + filepath.ToSlash(filepath.Join(runs.DefaultOut, t.Name()))
}

// FuzzSummary checks that reading an arbitrary summary yields either a usage error (see
// runs.IsUsage), or a valid configuration whose summary survives a round trip.
func FuzzSummary(f *testing.F) {
	good := runs.Summary{Workload: "register", Seed: 7, Verdict: checker.OK, Config: fuzzConfig(0, 7, nil).Encode()}
	b, err := json.Marshal(&good)
	require.NoError(f, err)
	f.Add(b, "+1s for 1s kill all\n")
	f.Add([]byte(strings.Replace(string(b), "register", "all", -1)), "")
	f.Add(b[:len(b)/2], "dance")
	f.Fuzz(func(t *testing.T, summary []byte, schedule string) {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, runs.SummaryFile), summary, 0o644))
		require.NoError(t, os.WriteFile(filepath.Join(dir, runs.ScheduleFile), []byte(schedule), 0o644))
		s, err := runs.ReadSummary(dir)
		if err != nil {
			require.True(t, runs.IsUsage(err), "%v", err)
			return
		}
		require.NoError(t, runs.WriteSummary(dir, s))
		twice, err := runs.ReadSummary(dir)
		require.NoError(t, err)
		want, err := json.Marshal(s)
		require.NoError(t, err)
		got, err := json.Marshal(twice)
		require.NoError(t, err)
		require.JSONEq(t, string(want), string(got))
		if _, err := state.Decode(s.Config); err != nil {
			require.True(t, runs.IsUsage(err), "%v", err)
		}
	})
}
