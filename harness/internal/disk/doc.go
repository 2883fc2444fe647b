// Package disk sees what a process writes and syncs, without root and whatever the process was written in. So a power
// loss can take what was not synced, and syncs can be slow, stall or fail.
//
// The kernel asks this package, by seccomp's user notification, before a process changes its data. Wrap puts the
// filter in place, which the processes that it starts inherit. Reads and sockets are not slowed down.
//
// What a power loss leaves is what ext4 leaves if it writes nothing earlier than it must; see undo. A sync takes no
// time but for the trouble that the disk is in, since nothing depends on this machine's own power: slow syncs show
// more mistakes.
//
// Some writes are not seen, and a power loss takes nothing back of them: those through shared memory (mmap), and those
// by a descriptor that the process copied to a number of its own choice above 2. Notes tells of them. Programs are
// told that this kernel has no io_uring, and they can't gain privileges by setuid.
package disk
