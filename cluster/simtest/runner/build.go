package runner

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/harness"
	"ordeal/internal/failpoint"
)

// buildNoticeDelay is how long a build may take before it is announced.
const buildNoticeDelay = 3 * time.Second

// SourceTree returns the root of the source tree in which bugs are planted: the tree that contains
// the current directory, or else the tree in which this program was built.
func SourceTree() (string, error) {
	root, err := failpoint.ModuleRoot(".")
	if _, file, _, _ := runtime.Caller(0); err != nil && filepath.IsAbs(file) {
		if built, builtErr := failpoint.ModuleRoot(filepath.Dir(file)); builtErr == nil {
			return built, nil
		}
	}
	return root, err
}

// buildWithBugs builds the command with all planted bugs in the user's cache, and returns its
// path. The source tree is not modified.
func buildWithBugs(ctx context.Context, console *harness.Console) (string, error) {
	const needs = "-bug compiles a worker, which requires Go and Ordeal's source tree: %w"
	root, err := SourceTree()
	if err != nil {
		return "", harness.Usagef(needs, err)
	}
	goCommand, err := failpoint.Toolchain()
	if err != nil {
		return "", harness.Usagef(needs, err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	cache = filepath.Join(cache, "ordeal", fmt.Sprintf("%016x", xxhash.Sum64String(root)))
	overlay, _, err := failpoint.Build(root, cache)
	if err != nil {
		return "", err
	}
	// If several processes start at once, one builds the worker and the others find it up to date.
	lock, err := os.Open(cache)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	for syscall.Flock(int(lock.Fd()), syscall.LOCK_EX) == syscall.EINTR {
	}
	defer time.AfterFunc(buildNoticeDelay, func() { console.Line("building a worker with the planted bugs") }).Stop()
	worker := filepath.Join(cache, "ordeal-worker")
	cmd := exec.CommandContext(ctx, goCommand, "build", "-buildvcs=false", "-ldflags=-w", "-overlay="+overlay, "-o", worker, "./cmd/ordeal")
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the worker (%s): %w\n%s", cmd, err, strings.TrimSpace(string(out)))
	}
	return worker, nil
}
