// Package formats reads histories that other tools recorded, and writes Ordeal's for them.
//
// Reading has these stages:
//
//  1. files.go opens and decompresses the input, and identifies its format by signature. edn.go parses EDN and JSON.
//  2. Two tables give names their meanings: fields.go those of fields, and verbs.go those of operations and
//     outcomes. The flags -fields and -ops add rows. rows.go applies the tables to a map, which is an event or
//     a whole operation. own.go, log.go, etcd.go and sessions.go read the formats with a fixed layout.
//  3. order.go pairs the events and orders them by index, else by time, else by line.
//  4. shape.go splits values into keys and versions, by the form of the invocations.
//  5. operations.go, streams.go and transactions.go build the history for a Model or for package txn.
//
// A Jepsen operation that failed had no effect. One that ended in :info, or did not end, may take
// effect at any later time.
//
// Nothing is skipped in silence. Every stage reports the input that it does not pass on to File.skip,
// with whether it could hide or explain a violation. File.conclude (unchecked.go) then lets OK stand
// only if nothing could hide a violation, and FAIL only if nothing could explain it. An operation that
// the tables lack is refused with a NotUnderstoodError, as is a field that could change the verdict.
//
// A malformed file is read up to the error (Broken), and the rest is unchecked. A last line that is
// cut off, as after a crash of the writer, does not prevent OK.
package formats
