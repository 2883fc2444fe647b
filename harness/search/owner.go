package search

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"ordeal/harness/runs"
	"ordeal/internal/dirlock"
)

// Every search begins with the same seed, so two that shared a directory would replace each other's
// runs. A search therefore locks Out. A command that adds to a finished run locks that run instead,
// so that a failure can be replayed while its search continues.

// ClaimOut locks Out until release is called. If another command owns that directory, it first
// replaces Out with a subdirectory that none owns, and prints its name. It does nothing if the searcher
// owns Out already, or if it is Unattended, because a nightly run has locked its shard.
func (sr *Searcher) ClaimOut() (release func(), err error) {
	if sr.Out == "" || sr.ownsOut || sr.Unattended {
		return func() {}, nil
	}
	for n, dir := 2, sr.Out; ; n++ {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, runs.Usagef("%w; choose another -out", err)
		}
		unlock, err := dirlock.Lock(dir)
		if errors.Is(err, dirlock.ErrInUse) {
			dir = filepath.Join(sr.Out, fmt.Sprint("concurrent-", n))
			continue
		} else if err != nil {
			return nil, runs.Usagef("%w; choose another -out", err)
		}
		if dir != sr.Out {
			sr.Console.Line("%s is %v, so this one writes to %s", sr.Out, dirlock.ErrInUse, dir)
		}
		sr.Out, sr.ownsOut = dir, true
		return func() {
			sr.ownsOut = false
			unlock()
		}, nil
	}
}

// claim locks the directory to which the replay writes. A run and its shrunk runs have one lock.
func (rp *Replayer) claim() (release func(), err error) {
	if rp.recordedCase != nil {
		return rp.ClaimOut()
	}
	if release, err = dirlock.Lock(lineageOf(rp.ReplayPath)[0]); err != nil {
		return nil, runs.Usagef("%w; wait for it, or replay a copy of the directory", err)
	}
	return release, nil
}
