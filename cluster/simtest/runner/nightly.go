package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

const (
	// recycleAfter is the number of runs after which a worker is replaced, so that a leak does not last all night.
	recycleAfter = 500
	// workerMemory is the memory limit of a worker's garbage collector, whatever GOGC says.
	workerMemory = "GOMEMLIMIT=1GiB"
	// saveEvery is how often state and page are written. After a power loss, later runs are repeated.
	saveEvery = 10 * time.Second
)

// Night is a night of testing: runs with fresh seeds until the time is up.
type Night struct {
	// Workloads are run in turn with each seed; Base is common to all runs.
	Workloads []string
	Base      simtest.Config
	// Seed is the first seed of a new night. A resumed one has its own.
	Seed uint64
	// Shard of Shards takes the seeds that have this remainder when divided by Shards.
	Shard, Shards int
	// For is the length of a night in wall-clock time, without interruptions; Runs bounds its runs, 0 for no bound.
	For  time.Duration
	Runs uint64
	// Out is the folder of the night.
	Out string
	// System is a real system that is tried in simulated time, as `ordeal test` takes it; "" for our own store, with all that
	// only its runs have.
	System string
	// Notify is a command for the shell that is told of each new kind of failure, in JSON.
	Notify string
}

// config is the n-th run of the night.
func (n Night) config(base, index uint64) simtest.Config {
	loads := uint64(len(n.Workloads))
	return n.Base.For(n.Workloads[index%loads], base+index/loads*uint64(n.Shards)+uint64(n.Shard))
}

// night is a running one. Its methods may be called from any goroutine.
type night struct {
	Night
	mu    sync.Mutex
	state *nightState
	// from is when it began or was resumed, had its length before that.
	from time.Time
	had  time.Duration
	// busy are the running runs.
	busy map[uint64]bool
	// pool makes the runs, keep repeats those whose folders are kept.
	pool, keep maker
	console    *harness.Console
}

// Run makes runs in workers, one a core, until the time is up or ctx ends, and returns the results so far. If the
// folder has an interrupted night, Run resumes it. self is the executable to fall back to (see Prepare). A UsageError
// says that the folder may not be used, or has a night with another configuration.
func (n Night) Run(ctx context.Context, console *harness.Console, self string) (sum NightSummary, err error) {
	state, err := n.openState(time.Now())
	if err != nil {
		return sum, err
	}
	state.tonight().Source = cmp.Or(n.System, builtFrom())
	if n.System != "" {
		trials := &systemTrials{program: self, system: n.System}
		return n.run(ctx, console, trials, trials, state)
	}
	b, err := Prepare(ctx, console, sources(), self)
	if err != nil {
		return sum, unlessStopped(ctx, err)
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	if err := b.Need(n.Base.Bug); err != nil {
		return sum, err
	}
	b.Env = append(b.Env, workerMemory)
	pool, keep := nightPools(b)
	return n.run(ctx, console, pool, keep, state)
}

// nightPools are for all runs, and for those whose folders are kept.
func nightPools(b *Binary) (pool, keep *Pool) {
	lanes := runtime.GOMAXPROCS(0) // a container with a limit has fewer than the machine
	pool, keep = NewPool(b, lanes), NewPool(b, lanes)
	pool.recycle, keep.recycle = recycleAfter, 1
	return pool, keep
}

// run is Run with what makes runs, and what repeats those whose folders are kept.
func (n Night) run(ctx context.Context, console *harness.Console, pool, keep maker, state *nightState) (NightSummary, error) {
	u := &night{
		Night: n, state: state, from: time.Now(), had: time.Duration(state.ElapsedS * float64(time.Second)),
		busy: map[uint64]bool{}, pool: pool, keep: keep, console: console,
	}
	defer u.pool.Close()
	defer u.keep.Close()
	if err := u.retry(ctx, console); err != nil {
		return u.summary(), err
	}
	within, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			if err := u.lane(within); err != nil {
				cancel(err)
			}
		})
	}
	ended := make(chan struct{})
	go func() { wg.Wait(); close(ended) }()
	u.watch(console, ended, cancel)
	err := u.save()
	if cause := context.Cause(within); cause != nil && ctx.Err() == nil {
		err = errors.Join(cause, err)
	}
	return u.summary(), err
}

// watch saves the night and shows its progress until it ends.
func (u *night) watch(console *harness.Console, ended <-chan struct{}, cancel context.CancelCauseFunc) {
	show, save := time.NewTicker(monitorEvery), time.NewTicker(saveEvery)
	defer show.Stop()
	defer save.Stop()
	defer console.Done()
	for {
		select {
		case <-ended:
			return
		case <-show.C:
			console.Status(u.summary().line(u.For))
		case <-save.C:
			if err := u.save(); err != nil {
				cancel(err)
			}
		}
	}
}

// lane makes one run after another.
func (u *night) lane(ctx context.Context) error {
	for {
		index, cfg, more := u.take()
		if !more {
			return nil
		}
		s, err := u.pool.Run(ctx, cfg, func(simtest.Progress) {})
		if err == nil && s.Verdict != checker.OK {
			err = u.failed(ctx, cfg, s)
		}
		if err != nil {
			u.drop(index)
			return unlessStopped(ctx, err)
		}
		u.done(index, s)
	}
}

func (u *night) elapsed() time.Duration { return u.had + time.Since(u.from) }

// failed adds a run that is not OK to the group of runs that failed like it. The first one of a group, and each one
// that is faster than all before, is repeated with a folder, which replaces that of the slower one.
func (u *night) failed(ctx context.Context, cfg simtest.Config, s *simtest.Summary) error {
	u.mu.Lock()
	g := u.state.group(s, time.Now())
	isNew := g != nil && u.state.met(g, u.elapsed())
	keep := g != nil && !g.keeping && (g.Run == nil || s.WallS < g.Run.WallS)
	if keep {
		g.keeping = true
	}
	u.mu.Unlock()
	if !keep {
		if isNew {
			u.announce(ctx, g)
		}
		return nil
	}
	run, err := u.keepRun(ctx, g, cfg, s)
	old, err := u.kept(g, run, err)
	if err != nil {
		return err
	}
	if isNew {
		u.announce(ctx, g)
	}
	if old != nil && old.Dir != run.Dir {
		return os.RemoveAll(filepath.Join(u.Out, old.Dir))
	}
	return nil
}

// announce tells those who want to hear of new failures.
func (u *night) announce(ctx context.Context, g *nightGroup) {
	u.mu.Lock()
	f := g.failure(u.Out)
	u.mu.Unlock()
	if err := u.tell(ctx, f); err != nil {
		u.console.Line("a new failure could not be told: %v", err)
	}
}

// kept puts a run with a folder in the place of an older one, which it returns.
func (u *night) kept(g *nightGroup, run *nightRun, err error) (old *nightRun, failed error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	g.keeping = false
	if err != nil {
		u.state.ungroup(g)
		return nil, err
	}
	old, g.Run = g.Run, run
	return old, nil
}

// keepRun repeats a run with a folder. A repetition that differs is reported: then the simulation is not
// deterministic, which is a bug of its own.
func (u *night) keepRun(ctx context.Context, g *nightGroup, cfg simtest.Config,
	first *simtest.Summary) (*nightRun, error) {
	run := &nightRun{
		Workload: cfg.Workload, Seed: cfg.Seed, SecondSeed: cfg.SecondSeed, WallS: first.WallS,
		VirtualS: first.VirtualS, Reason: Reasons(first),
		Dir: filepath.ToSlash(filepath.Join(failuresFolder, g.folder(), cfg.Name())),
	}
	cfg.Out = filepath.Join(u.Out, filepath.FromSlash(run.Dir))
	if err := os.MkdirAll(filepath.Dir(cfg.Out), 0o755); err != nil {
		return nil, fmt.Errorf("keep a failure: %w", err)
	}
	again, err := u.keep.Run(ctx, cfg, func(simtest.Progress) {})
	if err != nil {
		return nil, err
	}
	if again.TraceHash != first.TraceHash || again.Verdict != first.Verdict {
		run.Differs = fmt.Sprintf("trace %q (%s) has become %q (%s)", first.TraceHash, first.Verdict, again.TraceHash,
			again.Verdict)
	}
	return run, nil
}
