// Package outside detects the data that nodes keep outside their own directories.
//
// No fault reaches such data, so a server that never syncs it would pass. Other nodes and later runs
// share it, so a correct server could fail. A run with such data therefore ends with an error of the
// setup, which names the path.
//
// Most writes outside are harmless, such as those of logs and scratch files. A file counts as data
// only with this evidence:
//
//   - A node has opened it for writing, and a node has read content that the same incarnation has not
//     put there. The order does not matter, because the content may stem from an earlier run. Files
//     whose names differ only in numbers count as one, like the segments of a log.
//   - It has been moved into a node's directory, or has hard links on both sides.
//   - It is written in the directory of another node.
//
// Data that consists only of names, such as empty files, is not detected.
package outside
