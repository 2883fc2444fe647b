package simtest

import (
	"ordeal/checker"
	"ordeal/harness"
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
	h.OnProgress = func(harness.Progress) {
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
func (r *testRun) Failures() []harness.Failure { return r.Summary().Failures }
