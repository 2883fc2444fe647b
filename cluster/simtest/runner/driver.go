package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"slices"

	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/nemesis"
)

// Runs returns the configurations of all runs that opts asks for, each with a folder of its own. The error is a
// UsageError if one of the folders may not be replaced; then none has been touched.
func Runs(opts simtest.Options) ([]simtest.Config, error) {
	cfgs := opts.Configs()
	for i := range cfgs {
		cfgs[i].Out = filepath.Join(opts.Out, cfgs[i].Name())
		cfgs[i].FailedOnly = cfgs[i].Seed-opts.Seed >= uint64(opts.Keep)
		if err := CheckFolder(cfgs[i].Out); err != nil {
			return nil, err
		}
	}
	return cfgs, nil
}

// Launcher makes runs in workers built from the source tree around the current folder. They are built when they are
// first needed, and only once.
type Launcher struct {
	Console *harness.Console
	// Self is the executable to fall back to (see Prepare).
	Self   string
	binary *Binary
}

// worker returns what workers are started from.
func (w *Launcher) worker(ctx context.Context) (*Binary, error) {
	if w.binary == nil {
		b, err := Prepare(ctx, w.Console, sources(), w.Self)
		if err != nil {
			return nil, err
		}
		w.binary = b
	}
	return w.binary, nil
}

// Close removes what was made for this workshop alone.
func (w *Launcher) Close() error {
	if w.binary == nil {
		return nil
	}
	return w.binary.Close()
}

// Make makes runs, one a core at a time, and shows their progress on the console. each, if not nil, is called with the
// summary of every finished run, one at a time. When ctx ends, Make stops and returns what is done, without an error.
// It also stops as the flags UntilFail and For say; runs that such a search did not need are not among the results.
func (w *Launcher) Make(ctx context.Context, cfgs []simtest.Config, flags harness.Flags,
	each func(*simtest.Summary)) ([]Result, error) {
	b, err := w.worker(ctx)
	if err != nil {
		return nil, unlessStopped(ctx, err)
	}
	for _, cfg := range cfgs {
		if err := b.Need(cfg.Bug); err != nil {
			return nil, err
		}
	}
	pool := NewPool(b, min(runtime.NumCPU(), max(len(cfgs), 1)))
	defer pool.Close()
	watch := Watch(w.Console, cfgs, each)
	defer watch.Stop()
	search, stop := ctx, context.CancelFunc(func() {})
	if flags.For > 0 {
		search, stop = context.WithTimeoutCause(ctx, flags.For, errSearchOver)
	}
	defer stop()
	results, err := pool.RunAll(search, cfgs, watch, flags.UntilFail)
	if errors.Is(err, errSearchOver) {
		return slices.DeleteFunc(results, func(r Result) bool { return r.Summary == nil }), nil
	}
	return results, unlessStopped(ctx, err)
}

// unlessStopped drops the error of a driver that was asked to stop: that is no failure.
func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// PrintLists prints what -bug=list and -nemesis=list ask for, and says whether one did. A planted bug comes with flags
// that find it soon.
func PrintLists(w io.Writer, opts simtest.Options) bool {
	if opts.ListBugs {
		for _, b := range simtest.Bugs() {
			fmt.Fprintf(w, "%-20s -workload=%s -nemesis=%s  %s\n", b.Name, b.Workload, b.Nemesis, b.Wrong)
		}
	}
	if opts.ListFaults {
		for _, f := range nemesis.Families() {
			fmt.Fprintln(w, f.Name+": "+f.About)
		}
	}
	return opts.ListBugs || opts.ListFaults
}
