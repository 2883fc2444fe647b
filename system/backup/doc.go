// Package backup backs up a key range to a directory and restores it into a cluster.
//
// A backup consists of a manifest and data files. Each data file is zstd-compressed JSON Lines with
// one base64-encoded key-value pair per line; `zstd -dc 000001.jsonl.zst` prints it. The files are
// in key order, and the manifest records the pair count and SHA-256 of each.
//
// # Backup consistency
//
// The range is read in pages of up to 4 MiB. Each page is a linearizable read of one region, so the
// backup reflects every write acknowledged before it began. Other clients may write between two
// pages. A backup is therefore exact if there are no concurrent writes; otherwise, each pair
// existed at some time between the start and the end of the backup.
//
// The backup of a transactional cluster is one snapshot, even if it was interrupted: all pages are
// read at the timestamp in the manifest.
//
// # Restore guarantees
//
// All files are verified before anything is written. Running an interrupted restore again resumes
// it.
package backup
