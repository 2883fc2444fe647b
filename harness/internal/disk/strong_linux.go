//go:build amd64 || arm64

package disk

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// NewStrong returns a disk that loses what ext4 loses: it is an ext4 in a file beside the folder, which is mounted on
// it and can hold size bytes. It needs root, and the commands mkfs.ext4 and mount. This process should have a mount
// namespace of its own: whoever makes one from this process's keeps the disk as it is, and Settle fails until that
// ends.
//
// Trouble is done as by New. Settle can't tell how much was lost.
func NewStrong(dir string, size int64) (*Disk, error) {
	d, err := New(dir)
	if err != nil {
		return nil, err
	}
	d.image = &image{dir: d.real, file: d.real + ".ext4"}
	d.undo.off = true
	if err := d.image.create(size); err != nil {
		return nil, fmt.Errorf("make an ext4 for %s: %w", dir, errors.Join(err, os.Remove(d.image.file)))
	}
	return d, nil
}

// image is a file system in a file.
type image struct{ dir, file string }

const (
	// shutdown is EXT4_IOC_SHUTDOWN, and withoutJournal EXT4_GOING_FLAGS_NOLOGFLUSH.
	shutdown       = 0x8004587d
	withoutJournal = 2
	// unmountPause is the time between two tries while the kernel closes the files of processes that were killed.
	unmountPause = 5 * time.Millisecond
)

func (i *image) create(size int64) error {
	before, err := os.Stat(i.dir)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(i.file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		return err
	}
	if err := run("mkfs.ext4", "-q", "-E", "lazy_itable_init=1,nodiscard", i.file); err != nil {
		return err
	}
	if err := i.mount(); err != nil {
		return err
	}
	// Programs want the folder empty, and as it was.
	owner := before.Sys().(*syscall.Stat_t)
	return errors.Join(os.Remove(i.dir+"/lost+found"), os.Chown(i.dir, int(owner.Uid), int(owner.Gid)),
		os.Chmod(i.dir, before.Mode().Perm()))
}

func (i *image) mount() error { return run("mount", "-t", "ext4", "-o", "loop", i.file, i.dir) }

func (i *image) unmount() error {
	for end := time.Now().Add(settleMax); ; time.Sleep(unmountPause) {
		err := unix.Unmount(i.dir, 0)
		if err == nil {
			return nil
		}
		if err != unix.EBUSY || time.Now().After(end) {
			return fmt.Errorf("unmount %s: %w", i.dir, err)
		}
	}
}

// cutPower stops the file system as it is: its journal is not written.
func (i *image) cutPower() error {
	fd, err := unix.Open(i.dir, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return unix.IoctlSetPointerInt(fd, shutdown, withoutJournal)
}

// settle lets ext4 come up again from what it finds. That fails as long as another mount namespace has the disk as it
// was.
func (i *image) settle() error {
	for end := time.Now().Add(settleMax); ; time.Sleep(unmountPause) {
		if err := i.unmount(); err != nil {
			return err
		}
		if err := i.mount(); err != nil {
			return err
		}
		dir, err := os.Open(i.dir)
		if err != nil {
			return err
		}
		err = errors.Join(dir.Sync(), dir.Close()) // EIO from one that is shut down
		if !errors.Is(err, unix.EIO) || time.Now().After(end) {
			return err
		}
	}
}

func (i *image) close() error {
	if err := i.unmount(); err != nil {
		return err
	}
	return os.Remove(i.file)
}

func run(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}
