// Package disk intercepts the writes and syncs of a process, without root and independent of its
// language. It can then drop unsynced data in a simulated power loss, and make syncs slow, stall or
// fail.
//
// The kernel notifies this package through seccomp user notification before a process changes its
// data. Wrap installs the filter, which child processes inherit. Reads and sockets are not slowed
// down.
//
// After a power loss, the files are as ext4 would leave them if it wrote nothing earlier than
// required; see undoLog. Syncs do not reach the real disk and are instantaneous unless a fault
// delays them. Slow syncs expose more bugs.
//
// Two kinds of writes are not intercepted and survive a power loss: writes through shared memory
// (mmap), and writes through a descriptor that the process duplicated to a chosen number above 2.
// Notes reports them. io_uring appears to be unavailable, and programs cannot gain privileges
// through setuid.
//
// A power loss takes these steps:
//
//	started, err := d.Wrap(cmd)
//	err = errors.Join(cmd.Start(), started())
//	// The process runs.
//	d.CutPower()
//	// Kill the process and its descendants.
//	loss, err := d.Settle()
//
// Each intercepted call passes through the filter (filter_linux.go) to the process's supervisor
// (watch_linux.go). The supervisor saves what the call is about to overwrite in the undo log
// (undo_linux.go), and then lets the call continue or performs it itself (decide_linux.go).
package disk
