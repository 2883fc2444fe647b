package nightly

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"ordeal/harness/results"
	"ordeal/harness/runs"
)

const (
	// lockTimeout bounds the attempts to take a shard's lock, which readers hold briefly.
	lockTimeout = time.Second
	// takeoverTimeout replaces lockTimeout with -id. A scheduler may restart a task while an earlier
	// copy is still ending, or while a file server keeps the lock of an unresponsive node.
	takeoverTimeout = 15 * time.Minute
	// lockRetryInterval is the pause between those attempts.
	lockRetryInterval = 50 * time.Millisecond
)

// reserve is the free space that a shard needs, in bytes. A server's data is on the same disk as the results,
// and is removed after each run. A run may therefore have failed for lack of space although some is free
// afterward.
const reserve = 512 << 20

// Open takes the shard's lock, and directs the searcher's output to the shard's directory. It must precede
// the preparation of the system, so that a second process for the same shard fails before it builds
// anything. inner must be set if that preparation has started this process. The lock then stays with the
// outer process.
func (c *Command) Open(ctx context.Context, inner bool) (err error) {
	c.name = fmt.Sprint("shard-", c.index)
	if err := c.checkPublished(); err != nil {
		return err
	}
	c.Out = filepath.Join(c.Root, c.name) // a server's data and the check of its setup also go there
	if inner {
		return nil
	}

	if err := c.checkRoot(); err != nil {
		return err
	}
	if c.held, err = c.lock(ctx); err != nil {
		return err
	}
	return errors.Join(c.invalidateJUnit(), runs.CheckSpace(c.Out, reserve))
}

// Release releases the shard's lock, if Open has taken it.
func (c *Command) Release() {
	if c.held == nil {
		return
	}
	dir := filepath.Dir(c.held.Path())
	if entries, _ := os.ReadDir(dir); len(entries) == 1 { // the shard never started
		_ = os.RemoveAll(dir)
	}
	c.held.Close()
}

// checkRoot returns an error if -out holds something other than nightly runs of this system. An
// empty or missing directory is fine. This keeps a mistyped -out from scattering shards over a
// directory of the user's.
func (c *Command) checkRoot() error {
	entries, err := os.ReadDir(c.Root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return runs.Usagef("%v; choose another -out", err)
	}
	shards, problems := results.FindShards(os.DirFS(c.Root))
	// The other flags are compared once the system is prepared, which may already write to the directory.
	system, _, _ := strings.Cut(c.Name, "@")
	for _, s := range shards {
		if !strings.HasPrefix(s.Command, system+" ") && !strings.HasPrefix(s.Command, system+"@") {
			other, _, _ := strings.Cut(s.Command, " -")
			return runs.Usagef("the series in %s has tested the system of `%s`, not that of `%s`; no state was "+
				"changed; name that system (see -h), move the directory, or choose another -out", c.Root, other, c.Name)
		}
	}
	for _, e := range entries {
		if e.Name() == results.StateFile {
			return runs.Usagef("%s is the directory of one shard: choose its parent as -out", c.Root)
		}
		// A shard that is just starting has a directory but no state, and a new volume has
		// lost+found.
		foreign := !strings.HasPrefix(e.Name(), "shard-") && e.Name() != "lost+found"
		if foreign && len(shards)+len(problems) == 0 {
			return runs.Usagef("refusing to use directory %s, which contains no %s: move it or choose another -out",
				c.Root, results.StateFile)
		}
	}
	return nil
}

// lock takes the lock of the shard. The kernel releases it when the process ends.
// Closing the result also releases it. If another process still holds the lock after
// lockTimeout or takeoverTimeout, lock returns a usage error.
func (c *Command) lock(ctx context.Context) (*flock.Flock, error) {
	dir := filepath.Join(c.Root, c.name)
	mkdirErr := os.MkdirAll(dir, 0o755) // explains a failure to open the file best
	lock := flock.New(filepath.Join(dir, results.LockFile),
		flock.SetFlag(os.O_CREATE|os.O_RDWR), flock.SetPermissions(0o644))
	try := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		_, err := lock.TryLockContext(ctx, lockRetryInterval)
		return err
	}
	err := try(lockTimeout)
	if errors.Is(err, context.DeadlineExceeded) && c.ID != "" {
		c.Console.Line("waiting up to %v for an earlier process of shard %d to end", takeoverTimeout, c.index)
		err = try(takeoverTimeout)
	}
	switch {
	case errors.Is(err, context.Canceled):
		return nil, err
	case errors.Is(err, context.DeadlineExceeded):
		return nil, runs.Usagef("shard %d is already running in %s: end that process and repeat this "+
			"command, or give each process its own -shard", c.index, dir)
	case err != nil:
		return nil, runs.Usagef("%w; choose another -out", cmp.Or(mkdirErr, err))
	}
	return lock, nil
}
