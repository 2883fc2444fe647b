package search

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
)

// checkReplay repeats the simulated run s, which Run must have returned, and inspects it. If the replay
// reproduces s, checkReplay adds what it has observed to s and its files. Otherwise it sets s.Divergence, adds
// that to the run's summary and report, and keeps the files of the replay in the subdirectory ReplayDir.
//
// It does nothing for a run in real time or if ctx ends first. It returns an error only if it cannot update the
// files.
func (sr *Searcher) checkReplay(ctx context.Context, s *runs.Summary) (err error) {
	defer runs.RecoverInternal(&err)
	c := s.Config
	if c.Wall {
		return nil
	}
	c.Trace = ""
	c.OnProgress = nil
	if c.Out != "" {
		c.Inspection = runs.NewInspection(s)
		c.Out = filepath.Join(c.Out, runs.ReplayDir)
		c.DeferReport = true // the directory is removed unless the replay diverges
	}

	sr.Console.Status("replaying " + s.Title())
	again, err := sr.Run(ctx, c)
	switch {
	case err != nil && ctx.Err() != nil: // an interrupted replay shows nothing
	case runs.IsDiskFull(err):
		return err
	case err != nil:
		s.Divergence = err.Error()
	case again.Kind == known.KindInternal:
		s.Divergence = again.Reasons[0]
	case !again.Reproduces(s):
		s.Divergence = fmt.Sprintf("recorded trace %q (%s), replayed trace %q (%s)",
			s.TraceHash, s.Verdict, again.TraceHash, again.Verdict)
		if c.Out != "" {
			s.Divergence += firstDifferentTurn(s.RunDir, c.Out)
		}
	}

	if c.Out == "" {
		return nil
	}
	if s.Divergence == "" {
		adoptErr := runs.AdoptInspection(s, s.RunDir, c.Out)
		return errors.Join(adoptErr, runs.WriteSummary(s.RunDir, s), runs.RemoveRun(c.Out))
	}
	summaryErr := runs.WriteSummary(s.RunDir, s)
	reportErr := runs.UpdateReport(s.RunDir, func(page *report.Data) {
		page.Divergence = runs.DivergenceWarning(s.Divergence)
	})
	deferredErr := runs.UpdateReport(c.Out, func(*report.Data) {})
	return errors.Join(summaryErr, reportErr, deferredErr)
}
