package engine

import (
	"errors"

	"ordeal/world"
)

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

// stopInPebble implements failStopFS.stop. OnFailure returns only in tests, which must then be able to
// close the disk.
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
