// Package dirlock gives a directory one owner at a time.
//
// The lock is a flock on the directory itself. It adds no file, and the kernel releases it when its
// process ends. A network file system may enforce it only among the processes of one machine.
package dirlock

import (
	"errors"
	"fmt"
	"os"

	"github.com/gofrs/flock"
)

// ErrInUse reports that a directory has another owner.
var ErrInUse = errors.New("in use by another command")

// Lock locks an existing directory until release is called. It does not wait: if the directory is
// locked, even by this process, the error wraps ErrInUse.
func Lock(dir string) (release func(), err error) {
	lock := flock.New(dir, flock.SetFlag(os.O_RDONLY))
	switch isLocked, err := lock.TryLock(); {
	case err != nil:
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	case !isLocked:
		return nil, fmt.Errorf("%s is %w", dir, ErrInUse)
	}
	return func() { _ = lock.Close() }, nil // at worst, the lock ends with the process
}
