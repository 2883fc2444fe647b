package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"ordeal/world"
)

// FailedError reports that the whole disk has failed, as opposed to individual blocks. An engine
// panics with it, because a node that cannot read or write its disk cannot continue. All previously
// acknowledged writes are on the disk.
type FailedError struct {
	// Op describes the failed operation, such as "commit 17".
	Op string
	// Cause is the disk's error, such as syscall.ENOSPC.
	Cause error
}

var _ world.DiskFailure = (*FailedError)(nil)

// Failure kinds returned by [FailedError.DiskFailure].
const (
	DiskFull       = "disk full"
	DiskUnreadable = "disk unreadable"
	DiskExhausted  = "out of file descriptors"
	diskFailed     = "disk failed"
)

// PanicIfFailed panics with a *FailedError for the described operation unless err is nil.
func PanicIfFailed(err error, format string, args ...any) {
	if err != nil {
		panic(&FailedError{Op: fmt.Sprintf(format, args...), Cause: err})
	}
}

// Error implements error.
func (e *FailedError) Error() string {
	advice := ""
	switch {
	case errors.Is(e.Cause, syscall.ENOSPC):
		advice = " (free some space and restart; no acknowledged writes were lost)"
	case errors.Is(e.Cause, syscall.EIO):
		advice = " (check the disk and restart; if the error recurs, replace the node)"
	}
	return fmt.Sprintf("engine: %s: %v%s", e.Op, e.Cause, advice)
}

// Unwrap returns the disk's error.
func (e *FailedError) Unwrap() error { return e.Cause }

// DiskFailure implements world.DiskFailure.
func (e *FailedError) DiskFailure() string {
	if injected, ok := errors.AsType[InjectedError](e.Cause); ok {
		return injected.Injection()
	}
	switch {
	case errors.Is(e.Cause, syscall.ENOSPC):
		return DiskFull
	case errors.Is(e.Cause, syscall.EIO):
		return DiskUnreadable
	case errors.Is(e.Cause, syscall.EMFILE):
		return DiskExhausted
	default:
		return diskFailed
	}
}

// InjectedError is the error of a single file operation that a simulated disk has made fail.
type InjectedError interface {
	error
	// Injection returns the result of [FailedError.DiskFailure], which names the operation.
	Injection() string
}

// CorruptError reports a checksum mismatch in a table block, blob file or Raft entry.
type CorruptError struct {
	// Op describes the failed read, such as "entry 12 of region 7".
	Op string
	// Cause is the underlying error.
	Cause error
	// Damage is the corrupt table, if known. The block may be outside the range that was read,
	// because Pebble seeks to the end of a range tombstone in lower-level tables. [Engine.Affects]
	// reports whether the block overlaps a range. Damage is unknown for a corrupt blob file, whose
	// values are read only if they are in the range.
	Damage Damage
}

// Error implements error.
func (e *CorruptError) Error() string {
	return fmt.Sprintf("engine: %s: data corruption: %v", e.Op, e.Cause)
}

// Unwrap returns the underlying error.
func (e *CorruptError) Unwrap() error { return e.Cause }

// corruptionOrPanic converts a Pebble corruption error, which affects only a known range, to a
// *CorruptError. It panics with a *FailedError on any other error.
func corruptionOrPanic(err error, format string, args ...any) *CorruptError {
	if isCorruption(err) {
		return &CorruptError{Op: fmt.Sprintf(format, args...), Cause: err, Damage: damageFromError(err)}
	}
	panic(&FailedError{Op: fmt.Sprintf(format, args...), Cause: err})
}

// FileDamagedError reports that a file of a disk is missing or has the wrong content, and that the
// disk cannot be used without it.
type FileDamagedError struct {
	// File is the name of the file in the disk's directory.
	File string
	// Problem completes a sentence that starts with File, such as "is missing".
	Problem string
}

// Error implements error.
func (e *FileDamagedError) Error() string { return e.File + " " + e.Problem }

// errMissing returns the error for a file that does not exist.
func errMissing(name string) error { return &FileDamagedError{File: name, Problem: "is missing"} }

// errCorrupt returns the error for a file in which a reader has found corruption.
func errCorrupt(name string, cause error) error {
	return &FileDamagedError{File: name, Problem: "is corrupt: " + firstLine(cause)}
}

// errWrongSize returns the error for a file that never changes, but no longer has its size.
func errWrongSize(name string, got, want int64) error {
	return &FileDamagedError{File: name, Problem: fmt.Sprintf("has %d bytes instead of %d", got, want)}
}

// firstLine returns the text of err without the details that Pebble appends in further lines.
func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// DescribeDamage reports whether err is due to a damaged file of a disk, as opposed to a failed
// operation. If so, it returns one line that names the file and the problem.
func DescribeDamage(err error) (description string, isDamage bool) {
	if damaged, ok := errors.AsType[*FileDamagedError](err); ok {
		return damaged.Error(), true
	}
	if damaged, ok := errors.AsType[*LogDamagedError](err); ok {
		return damaged.Error(), true
	}
	if corrupt, ok := errors.AsType[*CorruptError](err); ok && corrupt.Damage.Known() {
		return errCorrupt(corrupt.Damage.table, corrupt.Cause).Error(), true
	}
	if failed, ok := errors.AsType[*FailedError](err); ok && errors.Is(failed, fs.ErrNotExist) {
		return firstLine(failed), true
	}
	if isCorruption(err) {
		return firstLine(err), true
	}
	return "", false
}
