package runner

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/gofrs/flock"

	"ordeal"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/failpoint"
	"ordeal/simproc/toolchain"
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
		return nil, runs.Usagef("%s compiles a worker: %w", flag, err)
	}
	return treeAt(root, flag)
}

// treeAt is findTree for a given tree.
func treeAt(root, flag string) (*tree, error) {
	goCommand, err := failpoint.Toolchain()
	if err != nil {
		return nil, runs.Usagef("%s compiles a worker: %w", flag, err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir() // the user has no home directory, and any directory will do
	}
	cache = filepath.Join(cache, "ordeal", fmt.Sprintf("%016x", xxhash.Sum64String(root)))
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, err
	}
	return &tree{root: root, goCommand: goCommand, cache: cache}, nil
}

// buildWithBugs builds a worker that has the named bug, and returns its path.
func buildWithBugs(ctx context.Context, console *search.Console, bug string) (string, error) {
	t, err := findTree("-bug")
	if err != nil {
		return "", err
	}
	// These packages are compiled again anyway, and the linker would discard their debug
	// information. With -e, the compiler lists every stale bug of a package.
	flags := []string{"-ldflags=-w", "-gcflags=./cluster/...=-dwarf=false -e"}
	for _, pattern := range storePackages {
		flags = append(flags, "-gcflags="+pattern+"=-dwarf=false -e")
	}
	return t.buildPlanted(ctx, console, filepath.Join(t.cache, workerName), bug, flags...)
}

// buildPlanted builds a worker that has the named bug, and returns its path, which begins with worker.
//
// Each bug is compiled in behind a failpoint, so one binary serves all bugs. It is reused until a
// source file changes. If another bug no longer compiles, the worker has only the named one.
func (t *tree) buildPlanted(
	ctx context.Context, console *search.Console, worker, bug string, flags ...string,
) (string, error) {
	own, _, err := failpoint.Build(t.root, t.cache, bug)
	if err != nil {
		return "", err
	}
	// The bug files are embedded, so they count as source files.
	o := toolchain.Options{Dir: t.root, Package: workerPackage, Out: worker, Env: ownModule()}
	allErr := toolchain.IfChanged(o, "", func() error {
		all, _, _ := failpoint.Build(t.root, t.cache) // it omits stale bugs, which their test lists
		return t.buildAs(ctx, console, o.Out, "the planted bugs", append(flags, "-overlay="+all)...)
	})
	if allErr == nil || ctx.Err() != nil {
		return o.Out, allErr
	}
	o.Out += "-one-bug"
	err = toolchain.IfChanged(o, bug, func() error {
		return t.buildAs(ctx, console, o.Out, "the bug "+bug, append(flags, "-overlay="+own)...)
	})
	if err == nil {
		_, messages, _ := strings.Cut(allErr.Error(), "\n") // the first line has the command
		console.Line("warning: other planted bugs no longer compile:\n%s", messages)
	}
	return o.Out, err
}

// newBasePool builds a worker from a revision of the source tree, without the planted bugs, and
// returns a pool of such workers. Every error is a usage error.
func newBasePool(ctx context.Context, console *search.Console, revision string) (runs.Executor, error) {
	const flag = "-base"
	current, err := findTree(flag)
	if err != nil {
		return nil, err
	}
	root, _, err := toolchain.Checkout(current.root, revision)
	if err != nil {
		return nil, runs.Usagef("%s=%s: %w", flag, revision, err)
	}
	t, err := treeAt(root, flag)
	if err != nil {
		return nil, err
	}
	worker, err := t.build(ctx, console, "the code of "+revision)
	if err != nil {
		return nil, runs.Usagef("%s=%s: %w", flag, revision, err)
	}
	return newPoolOf(worker), nil
}

// ownModule returns the variables that clear the settings of the go command which the user has made for another module.
func ownModule() []string { return []string{toolchain.OwnGoFlags(), "GOWORK="} }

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

// buildAs is like build, but writes the given file, and keeps the debug information unless a flag
// removes it.
func (t *tree) buildAs(ctx context.Context, console *search.Console, worker, feature string, flags ...string) error {
	// If several processes start at once, one builds the worker and the others find it up to date.
	lock := flock.New(t.cache, flock.SetFlag(os.O_RDONLY)) // it is a directory
	_ = lock.Lock()                                        // the build also works on a file system without locks
	defer lock.Close()

	notice := time.AfterFunc(buildNoticeDelay, func() { console.Line("compiling the store with %s", feature) })
	defer notice.Stop()

	args := []string{"build", "-buildvcs=false", "-o", worker}
	args = append(args, flags...)
	args = append(args, workerPackage)
	cmd := exec.CommandContext(ctx, t.goCommand, args...)
	cmd.Dir = t.root
	cmd.Env = append(cmd.Environ(), ownModule()...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("build the worker (%s): %w\n%s", cmd, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// storePackages are the patterns of the packages of the store and of PD.
var storePackages = []string{"./system/...", "./raft/...", "./pd/...", "./internal/kv/engine/...", "./internal/kv/multiplex"}
