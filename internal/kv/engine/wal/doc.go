// Package wal implements a write-ahead log. Records become durable in order: after a crash, a
// prefix of them survives, and no partial record. The content of a record is opaque to the log.
//
// # Files
//
// The log consists of fixed-size segments. Each file is preallocated once and recycled when its
// records are no longer needed, so that writes do not change the file size and syncs are cheaper. A
// segment starts with a header that holds its number, the sequence number of its first record, and
// the oldest segment needed when it was created. Sequence numbers have no gaps, and each record's
// checksum is salted with the segment number. Stale data from a file's previous use, or garbage
// left by a crash, is therefore never mistaken for a record.
//
// # Write ordering
//
// Append buffers a record in memory; Sync writes all buffered records with one write and one fsync.
// A segment is synced before the next one is started. A file is recycled only when the newest
// header on disk no longer needs it. So the newest header always refers to complete segments, and a
// missing segment means data loss.
//
// # Torn writes and corruption
//
// A record torn by a power failure looks the same as one corrupted later. The former must be
// dropped, but the latter must fail recovery, because it was acknowledged. A record is known to
// have been synced if a later segment exists, if a later record states so, or if the mark does. The
// mark is a small file written after each sync. It is not synced itself, which would double the
// sync latency; it survives a process crash immediately, and a power failure shortly afterward.
package wal
