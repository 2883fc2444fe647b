package runs

import (
	"errors"
	"fmt"
	"regexp"
	"syscall"
)

// DiskFullAdvice tells the user what to do about an error for which IsDiskFull is true.
const DiskFullAdvice = "the disk is full, or a quota or a limit on file sizes has been reached; " +
	"free some space and repeat the command"

// diskFullText matches the end of an error for ENOSPC, EDQUOT or EFBIG.
var diskFullText = regexp.MustCompile(`(?mi)(^|: )(no space left on device|dis[ck] quota exceeded|file too large)(;|:|$)`)

// IsDiskFull reports whether an error results from a lack of space. It examines the text, which is all
// that remains of the error of a worker, a guest or the compiler. The text of an ErrInternal does not count,
// because a panic may quote an error that a fault has injected.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		(err != nil && !errors.Is(err, ErrInternal) && diskFullText.MatchString(err.Error()))
}

const (
	// RunReserve is the free space, in bytes, below which the writes of a run's nodes may have failed. The
	// run then shows nothing about the system.
	RunReserve = 1 << 20
	// reserveShare limits any reserve to this fraction of a small disk.
	reserveShare = 16
)

// CheckSpace returns an error that wraps syscall.ENOSPC if the disk of a directory has no free inode, or
// fewer than reserve free bytes. It returns nil if the space is unknown, as for a missing directory.
func CheckSpace(dir string, reserve uint64) error {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		return nil
	}
	free := uint64(disk.Bavail) * uint64(disk.Bsize)
	reserve = min(uint64(disk.Blocks)*uint64(disk.Bsize)/reserveShare, reserve)
	switch {
	case free < reserve:
		return fmt.Errorf("%s: %w: %d KiB are free, and runs need %d KiB", dir, syscall.ENOSPC, free>>10, reserve>>10)
	case disk.Files > 0 && disk.Ffree == 0:
		return fmt.Errorf("%s: %w: no inode is free", dir, syscall.ENOSPC)
	}
	return nil
}
