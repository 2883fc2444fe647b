package runner

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"time"

	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/simproc/toolchain"
	"ordeal/world/sim"
)

// stepFunctions lists the functions in which the turns of the nodes begin, as locations of Delve.
var stepFunctions = []string{"store.(*Store).Step", "pd.(*Member).Step"}

// newDebugPool builds a worker for a debugger, and returns a pool of such workers. Unless bug
// is "", the worker has that planted bug.
func newDebugPool(ctx context.Context, console *search.Console, bug string) (runs.Executor, error) {
	t, err := findTree("debugging")
	if err != nil {
		return nil, err
	}
	o := toolchain.Options{Dir: t.root, Package: workerPackage, Env: ownModule()}
	o.Out = filepath.Join(t.cache, workerName+"-debug")
	flags := []string{"-ldflags=-compressdwarf=false"}
	// A debugger must see all lines and variables of these packages. The machine code does not
	// affect a trace. The others stay optimized, because they take most of a run's time.
	for _, pattern := range storePackages {
		flags = append(flags, "-gcflags="+pattern+"=-N -l")
	}
	if bug != "" {
		worker, err := t.buildPlanted(ctx, console, o.Out+"-bugs", bug, flags...)
		return newPoolOf(worker), err
	}
	err = toolchain.IfChanged(o, "", func() error { return t.buildAs(ctx, console, o.Out, "debug information", flags...) })
	return newPoolOf(o.Out), err
}

// debugged is set in a worker that has waited for a debugger.
var debugged atomic.Bool

// releasePollInterval is the interval at which a worker checks whether a debugger has released it.
const releasePollInterval = time.Millisecond

// awaitDebugger lets any process attach to this one, calls announce, and waits for the release.
func awaitDebugger(announce func() error) error {
	debugged.Store(true)
	allowTracing()
	if err := announce(); err != nil {
		return err
	}
	for !sim.Released {
		time.Sleep(releasePollInterval)
	}
	return nil
}
