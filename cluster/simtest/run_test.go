package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
)

// testRun is a run that a test drives itself, in order to reach its components. It writes no files.
type testRun struct {
	*run
	// Prepared is nil until Prepare has succeeded.
	*harness.Prepared
	// onProgress, if not nil, is called whenever the harness polls the run.
	onProgress func()
}

// newRun returns a run that has not been prepared.
func newRun(cfg Config) *testRun { return &testRun{run: assembleRun(cfg)} }

// Prepare creates the cluster and the plan.
func (r *testRun) Prepare() (err error) {
	h := r.Config.Encode()
	h.OnProgress = func(runs.Progress) {
		if r.onProgress != nil {
			r.onProgress()
		}
	}
	r.Prepared, err = r.prepare(h)
	return err
}

// Close releases the run, even if it was not prepared.
func (r *testRun) Close() error {
	if r.Prepared == nil {
		return nil
	}
	return r.Prepared.Close()
}

// Verdict returns the verdict so far.
func (r *testRun) Verdict() checker.Verdict { return r.Summary().Verdict }

// Failures returns the findings so far, the most informative first.
func (r *testRun) Failures() []known.Failure { return r.Summary().Failures }

// singleStep is the store without its checks, and with one kind of step that ends the run.
type singleStep struct {
	system
	perform func()
}

// Extend implements harness.Extender.
func (s singleStep) Extend(handle *harness.Handle) harness.Extension {
	extension := s.system.Extend(handle)
	run := func(step *harness.StepRun) error {
		defer handle.End()
		s.r.Step = &state.CurrentStep{StepRun: step}
		return s.r.Perform(s.perform)
	}
	return harness.Extension{
		Start:   harness.Phase{harness.Check{Run: s.r.start}},
		Healed:  harness.Phase{unnamed(handle.StopClients), harness.Steps{{Name: "test", Run: run}}},
		Monitor: extension.Monitor,
		Revise:  extension.Revise,
	}
}

// playStep starts the cluster, and calls perform as a step that follows the shortest of workloads.
func (r *testRun) playStep(t *testing.T, perform func()) {
	t.Cleanup(func() { require.NoError(t, r.Close()) })
	h := harness.Config{Config: r.Config.Encode().WithSchedule("then test")}
	h.Duration = time.Millisecond
	h.System = singleStep{system: system{r: r.run}, perform: perform}
	var err error
	r.Prepared, err = harness.Prepare(h)
	require.NoError(t, err)
	r.Play()
}
