package runner

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"ordeal/cluster/simtest"
	"ordeal/harness"
)

// Shrink makes the failed run of a folder as small as it can within a limit of wall-clock time, not counting the time
// to build a worker. The small run gets a folder of its own. A run that this
// workshop has not made is repeated first.
func (w *Launcher) Shrink(ctx context.Context, dir string, limit time.Duration, made bool) (found FailedRun,
	err error) {
	cfg, summary, err := simtest.ReadConfig(dir)
	if err != nil {
		return found, err
	}
	small := filepath.Join(dir, harness.SmallFolder)
	if err := CheckFolder(small); err != nil {
		return found, err
	}
	b, err := w.worker(ctx)
	if err != nil {
		return found, err
	}
	if err := b.Need(cfg.Bug); err != nil {
		return found, err
	}
	pool := NewPool(b, runtime.NumCPU())
	defer pool.Close()
	from := FailedRun{Config: cfg, Summary: summary}
	if !made {
		if from.Summary, err = repeat(ctx, pool, from); err != nil {
			return found, err
		}
	}
	if found, err = search(ctx, w.Console, pool, from, limit); err != nil {
		return found, err
	}
	found.Config.Out = small
	if found.Summary, err = pool.Run(ctx, found.Config, func(simtest.Progress) {}); err != nil {
		return found, err
	}
	return found, harness.LinkSmaller(dir, Size(found))
}

// repeat makes the run again, since the code may have changed, and the summary of an older version may lack the kind of
// failure.
func repeat(ctx context.Context, pool *Pool, from FailedRun) (*simtest.Summary, error) {
	from.Config.Out = ""
	again, err := pool.Run(ctx, from.Config, func(simtest.Progress) {})
	if err != nil {
		return nil, err
	}
	if again.Verdict != from.Summary.Verdict {
		return nil, simtest.Usagef("the run ended %s and now ends %s, so it can't be made smaller: the code or "+
			"the schedule has changed since",
			from.Summary.Verdict, again.Verdict)
	}
	return again, nil
}

// search makes a run smaller until the limit.
func search(ctx context.Context, console *harness.Console, pool *Pool, from FailedRun, limit time.Duration) (FailedRun,
	error) {
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	s := &Shrinker{
		Run: pool.RunUntil,
		Told: func(p ShrinkProgress) {
			if p.Less != "" {
				console.Status(fmt.Sprintf("%.0fs, %d runs: %s", time.Since(began).Seconds(), p.Made, Size(p.Best)))
			}
		},
	}
	found, err := s.Shrink(within, from)
	console.Done()
	if err == nil {
		err = ctx.Err()
	}
	return found, err
}
