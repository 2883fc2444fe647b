// Package backup writes a range of keys into a folder, and a folder back into a cluster.
//
// A backup is a manifest and files of pairs. A file is lines of JSON, a pair each, with key and value in base64, packed by
// zstd: `zstd -dc 000001.jsonl.zst` shows it. The files follow each other in the order of keys, and the manifest says of
// each how many pairs it has, and its SHA-256.
//
// # What a backup shows
//
// The range is read in pages of up to 4 MiB. A page is what one region held at one moment, read as any client reads, so
// a write that was acknowledged before the backup began is in it. Between two pages others may write. A backup made while
// nobody writes is therefore exact; otherwise each pair is one that the cluster held at some moment between the
// beginning and the end.
//
// # What a restore promises
//
// All files are checked before anything is written. A restore that was interrupted goes on when it is done again.
package backup
