package runner

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/gofrs/flock"

	"ordeal"
	"ordeal/harness"
	"ordeal/harness/search"
	"ordeal/internal/failpoint"
	"ordeal/simproc/toolchain"
	"ordeal/world/sim"
)

// buildNoticeDelay is how long a build may take before it is announced.
const buildNoticeDelay = 3 * time.Second

// sourceTree returns the root of the source tree in which bugs are planted: the tree that contains
// the current directory, or else the source of this program.
func sourceTree() (string, error) {
	if root, err := failpoint.ModuleRoot("."); err == nil {
		return root, nil
	}
	return ordeal.SourceDir()
}

// tree is a source tree from which workers are built.
type tree struct {
	// root is the directory of the module's go.mod.
	root string
	// goCommand is the path of the go command.
	goCommand string
	// cache is the directory for the tree's workers, in the user's cache. Each tree has its own, so
	// that several checkouts do not overwrite each other's workers.
	cache string
	// sources caches the result of sourceLines.
	sources sync.Map
}

// findTree returns the source tree, or a usage error that names the flag that needs it.
func findTree(flag string) (*tree, error) {
	root, rootErr := sourceTree()
	_, goErr := failpoint.Toolchain()
	if err := cmp.Or(goErr, rootErr); err != nil {
		return nil, harness.Usagef("%s compiles a worker: %w", flag, err)
	}
	return treeAt(root, flag)
}

// treeAt is findTree for a given tree.
func treeAt(root, flag string) (*tree, error) {
	goCommand, err := failpoint.Toolchain()
	if err != nil {
		return nil, harness.Usagef("%s compiles a worker: %w", flag, err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	cache = filepath.Join(cache, "ordeal", fmt.Sprintf("%016x", xxhash.Sum64String(root)))
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, err
	}
	return &tree{root: root, goCommand: goCommand, cache: cache}, nil
}

// buildWithBugs builds a worker with all planted bugs, and returns its path.
// Each bug is compiled in behind a failpoint, so one binary serves all bugs. The binary is reused
// until a source file changes.
func buildWithBugs(ctx context.Context, console *search.Console) (string, error) {
	t, err := findTree("-bug")
	if err != nil {
		return "", err
	}
	// The bug files are embedded, so they count as source files.
	o := toolchain.Options{Dir: t.root, Package: workerPackage, Out: filepath.Join(t.cache, workerName)}
	o.Env = ownModule
	err = toolchain.IfChanged(o, "", func() error {
		overlay, _, err := failpoint.Build(t.root, t.cache)
		if err != nil {
			return err
		}
		// These packages are compiled again anyway, and the linker would discard their debug information.
		flags := []string{"-overlay=" + overlay, "-gcflags=./cluster/...=-dwarf=false"}
		for _, pattern := range storePackages {
			flags = append(flags, "-gcflags="+pattern+"=-dwarf=false")
		}
		_, err = t.build(ctx, console, "the planted bugs", flags...)
		return err
	})
	return o.Out, err
}

// newBasePool builds a worker from a revision of the source tree, without the planted bugs, and returns a
// pool of such workers. Every error is a usage error.
func newBasePool(ctx context.Context, console *search.Console, revision string) (harness.Executor, error) {
	const flag = "-base"
	current, err := findTree(flag)
	if err != nil {
		return nil, err
	}
	root, _, err := toolchain.Checkout(current.root, revision)
	if err != nil {
		return nil, harness.Usagef("%s=%s: %w", flag, revision, err)
	}
	t, err := treeAt(root, flag)
	if err != nil {
		return nil, err
	}
	worker, err := t.build(ctx, console, "the code of "+revision)
	if err != nil {
		return nil, harness.Usagef("%s=%s: %w", flag, revision, err)
	}
	return newPoolOf(worker), nil
}

// ownModule clears the settings of the go command that the user may have made for another module.
var ownModule = []string{"GOFLAGS=", "GOWORK="}

// workerPackage is the main package of a worker.
const workerPackage = "./cmd/internal/worker"

// workerName is the file name of a worker in the tree's cache.
const workerName = "ordeal-worker"

// build builds a worker with a feature that the flags enable, and returns its path. The source
// tree is not modified.
func (t *tree) build(ctx context.Context, console *search.Console, feature string, flags ...string) (string, error) {
	worker := filepath.Join(t.cache, workerName)
	if slices.Contains(flags, "-cover") {
		worker += "-cover"
	}
	return worker, t.buildAs(ctx, console, worker, feature, append([]string{"-ldflags=-w"}, flags...)...)
}

// buildAs is like build, but writes the given file, and keeps the debug information unless a flag removes it.
func (t *tree) buildAs(ctx context.Context, console *search.Console, worker, feature string, flags ...string) error {
	// If several processes start at once, one builds the worker and the others find it up to date.
	lock := flock.New(t.cache, flock.SetFlag(os.O_RDONLY)) // it is a directory
	_ = lock.Lock()                                        // the build also works on a file system without locks
	defer lock.Close()

	notice := time.AfterFunc(buildNoticeDelay, func() { console.Line("building a worker with %s", feature) })
	defer notice.Stop()

	args := []string{"build", "-buildvcs=false", "-o", worker}
	args = append(args, flags...)
	args = append(args, workerPackage)
	cmd := exec.CommandContext(ctx, t.goCommand, args...)
	cmd.Dir = t.root
	cmd.Env = append(cmd.Environ(), ownModule...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("build the worker (%s): %w\n%s", cmd, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// storePackages are the patterns of the packages of the store and of PD.
var storePackages = []string{"./system/...", "./raft/...", "./pd/...", "./internal/engine/...", "./internal/multiplex"}

// coveredPackages lists the packages whose statement coverage -cover measures.
var coveredPackages = strings.Join(storePackages, ",")

// modulePrefix starts the file names in a cover profile.
var modulePrefix = strings.TrimSuffix(reflect.TypeFor[harness.Block]().PkgPath(), "harness")

// MeasureCoverage makes the pool use an instrumented worker, which fills in Summary.Coverage. It
// must be called before the first Run. Go writes its counters when a process exits, so each run
// gets a new process.
func (p *Pool) MeasureCoverage(ctx context.Context, console *search.Console) (err error) {
	p.workerLifetime = 0
	p.covered, err = findTree("-cover")
	if err != nil {
		return err
	}
	// A program writes counters only if its main package is instrumented too.
	packages := "-coverpkg=" + workerPackage + "," + coveredPackages
	p.path, err = p.covered.build(ctx, console, "coverage", "-cover", "-covermode=set", packages)
	return err
}

// readCoverage returns the coverage of the one run whose worker wrote its counters to dir.
func (t *tree) readCoverage(dir string) (harness.Coverage, error) {
	file := filepath.Join(dir, harness.CoverageProfile)
	packages := strings.ReplaceAll(coveredPackages, "./", modulePrefix)
	cmd := exec.Command(t.goCommand, "tool", "covdata", "textfmt", "-pkg="+packages, "-i="+dir, "-o="+file)
	if out, err := cmd.CombinedOutput(); err != nil {
		return harness.Coverage{}, fmt.Errorf("read coverage (%s): %w\n%s", cmd, err, out)
	}
	profile, err := os.ReadFile(file)
	if err != nil {
		return harness.Coverage{}, err
	}
	return t.parseProfile(string(profile))
}

// parseProfile parses the cover profile of one run, and adds the source lines from the tree.
// After a line with the mode, each line describes a block by its file, the line and column of its
// start and of its end, its number of statements, and whether it ran:
//
//	MODULE/raft/group.go:41.30,44.2 2 1
func (t *tree) parseProfile(profile string) (harness.Coverage, error) {
	c := harness.Coverage{Runs: 1}
	_, profile, _ = strings.Cut(profile, "\n") // the mode
	for line := range strings.Lines(profile) {
		var b harness.Block
		var firstLine, lastLine, column int
		b.File, line, _ = strings.Cut(line, ":")
		b.Range, _, _ = strings.Cut(line, " ")
		_, err := fmt.Sscanf(line, "%d.%d,%d.%d %d %d", &firstLine, &column, &lastLine, &column, &b.Statements, &b.Runs)
		if err != nil {
			return c, fmt.Errorf("invalid cover profile line %q: %w", line, err)
		}
		if source := t.sourceLines(b.File); lastLine <= len(source) {
			b.Source = strings.Join(source[firstLine-1:lastLine], "\n")
		}
		c.Blocks = append(c.Blocks, b)
	}
	return c, nil
}

// sourceLines returns the lines of a file that a profile names. Each file is read once, so that
// edits during a search do not affect its result.
func (t *tree) sourceLines(file string) []string {
	lines, ok := t.sources.Load(file)
	if !ok {
		path := filepath.Join(t.root, strings.TrimPrefix(file, modulePrefix))
		text, _ := os.ReadFile(path) // the page can do without the source
		lines, _ = t.sources.LoadOrStore(file, strings.Split(string(text), "\n"))
	}
	return lines.([]string)
}

// stepFunctions lists the functions in which the turns of the nodes begin, as locations of Delve.
var stepFunctions = []string{"store.(*Store).Step", "pd.(*Member).Step"}

// newDebugPool builds a worker for a debugger, and returns a pool of such workers. With bugs, the worker has
// the planted bugs.
func newDebugPool(ctx context.Context, console *search.Console, bugs bool) (harness.Executor, error) {
	t, err := findTree("debugging")
	if err != nil {
		return nil, err
	}
	o := toolchain.Options{Dir: t.root, Package: workerPackage, Env: ownModule}
	o.Out = filepath.Join(t.cache, workerName+"-debug")
	flags := []string{"-ldflags=-compressdwarf=false"}
	// A debugger must see all lines and variables of these packages. The machine code does not affect a
	// trace. The others stay optimized, because they take most of a run's time.
	for _, pattern := range storePackages {
		flags = append(flags, "-gcflags="+pattern+"=-N -l")
	}
	if bugs {
		o.Out += "-bugs"
	}
	err = toolchain.IfChanged(o, "", func() error {
		if bugs {
			overlay, _, err := failpoint.Build(t.root, t.cache)
			if err != nil {
				return err
			}
			flags = append(flags, "-overlay="+overlay)
		}
		return t.buildAs(ctx, console, o.Out, "debug information", flags...)
	})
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
