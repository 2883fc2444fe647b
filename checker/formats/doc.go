// Package formats reads histories that other tools recorded, and exports Ordeal's histories for
// them.
//
// Reading has these stages:
//
//  1. files.go opens and decompresses the input, and identifies its format by signature. edn.go
//     parses EDN and JSON, and envelope.go finds a list of operations inside a map.
//  2. Two tables map names to meanings: fields.go for fields, and verbs.go for operations and
//     outcomes. The flags -fields and -ops add rows. rows.go applies the tables to a map, which is
//     an event (row_events.go) or a whole operation (records.go). log.go turns each line of a log
//     into such a map. native.go, etcd.go and sessions.go read the formats with a fixed layout.
//  3. pairing.go pairs the events, and order.go orders them by index, else by time, else as read.
//  4. shape.go splits values into keys and versions, based on the form of the invocations.
//  5. operations.go, streams.go and transactions.go build the history for a Model or for package
//     txn. etcd_watch.go builds a second one for the watches in a report of etcd's tests.
//  6. nemesis.go and faults.go turn the lines of a nemesis into a record of faults, against which
//     availability.go checks the outages.
//
// A Jepsen operation that failed had no effect. One that completed with :info, or never completed,
// may take effect at any later time.
//
// Nothing is skipped silently. Each stage reports the input that it drops to File.skip, and whether
// that input could hide or explain a violation. File.adjustVerdict (unchecked.go) then keeps an OK
// only if nothing could hide a violation, and a FAIL only if nothing could explain it. An operation
// that is not in the tables is refused with a NotUnderstoodError, as is an unknown field or an
// undeclared initial value that could change the verdict. Input is unchecked unless a reader claims
// it: directory.go lists the files that were not read, layout.go the fields that no reader uses,
// and agreement.go the completions that do not answer their invocations.
//
// A malformed file is read up to the error (see Broken), and the rest is reported as unchecked. A
// truncated last record, as left by a crashed writer, prevents OK if it has a result (incomplete.go).
//
// # Defaults
//
// Keys start absent, except in the formats of sessions.go, where they start at 0. A read of "" or
// not-found means that the key is absent, unless some operation writes that very value. If a history has
// no times, only the order of each client's own transactions counts.
//
// Some tools mark every error as "status":"fail" or "ok":false, including timeouts. Such a write is
// assumed to have had no effect, but a violation on its key is only INCONCLUSIVE until -ops declares the
// meaning of the failure (failures.go).
//
// For a limit on outages, the cluster consists of the nodes that the history names. The verdict is
// INCONCLUSIVE if the history is shorter than the limit, or if an outage is excused only by a fault of
// unknown effect, or only by a fault of a minority that may have kept its leadership.
//
// # Events and whole operations
//
// Most files have one of two layouts. Jepsen records the invocation and the completion of an
// operation as separate events, which are paired by their process:
//
//	{:process 0, :type :invoke, :f :write, :value 3}
//	{:process 0, :type :ok,     :f :write, :value 3}
//
// Events without a process are paired only if each completion matches exactly one open invocation best.
// They are refused for a model or a level that distinguishes the clients.
//
// Other tools record a whole operation on one line, with the times of its call and its return:
//
//	{"client": 0, "op": "put", "key": "x", "value": 3, "call": 10, "return": 25}
//
// Both become a call (event.go), so the stages after the third need not distinguish them. To
// support another name for a field or an operation, add it to one of the tables instead of writing
// a reader.
package formats
