package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest"
)

// Pool is a fixed number of worker processes. Its methods may be called from any goroutine.
type Pool struct {
	binary  *Binary
	silence time.Duration
	// recycle is the number of runs after which a worker is replaced, 0 for never.
	recycle int
	// idle holds the idle workers; nil stands for one that was not started yet.
	idle chan *process
}

// NewPool returns a pool of so many workers, which start when they are first needed.
func NewPool(b *Binary, workers int) *Pool {
	p := &Pool{binary: b, silence: silenceMax, idle: make(chan *process, workers)}
	for range workers {
		p.idle <- nil
	}
	return p
}

// Close ends the workers. No Run may be active or follow.
func (p *Pool) Close() {
	for range cap(p.idle) {
		if w := <-p.idle; w != nil {
			w.stop()
		}
	}
}

// Run makes one run in an idle worker, and waits for one if need be. If cfg.Out is set, the folder is made anew (see
// CheckFolder). If the worker dies, the summary says FAIL, and the folder has what the worker printed; if it hangs,
// UNKNOWN. The error is a UsageError, that of ctx, or that the folder can't be written.
func (p *Pool) Run(ctx context.Context, cfg simtest.Config, progress func(simtest.Progress)) (*simtest.Summary,
	error) {
	var w *process
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case w = <-p.idle:
	}
	defer func() { p.idle <- w }()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if cfg.Out != "" {
		if err := openFolder(cfg); err != nil {
			return nil, err
		}
	}
	if w == nil {
		started, err := startProcess(p.binary)
		if err != nil {
			return nil, err
		}
		w = started
	}
	began := time.Now()
	s, err := w.run(ctx, cfg, p.silence, progress)
	if err == nil {
		if cfg.Out != "" && s.RunDir == "" {
			if err := os.RemoveAll(cfg.Out); err != nil {
				return nil, fmt.Errorf("remove the folder of a run that ended OK: %w", err)
			}
		}
		if p.recycle > 0 && w.jobs >= p.recycle {
			w.stop()
			w = nil
		}
		return s, nil
	}
	var crash *crashError
	var own *runError
	switch {
	case simtest.IsUsage(err), errors.As(err, &own):
		// The worker can go on.
	case errors.As(err, &crash):
		w.discard()
		w = nil
	default:
		w.stop()
		w = nil
	}
	s, err = closeFailed(cfg, err)
	if s != nil {
		s.WallS = time.Since(began).Seconds()
	}
	return s, err
}

// Result is a configuration with the summary of its run.
type Result struct {
	Config simtest.Config
	// Summary is nil if the run was not made, or not finished.
	Summary *simtest.Summary
}

// errSearchOver ends all runs when one has failed, with untilFail, or when the time for them is up.
var errSearchOver = errors.New("the search is over")

// RunAll makes runs, one a worker at a time, and reports them to watch. The results are in the order of the
// configurations; some are empty if an error or ctx ended it early. With untilFail the first run that fails does.
func (p *Pool) RunAll(ctx context.Context, cfgs []simtest.Config, watch *Monitor, untilFail bool) ([]Result, error) {
	results := make([]Result, len(cfgs))
	for i, cfg := range cfgs {
		results[i].Config = cfg
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var wg sync.WaitGroup
	for range cap(p.idle) {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(cfgs); i = int(next.Add(1)) - 1 {
				s, err := p.Run(ctx, cfgs[i], func(g simtest.Progress) { watch.progress(i, g) })
				if err != nil {
					cancel(err)
					return
				}
				results[i].Summary = s
				watch.finish(i, s)
				if untilFail && s.Verdict == checker.FAIL {
					cancel(errSearchOver)
				}
			}
		})
	}
	wg.Wait()
	return results, context.Cause(ctx)
}

// RunUntil makes runs, one a worker at a time, until one of them fits, and returns its index and summary. If none
// does, or ctx ends first, there is no summary, and no error for that.
func (p *Pool) RunUntil(ctx context.Context, cfgs []simtest.Config, fits func(*simtest.Summary) bool) (int,
	*simtest.Summary, error) {
	within, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	next := make(chan int, len(cfgs))
	for i := range cfgs {
		next <- i
	}
	close(next)
	var mu sync.Mutex
	found, at := (*simtest.Summary)(nil), 0
	var wg sync.WaitGroup
	for range cap(p.idle) {
		wg.Go(func() {
			for i := range next {
				s, err := p.Run(within, cfgs[i], func(simtest.Progress) {})
				if err != nil {
					cancel(err)
					return
				}
				mu.Lock()
				if found == nil && within.Err() == nil && fits(s) {
					found, at = s, i
					cancel(errFound)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if err := context.Cause(within); err != nil && found == nil && ctx.Err() == nil {
		return 0, nil, err
	}
	return at, found, nil
}

// errFound ends the other runs when one fits.
var errFound = errors.New("a run fits")
