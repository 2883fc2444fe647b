package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"ordeal/world"
)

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

// ReportFailure calls OnFailure if the value of a panic reports that the disk has failed or is
// corrupt. It returns for any other value, which is a bug.
func (d *DirDisk) ReportFailure(panicked any) {
	err, _ := panicked.(error)
	_, failed := errors.AsType[world.DiskFailure](err)
	_, corrupt := errors.AsType[*CorruptError](err)
	if failed || corrupt {
		d.OnFailure(err)
	}
}

// stopInPebble implements failStopFS.stop. OnFailure returns only in tests, which must then be able
// to close the disk.
func (d *DirDisk) stopInPebble(failure *FailedError) (repeat bool) {
	d.OnFailure(failure)
	return true
}

// reportPanic passes the value of a panic to ReportFailure, and otherwise lets the panic continue.
// It must be deferred.
func (d *DirDisk) reportPanic() {
	if panicked := recover(); panicked != nil {
		d.ReportFailure(panicked)
		panic(panicked)
	}
}
