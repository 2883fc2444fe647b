// Package disk intercepts the writes and syncs of a process, without root and independent of its
// language. It can then drop unsynced data in a simulated power loss, and make syncs slow, stall or
// fail.
//
// The kernel notifies this package through seccomp user notification before a process opens a file,
// or reads or changes its data. Wrap installs the filter, which child processes inherit. Sockets are
// not slowed down.
//
// After a power loss, the files are as ext4 would leave them if it wrote nothing earlier than
// required; see undoLog. [Disk.KeepPart] selects another outcome. Syncs do not reach the
// real disk and are instantaneous unless a fault delays them. Slow syncs expose more bugs.
//
// Stores to a mapping are not intercepted. Neither are writes through a descriptor that results from dup2
// to a number above 2, from a lowered open-file limit, or from more than 4096 open data files. They never
// fail, but a power loss undoes them too; see image_linux.go.
//
// If the package cannot follow a change, it considers the change durable, so a power loss never reverts
// data that the program has synced. [Disk.Notes] reports these cases, which last until the processes exit:
//
//   - A file keeps all writes if it cannot be read, or if the files whose writes are not intercepted
//     exceed 512, or 256 MiB of data.
//   - All changes are kept once a descriptor with O_DSYNC is not intercepted, or a process cannot be
//     inspected.
//
// The disk holds the data directory, and the temporary directory next to it. Other files are only
// reported, even if a symbolic link on the disk leads to them; see [Disk.ReportOutside]. The calls of
// 32-bit programs are not intercepted.
//
// A program can still observe these differences:
//
//   - io_uring and kernel AIO are missing, as in some kernels: their setup fails with ENOSYS.
//   - Data files have high descriptors, which select(2) does not support.
//     The soft open-file limit is raised to include them.
//   - An intercepted call can fail with EINTR if a signal without SA_RESTART arrives before the
//     supervisor has received the call.
//   - Emulated calls have the permissions and the file size limit of the supervisor, and apply the
//     umask despite a default ACL.
//   - The supervisor's descriptors can prevent a lease (F_SETLEASE), and the execution of a data
//     file whose writer has exited without closing it.
//   - The program cannot install a seccomp listener. Unless it starts with CAP_SYS_ADMIN, it cannot
//     gain privileges through setuid.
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
// (supervisor_linux.go). The supervisor saves what the call is about to overwrite in the undo log
// (undo_linux.go), and then lets the call continue or performs it itself (decide_linux.go).
//
// A FUSE file system could do the same, but is often not permitted. io_uring and kernel AIO are
// refused because their requests complete without a system call, so a server that responds before a
// sync has completed would pass. The model of a failed sync follows Rebello et al., "Can
// Applications Recover from fsync Failures?", USENIX ATC 2020.
package disk
