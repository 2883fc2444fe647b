package runner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/internal/failpoint"
)

const (
	workerPackage = "./cmd/ordeal"
	workerName    = "ordeal-worker"
	// WorkerCommand is the argument that makes the command a worker.
	WorkerCommand = "worker"
	// linkPrefix begins the names of folders that hold a driver's own link to the worker; linkAgeMax is the age at
	// which a leftover is removed. No runs take that long.
	linkPrefix = "driver-"
	linkAgeMax = 7 * 24 * time.Hour
	// quietBuild is how long a build may take before its progress is shown.
	quietBuild = time.Second
)

// Binary is what workers are started from.
type Binary struct {
	Path string
	Args []string
	// Env is added to the environment of the driver.
	Env []string
	// Failpoints says that they are compiled in. Without them no bug can be switched on, and no crash point armed.
	Failpoints bool
	// own is a folder that Close removes, "" for none.
	own string
}

// Close removes what Prepare made for this driver alone. No worker may be running.
func (b *Binary) Close() error {
	if b.own == "" {
		return nil
	}
	return os.RemoveAll(b.own)
}

// errNoSource: there are no sources to build a worker from.
var errNoSource = errors.New("no failpoints")

// Prepare returns a worker with failpoints, built from the source tree around dir, which is not modified. Without a
// source tree or a go command the worker is self, and the console says so; with self empty that is an error. So is a
// source tree that does not compile.
func Prepare(ctx context.Context, console *harness.Console, dir, self string) (*Binary, error) {
	b, err := buildWorker(ctx, console, dir)
	if !errors.Is(err, errNoSource) {
		return b, err
	}
	if self == "" {
		return nil, err
	}
	console.Line("%v; -bug is not available", err)
	return &Binary{Path: self, Args: []string{WorkerCommand}}, nil
}

// Need returns a UsageError if this worker can't run with a planted bug.
func (b *Binary) Need(bug string) error {
	if bug != "" && !b.Failpoints {
		return simtest.Usagef("-bug=%s needs failpoints, and they are compiled in from source: run inside a "+
			"checkout, with Go installed", bug)
	}
	return nil
}

func buildWorker(ctx context.Context, console *harness.Console, dir string) (*Binary, error) {
	root, err := failpoint.ModuleRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoSource, err)
	}
	goCommand, err := failpoint.Toolchain()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoSource, err)
	}
	cache := cacheFolder(root)
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, fmt.Errorf("make the cache of workers: %w", err)
	}
	unlock, err := lockFolder(cache)
	if err != nil {
		return nil, err
	}
	defer unlock()
	worker, stamped, stamp := filepath.Join(cache, workerName), filepath.Join(cache, stampFile), stampOf(root, goCommand)
	if was, _ := os.ReadFile(stamped); stamp != "" && string(was) == stamp {
		if b, err := linkWorker(cache, worker, true); err == nil {
			return b, nil
		}
	}
	if err := os.RemoveAll(stamped); err != nil {
		return nil, fmt.Errorf("build the worker: %w", err)
	}
	overlay, points, err := failpoint.Build(root, cache)
	if err != nil {
		return nil, err
	}
	if err := goBuild(ctx, console, goCommand, root, overlay, worker); err != nil {
		return nil, err
	}
	if len(points) > 0 {
		_ = os.WriteFile(stamped, []byte(stamp), 0o644) // without it the go command is asked again
	}
	removeOldLinks(cache)
	return linkWorker(cache, worker, len(points) > 0)
}

// sources is a folder in the source tree that workers are built from: the current one, or, outside of any tree, that in
// which this program was built, if it is still there. So a binary replays a run wherever it is called.
func sources() string {
	const here = "."
	if _, err := failpoint.ModuleRoot(here); err == nil {
		return here
	}
	if _, file, _, known := runtime.Caller(0); known && filepath.IsAbs(file) {
		built := filepath.Dir(file)
		if _, err := failpoint.ModuleRoot(built); err == nil {
			return built
		}
	}
	return here
}

// SourceTree is the root of the tree that workers are built from, with its revision if git knows it; "" if there is none.
func SourceTree() string {
	root, err := failpoint.ModuleRoot(sources())
	if err != nil {
		return ""
	}
	if at := revision(root); at != "" {
		root += " at " + at
	}
	return root
}

// builtFrom is the revision that workers are built from.
var builtFrom = sync.OnceValue(func() string { return revision(sources()) })

// revision is what git says of a source tree, "" for nothing.
func revision(root string) string {
	at, _ := exec.Command("git", "-C", root, "describe", "--always", "--dirty", "--abbrev=12").Output()
	return strings.TrimSpace(string(at))
}

// cacheFolder is the folder for workers of a source tree: one for each tree, outside of all.
func cacheFolder(root string) string {
	base, err := os.UserCacheDir()
	if err != nil {
		base = os.TempDir()
	}
	h := fnv.New64a()
	h.Write([]byte(root))
	return filepath.Join(base, "ordeal", fmt.Sprintf("%016x", h.Sum64()))
}

// goBuild builds the worker, which is fast if nothing has changed.
func goBuild(ctx context.Context, console *harness.Console, goCommand, root, overlay, worker string) error {
	_, statErr := os.Stat(worker)
	first := statErr != nil
	cmd := exec.CommandContext(ctx, goCommand, "build", "-buildvcs=false", "-overlay="+overlay, "-o", worker,
		workerPackage)
	cmd.Dir = root
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	// Asked to stop, go build cleans up; killed, it leaves its temporary files.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = stopTimeout
	began := time.Now()
	done := make(chan error, 1)
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("build the worker: %w", err)
	}
	go func() { done <- cmd.Wait() }()
	if first {
		console.Line("building the worker with failpoints, about a minute on a fresh checkout...")
	}
	defer console.Done()
	tick := time.NewTicker(quietBuild)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			console.Status(fmt.Sprintf("building the worker with failpoints, %.0f s", time.Since(began).Seconds()))
		case err := <-done:
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				return fmt.Errorf("build the worker (%s): %w\n%s", cmd, err, strings.TrimSpace(output.String()))
			}
			if first {
				console.Line("built in %.0f s", time.Since(began).Seconds())
			}
			return nil
		}
	}
}

// linkWorker links the worker under a name of this driver's own, so that another driver that builds a newer one does
// not change what restarted workers run.
func linkWorker(cache, worker string, failpoints bool) (*Binary, error) {
	own, err := os.MkdirTemp(cache, linkPrefix)
	if err != nil {
		return nil, fmt.Errorf("keep the worker: %w", err)
	}
	path := filepath.Join(own, workerName)
	if err := os.Link(worker, path); err != nil {
		if err := copyFile(worker, path); err != nil {
			return nil, errors.Join(fmt.Errorf("keep the worker: %w", err), os.RemoveAll(own))
		}
	}
	return &Binary{Path: path, Args: []string{WorkerCommand}, Failpoints: failpoints, own: own}, nil
}

// copyFile is for file systems without links.
func copyFile(from, to string) error {
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, b, 0o755)
}

// removeOldLinks removes what killed drivers left behind. It may fail.
func removeOldLinks(cache string) {
	entries, err := os.ReadDir(cache)
	if err != nil {
		return
	}
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && strings.HasPrefix(e.Name(), linkPrefix) && time.Since(info.ModTime()) > linkAgeMax {
			_ = os.RemoveAll(filepath.Join(cache, e.Name()))
		}
	}
}
