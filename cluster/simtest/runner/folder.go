package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

// CheckFolder checks that a run may write dir: it must be missing, empty, or the folder of an earlier run, which is
// then replaced. The error is a UsageError.
func CheckFolder(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return simtest.Usagef("folder %s cannot be written: %v; want another -out", dir, err)
	}
	for _, e := range entries {
		if e.Name() == harness.SummaryFile {
			return nil
		}
	}
	if len(entries) > 0 {
		return simtest.Usagef("folder %s exists and has no %s, so it is not replaced: move it, or choose another "+
			"-out",
			dir, harness.SummaryFile)
	}
	return nil
}

// openFolder makes an empty folder for a run, in place of that of an earlier run. Its first summary says that the run
// has not ended, so that the folder is known as a run's even if the run is killed.
func openFolder(cfg simtest.Config) error {
	if err := CheckFolder(cfg.Out); err != nil {
		return err
	}
	if err := os.RemoveAll(cfg.Out); err != nil {
		return fmt.Errorf("replace the earlier run: %w", err)
	}
	if err := os.MkdirAll(cfg.Out, 0o755); err != nil {
		return simtest.Usagef("folder %s cannot be made: %v; want another -out", cfg.Out, err)
	}
	return harness.WriteSummary(cfg.Out, without(cfg, checker.INCONCLUSIVE, "the run has not ended"))
}

// without is the summary of a run that came to no verdict.
func without(cfg simtest.Config, v checker.Verdict, reason string) *simtest.Summary {
	return &simtest.Summary{Flags: cfg.Flags(), Summary: harness.Summary{
		Workload: cfg.Workload, Seed: cfg.Seed, RunDir: cfg.Out,
		Verdict: v, Reasons: []string{reason}, Faults: []simtest.Fault{}, Revision: builtFrom(), Go: runtime.Version(),
	}}
}

// closeFailed turns the error of a run into its summary, or returns it if it concerns all runs.
func closeFailed(cfg simtest.Config, err error) (*simtest.Summary, error) {
	var crash *crashError
	var own *runError
	var s *simtest.Summary
	switch {
	case errors.As(err, &crash) && crash.stuck:
		s = without(cfg, checker.UNKNOWN, crash.reason)
	case errors.As(err, &crash):
		s = without(cfg, checker.FAIL, crash.reason)
		s.DetectedBy = harness.PanicSite(crash.stderr)
	case errors.As(err, &own):
		s = without(cfg, checker.UNKNOWN, "the run could not be made: "+own.text)
	default:
		if cfg.Out != "" && (simtest.IsUsage(err) || errors.Is(err, context.Canceled)) {
			// It has nothing to show.
			err = errors.Join(err, os.RemoveAll(cfg.Out))
		}
		return nil, err
	}
	if cfg.Out == "" {
		return s, nil
	}
	if crash != nil {
		if err := os.WriteFile(filepath.Join(cfg.Out, harness.CrashFile), []byte(crash.stderr), 0o644); err != nil {
			return nil, fmt.Errorf("save what the worker printed: %w", err)
		}
	}
	return s, harness.WriteSummary(cfg.Out, s)
}
