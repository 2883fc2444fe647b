package simtest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// lateCheck is the store with a check that objects to the first write, but only at its store's next tick.
type lateCheck struct{ system }

// Extend implements harness.Extender.
func (s lateCheck) Extend(handle *harness.Handle) harness.Extension {
	var found *checker.Violation
	var wrote event.Wrote
	event.On(&s.r.Observer.Stores.Wrote, func(e event.Wrote) {
		if wrote.Store == 0 && len(e.Value) > 0 {
			wrote = event.Wrote{Store: e.Store, Key: []byte(string(e.Key))}
		}
	})
	event.On(&s.r.Observer.Stores.Ticked, func(e event.Ticked) {
		if found != nil || e.Store != wrote.Store {
			return
		}
		found = checker.Property{Title: "late"}.Violation("%s has %s", phrase.Store(e.Store), phrase.Key(wrote.Key))
		for client := range 2 {
			found.Witnesses = append(found.Witnesses, checker.Op{Client: client, Return: s.r.World.Now()})
		}
		handle.Violate(found)
	})
	return s.system.Extend(handle)
}

func TestFailureNamesItsCheckAndTheCodeThatDidTheDamage(t *testing.T) {
	t.Parallel()
	execute := func(in *runs.Inspection) *runs.Summary {
		cfg := Config{Workload: "register", Duration: 500 * time.Millisecond, Stores: 3, Replicas: 3, Regions: 1, Clients: 2}
		c := harness.Config{Config: cfg.Encode().WithSchedule("+0.4s transfer-leader region(0) to(0)")}
		c.System, c.Out, c.Inspection = lateCheck{system{r: assembleRun(cfg)}}, t.TempDir(), in
		s, err := harness.Execute(c)
		require.NoError(t, err)
		return s
	}
	recorded := execute(nil)
	require.Len(t, recorded.Code, 2)
	require.Regexp(t, `^checked at: cluster/simtest/sites_test.go:\d+ `, recorded.Code[0])
	require.Regexp(t, `^detected in: system/store/tick.go:\d+ onTick ← turn.go:\d+ handle`, recorded.Code[1])

	replayed := execute(runs.NewInspection(recorded))
	require.Equal(t, recorded.TraceHash, replayed.TraceHash)
	require.Equal(t, recorded.Code, replayed.Code[:2])
	require.Regexp(t, `^ran on s\d at [\d.]+ s \(last write of the key\): system/store/overlay.go:\d+ put .* applyOps`,
		replayed.Code[2])
	for _, file := range []string{runs.ReportFile, runs.IssueFile} {
		text, err := os.ReadFile(filepath.Join(replayed.RunDir, file))
		require.NoError(t, err)
		for _, line := range replayed.Code {
			require.Contains(t, string(text), line, file)
		}
	}

	page, err := runs.ReadReportData(replayed.RunDir)
	require.NoError(t, err)
	proposed := xslices.Filter(page.Inspected.Attempts, func(a report.Attempt) bool { return a.Did == "proposed" })
	require.NotEmpty(t, proposed)
	for _, a := range proposed {
		require.NotEqual(t, "get", a.Call)
	}
}
