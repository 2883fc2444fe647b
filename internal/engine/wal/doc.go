// Package wal is a log of records that are durable in their order: after a crash the first so many of them are
// there, and no part of another. What a record holds is the business of who writes it.
//
// # Files
//
// The log lies in files of a fixed size, its segments. Each is written full once and used again when nobody needs its
// records any more, so that a write changes no size and the disk has less to do. A segment begins with a header: its
// number, which rises, the number of its first record, and the oldest segment that was needed then. Records are numbered
// without a gap, and their checksum includes the number of the segment. So neither what is left of a file's earlier use
// nor what a crash has left behind the end is ever taken for a record.
//
// # Order of writes
//
// Append puts a record into memory; Sync writes all that wait with one write and one sync. A segment is synced before
// the next one is begun. A file is only used again if the newest header on the disk says that it is not needed. So at
// any moment the newest header names segments that are whole, and one that is missing was lost, not removed.
//
// # The end
//
// A record that was being written when the power failed and one that was damaged later look alike. The first must be
// dropped, the second must be refused, since what it held was acknowledged. Three things tell: a later segment exists,
// a later record says that the one in question was synced, or the mark does, a small file that is written after each
// sync. The mark itself is not synced, which would double the time of a sync: it survives the death of a process at once,
// and a power failure soon after.
package wal
