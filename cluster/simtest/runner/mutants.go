package runner

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/internal/failpoint"
)

const (
	// mutantSilence is how long a run with a mutant may report no progress before it counts as stuck. It is short:
	// runs take seconds, and many mutants hang.
	mutantSilence = 30 * time.Second
	// mutantRunMax bounds a run with a mutant that reports progress, but does not end.
	mutantRunMax = 2 * time.Minute
)

// MutantStatus is what became of a mutant.
type MutantStatus string

// All fates.
const (
	// Refused by the compiler.
	Refused MutantStatus = "refused"
	// KilledByTests: a test of its own package fails.
	KilledByTests MutantStatus = "killed by tests"
	// KilledByRuns: a simulated run fails or hangs that does not without it.
	KilledByRuns MutantStatus = "killed by runs"
	// Survived all tests and runs.
	Survived MutantStatus = "survived"
	// Unfinished: the time was over first.
	Unfinished MutantStatus = "unfinished"
)

// MutantResult is a mutant with what became of it.
type MutantResult struct {
	*failpoint.Mutant
	Fate MutantStatus `json:"fate"`
	// How names the test that fails, says how the run does, or what the compiler does not like.
	How string `json:"how,omitempty"`
	// Runs is the number of runs, and Changed how many of them were other ones than without the mutant, event by event.
	Runs    int `json:"runs"`
	Changed int `json:"changed"`
	// Workload and Seed are those of the run that killed it.
	Workload string `json:"workload,omitempty"`
	Seed     uint64 `json:"seed,omitempty"`
}

// Mutants tries mutants in the unit tests of their packages, and those that survive in simulated runs.
type Mutants struct {
	Chosen []*failpoint.Mutant
	Runs   []simtest.Config
	// Console shows the progress.
	Console *harness.Console
}

// Try tries all mutants, one a core at a time, until ctx ends. It returns all of them, in their order.
func (m Mutants) Try(ctx context.Context) (trials []MutantResult, err error) {
	for _, c := range m.Chosen {
		trials = append(trials, MutantResult{Mutant: c, Fate: Unfinished})
	}
	lab, err := m.openLab(ctx, trials)
	if err != nil {
		return trials, unlessOver(ctx, err)
	}
	defer func() { err = errors.Join(err, lab.close()) }()
	if err := lab.measure(ctx); err != nil {
		return trials, unlessOver(ctx, err)
	}
	within, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	next := make(chan int, len(trials))
	for i := range trials {
		next <- i
	}
	close(next)
	var done sync.Mutex
	ended := 0
	var wg sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(trials)) {
		wg.Go(func() {
			for i := range next {
				if trials[i].Fate != Refused {
					if err := lab.try(within, &trials[i]); err != nil {
						cancel(err)
						return
					}
				}
				done.Lock()
				ended++
				m.Console.Line("%d/%d %s: %s", ended, len(trials), trials[i].Name, trials[i].outcome())
				done.Unlock()
			}
		})
	}
	wg.Wait()
	return trials, unlessOver(ctx, context.Cause(within))
}

// unlessOver drops the error of what ended because its time was over, or because it was asked to stop.
func unlessOver(ctx context.Context, err error) error {
	if ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)) {
		return nil
	}
	return err
}

// outcome says in a line what became of the mutant.
func (t *MutantResult) outcome() string {
	switch {
	case t.Fate == Survived:
		return fmt.Sprintf("SURVIVED %d runs, %d of which it changed", t.Runs, t.Changed)
	case t.Fate == KilledByRuns:
		return fmt.Sprintf("%s, %s seed %d: %s", t.Fate, t.Workload, t.Seed, t.How)
	case t.How != "":
		return string(t.Fate) + ": " + t.How
	}
	return string(t.Fate)
}

// try tries a mutant until something kills it. The error is that of ctx, or that no worker can be started.
func (l *mutantBuild) try(ctx context.Context, t *MutantResult) error {
	how, err := l.units[t.Package].kill(ctx, t.Name)
	if err != nil {
		return err
	}
	if how != "" {
		t.Fate, t.How = KilledByTests, how
		return nil
	}
	pool := NewPool(l.worker(t.Name), 1)
	defer pool.Close()
	pool.silence = mutantSilence
	for _, usual := range l.usual {
		s, err := runBounded(ctx, pool, usual.Config)
		if err != nil {
			return err
		}
		t.Runs++
		if s.TraceHash != usual.Summary.TraceHash {
			t.Changed++
		}
		if kills(s) {
			t.Fate, t.How, t.Workload, t.Seed = KilledByRuns, kindOf(s), s.Workload, usual.Config.Seed
			return nil
		}
	}
	t.Fate = Survived
	return nil
}

// runBounded makes a run that counts as stuck if it takes too long.
func runBounded(ctx context.Context, pool *Pool, cfg simtest.Config) (*simtest.Summary, error) {
	within, cancel := context.WithTimeout(ctx, mutantRunMax)
	defer cancel()
	s, err := pool.Run(within, cfg, func(simtest.Progress) {})
	if simtest.IsUsage(err) {
		// It is nobody's mistake but the mutant's: the same run was made without it.
		return without(cfg, checker.FAIL, "the run is refused: "+err.Error()), nil
	}
	if err != nil && ctx.Err() == nil && within.Err() != nil {
		return without(cfg, checker.UNKNOWN, fmt.Sprintf("the run did not end within %v", mutantRunMax)), nil
	}
	return s, err
}

// kills tells whether a run shows a mistake, if it ended OK without one. One that ended but can't be judged does not.
func kills(s *simtest.Summary) bool {
	return s.Verdict != checker.OK && (s.Verdict != checker.UNKNOWN || s.TraceHash == "")
}

// measure makes the runs without any mutant. Those that are not OK even then can't judge one.
func (l *mutantBuild) measure(ctx context.Context) error {
	pool := NewPool(l.worker(""), min(runtime.GOMAXPROCS(0), len(l.runs)))
	defer pool.Close()
	watch := Watch(l.console, l.runs, nil)
	defer watch.Stop()
	all, err := pool.RunAll(ctx, l.runs, watch, false)
	if err != nil {
		return err
	}
	l.usual = slices.DeleteFunc(all, func(r Result) bool {
		bad := r.Summary.Verdict != checker.OK
		if bad {
			l.console.Line("without any mutant, %s seed %d is %s: %s; it is left out", r.Config.Workload, r.Config.Seed,
				r.Summary.Verdict, Reasons(r.Summary))
		}
		return bad
	})
	if len(l.usual) == 0 {
		return errors.New("no run is OK without a mutant, so none can show a mistake: look at `ordeal run -nemesis=all`")
	}
	return nil
}
