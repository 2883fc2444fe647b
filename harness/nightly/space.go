package nightly

import (
	"errors"
	"fmt"
	"syscall"
)

// A server's data is on the same disk as the results, and is removed after each run. A run may therefore have
// failed for lack of space although some is free afterward. A shard needs one in reserveShare parts of
// the disk, but at most reserveMax bytes.
const (
	reserveShare = 16
	reserveMax   = 512 << 20
)

// checkSpace returns an error that wraps syscall.ENOSPC if the disk of a directory lacks that reserve.
func checkSpace(dir string) error {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		return fmt.Errorf("determine the free space of %s: %w", dir, err)
	}
	free := uint64(disk.Bavail) * uint64(disk.Bsize)
	reserve := min(uint64(disk.Blocks)*uint64(disk.Bsize)/reserveShare, reserveMax)
	switch {
	case free < reserve:
		return fmt.Errorf("%w: %d KiB are free, and runs need %d KiB", syscall.ENOSPC, free>>10, reserve>>10)
	case disk.Files > 0 && disk.Ffree == 0:
		return fmt.Errorf("%w: no inode is free", syscall.ENOSPC)
	}
	return nil
}

// explainFullDisk adds advice to an error that a full disk has caused, and returns any other unchanged.
func (c *command) explainFullDisk(err error) error {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	return fmt.Errorf("the disk of %s is full; free some space and repeat the command, which then resumes: %w",
		c.root, err)
}
