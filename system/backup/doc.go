// Package backup backs up a key range to a directory and restores it into a cluster.
//
// A backup consists of a manifest and data files. Each data file is a zstd-compressed sequence of records:
// the lengths of a key and of its value in four big-endian bytes each, then the key and the value. Before
// version 4, a record was a line of JSON with both in base64. The files are in key order, and the manifest
// records the pair count and SHA-256 of each.
//
// # Backup consistency
//
// A backup shows its range as of one instant, and so reflects every write acknowledged before it began.
// A transactional cluster is read at the timestamp in the manifest, even after an interruption. A raw
// one is read from views that its stores open together; see cut.go.
//
// # Restore guarantees
//
// All files are verified before anything is written. Only absent keys are written, in key order, and
// each write takes effect once, so a restore undoes no change that another client has made since. Running
// an interrupted restore again resumes it, unless keys that it has written are missing.
//
// A raw cluster ingests large parts as tables, each in a region of its own. Small parts, and those of a region
// that is busy or lacks a member, go through the log, as do all parts of a transactional cluster.
package backup
