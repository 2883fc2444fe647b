package formats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// field is the meaning of a field in the input. All maps are interpreted through fieldTable,
// whether they are EDN or JSON, events or whole operations.
type field uint8

const (
	// fieldUnknown is a field that is not in the table, or that has no meaning for its operation.
	fieldUnknown field = iota
	// fieldIgnored is a field that cannot change the verdict.
	fieldIgnored
	// fieldExpiry is an expiry time, which can change the verdict but is not supported by any
	// model.
	fieldExpiry
	fieldClient
	// fieldThread identifies the client if there is no client field.
	fieldThread
	// fieldNode is the node to which the client has sent its request.
	fieldNode
	// fieldKind is the name of the operation, such as Jepsen's :f.
	fieldKind
	fieldKey
	// fieldValue is the argument, and also the result unless there is a fieldRead.
	fieldValue
	// fieldRead is a result that is recorded apart from the argument.
	fieldRead
	// fieldExpect is the expected value of a compare-and-set.
	fieldExpect
	// fieldNew is the value that a compare-and-set writes.
	fieldNew
	// fieldObserved is the value that a failed compare-and-set observed, in files written by
	// WriteEDN.
	fieldObserved
	// fieldStart marks the initial state in files written by WriteEDN.
	fieldStart
	// fieldFound is a boolean that reports whether the key existed.
	fieldFound
	// fieldFence is the fencing token that a lock gives to its holder.
	fieldFence
	// fieldOffset is the offset of a record in a stream.
	fieldOffset
	// fieldFinal marks a read that was issued after all replicas had time to converge.
	fieldFinal
	// fieldRewind is a boolean that lets the streams of an assignment start at their first records.
	fieldRewind
	// fieldRebalance lists the changes that the server has made to a consumer's assignment during a
	// call.
	fieldRebalance
	// fieldRevision is the store's revision. Loops rely on the order of the fields from here to
	// fieldIfVersion.
	fieldRevision
	// fieldModified is the revision of the key's last change.
	fieldModified
	// fieldVersion counts the key's changes.
	fieldVersion
	// fieldAsOf is a revision in a request. Depending on the operation, it specifies the past state
	// to read, the condition of a write, or the revision up to which to compact.
	fieldAsOf
	// fieldIfVersion is like fieldAsOf for a version.
	fieldIfVersion
	// fieldOutcome is invoke, ok, fail, info or a synonym.
	fieldOutcome
	// fieldOk is a boolean that reports success.
	fieldOk
	fieldError
	// fieldTime is the time of an event.
	fieldTime
	// fieldIndex is the sequence number of an event.
	fieldIndex
	// fieldCall is the invocation time of a whole operation. Its presence distinguishes a whole
	// operation from an event.
	fieldCall
	// fieldReturn is the completion time of a whole operation.
	fieldReturn
	// fieldInput is the request of a whole operation: an argument, or a map of more fields.
	fieldInput
	// fieldOutput is the response: a result, an outcome, or a map of more fields.
	fieldOutput
	// fieldCount is the number of meanings.
	fieldCount
)

// isRevision reports whether f is one of the fields for revisions and versions.
func (f field) isRevision() bool { return fieldRevision <= f && f <= fieldIfVersion }

// isCondition reports whether f is a revision or a version that an operation requests.
func (f field) isCondition() bool { return f == fieldAsOf || f == fieldIfVersion }

// fieldRow is a row of fieldTable.
type fieldRow struct {
	// name is the meaning as spelled in -fields.
	name string
	// aliases lists alternative names, separated by spaces, in lower case and without _ and -. The
	// name of a time field may end in its unit.
	aliases string
	// opKinds lists the operations that can have the field, or is nil for all.
	opKinds []checker.OpKind
}

// swapKinds lists the conditional writes.
var swapKinds = []checker.OpKind{checker.CAS, checker.CAD}

// revisionKinds lists the operations that can have revisions or versions.
var revisionKinds = []checker.OpKind{checker.Get, checker.Put, checker.Delete, checker.CAS, checker.Compact}

// fieldTable maps the names of fields to their meanings.
var fieldTable = [fieldCount]fieldRow{
	fieldIgnored: {
		name: "ignore",
		aliases: "id opid opindex requestid uuid region zone dc addr address ip port pid " +
			"run test trace traceid span spanid latency duration elapsed took attempt attempts retry retries " +
			"message msg logger source debug comment metadata confver applyindex pollms unseen endprocess",
	},
	fieldExpiry: {
		name:    "expiry",
		aliases: "ttl expire expires expiration expiresat expiresin lease leaseid leasetime",
	},
	fieldClient:   {name: "client", aliases: "process proc p clientid worker session"},
	fieldThread:   {name: "thread", aliases: "goroutine"},
	fieldNode:     {name: "node", aliases: "host server store"},
	fieldKind:     {name: "kind", aliases: "f op operation method command cmd action function fn name"},
	fieldKey:      {name: "key", aliases: "k register topic lock resource"},
	fieldValue:    {name: "value", aliases: "val v arg argument body data payload content"},
	fieldRead:     {name: "read"},
	fieldExpect:   {name: "expect", aliases: "expected old from", opKinds: swapKinds},
	fieldNew:      {name: "new", aliases: "to", opKinds: swapKinds},
	fieldObserved: {name: "saw", opKinds: swapKinds},
	fieldFound:    {name: "found", aliases: "exists exist existed present"},
	fieldFence: {
		name:    "fence",
		aliases: "token fencingtoken fencetoken",
		opKinds: []checker.OpKind{checker.Acquire, checker.Release},
	},
	fieldOffset: {
		name:    "offset",
		aliases: "position lsn seqnum sequence",
		opKinds: []checker.OpKind{checker.Send, checker.Poll},
	},
	fieldFinal:     {name: "final", aliases: "last"},
	fieldRewind:    {name: "rewind", aliases: "seektobeginning"},
	fieldRebalance: {name: "rebalance", aliases: "rebalancelog"},
	fieldRevision: {
		name:    "revision",
		aliases: "rev storerevision headerrevision currentrevision",
		opKinds: revisionKinds,
	},
	fieldModified: {
		name:    "modrevision",
		aliases: "modrev modifiedrevision modifiedindex modifyindex",
		opKinds: revisionKinds,
	},
	fieldVersion: {name: "version", aliases: "ver", opKinds: revisionKinds},
	fieldAsOf: {
		name: "asof",
		aliases: "asofrevision atrevision atrev readrevision requestedrevision compactrevision " +
			"ifrevision ifrev ifmodrevision expectrevision expectedrevision expectedrev expectedmodrevision",
		opKinds: revisionKinds,
	},
	fieldIfVersion: {name: "ifversion", aliases: "expectversion expectedversion atversion", opKinds: revisionKinds},
	fieldOutcome:   {name: "outcome", aliases: "type status event phase state"},
	fieldOk:        {name: "ok", aliases: "swapped success succeeded"},
	fieldError:     {name: "error", aliases: "err clienterror exception"},
	fieldTime:      {name: "time", aliases: "t ts timestamp at"},
	fieldIndex:     {name: "index", aliases: "idx i"},
	fieldCall:      {name: "call", aliases: "invoke start begin called invoked started began"},
	fieldReturn:    {name: "return", aliases: "ret finish end complete finished ended completed"},
	fieldInput:     {name: "input", aliases: "request args"},
	fieldOutput:    {name: "output", aliases: "response result got returned answer"},
}

// timeSuffixes maps the suffixes of time field names to their units in nanoseconds. A unit of 0
// marks a suffix that only identifies the field as a time.
var timeSuffixes = []struct {
	end  string
	unit int64
}{
	{end: "nanos", unit: 1},
	{end: "ns", unit: 1},
	{end: "micros", unit: 1e3},
	{end: "us", unit: 1e3},
	{end: "millis", unit: 1e6},
	{end: "ms", unit: 1e6},
	{end: "seconds", unit: 1e9},
	{end: "sec", unit: 1e9},
	{end: "time"},
	{end: "timestamp"},
	{end: "ts"},
	{end: "at"},
}

// fieldName is a field with the name that it has in the file.
type fieldName struct {
	field
	// unit is the unit of a time in nanoseconds, or 0 if the name does not specify one.
	unit int64
	// name is the name in the file, without a leading colon.
	name string
	// declared is set if -fields gives the meaning.
	declared bool
	// used is set once an operation has had the field.
	used bool
}

// isSwapped reports whether the name is specific to the result of a compare-and-set.
func (n *fieldName) isSwapped() bool { return strings.Contains(strings.ToLower(n.name), "swap") }

// fieldOf looks a name up in fieldTable, ignoring case and punctuation. The suffixes of a time are
// removed one by one, so that "start_time_ms" is a fieldCall in milliseconds. The result is the
// zero value for an unknown name. reader.lookupField caches the results.
func fieldOf(name string) fieldName {
	name = punctuationRemover.Replace(strings.ToLower(name))
	for f, row := range fieldTable {
		if name == row.name || slices.Contains(strings.Fields(row.aliases), name) {
			return fieldName{field: field(f)}
		}
	}
	for _, u := range timeSuffixes {
		if short, hasSuffix := strings.CutSuffix(name, u.end); hasSuffix && short != "" {
			f := fieldOf(short)
			switch f.field {
			case fieldNode: // such as server_time
				return fieldName{field: fieldIgnored}
			case fieldTime, fieldCall, fieldReturn, fieldExpiry, fieldIgnored:
				return fieldName{field: f.field, unit: max(f.unit, u.unit)}
			}
		}
	}
	return fieldName{}
}

// parseFields parses the value of -fields, a list of MEANING=NAME pairs.
func parseFields(text string) (map[string]field, error) {
	fields := map[string]field{}
	for _, pair := range strings.FieldsFunc(text, isComma) {
		means, name, ok := strings.Cut(pair, "=")
		index := slices.IndexFunc(fieldTable[:], func(row fieldRow) bool { return row.name == means && means != "" })
		if !ok || name == "" || index < 0 {
			return nil, fmt.Errorf(
				"-fields: invalid pair %q: want MEANING=NAME, such as key=account (valid meanings: %s)",
				pair, fieldNames())
		}
		name = strings.TrimPrefix(name, ":")
		if earlier, repeated := fields[name]; repeated && earlier != field(index) {
			return nil, fmt.Errorf("-fields: %q is mapped to both %s and %s", name, fieldTable[earlier].name, means)
		}
		fields[name] = field(index)
	}
	return fields, nil
}

// unscopedNames lists the aliases that do not show whether they count per key or across keys.
var unscopedNames = []string{"revision", "rev", "version", "ver"}

// lookupField returns the meaning of a field, taking -fields into account.
func (r *reader) lookupField(key *value) *fieldName {
	if cached := r.fieldCache[key.text]; cached != nil {
		return cached
	}

	name := strings.Clone(strings.TrimPrefix(key.text, ":"))
	found := fieldOf(name)
	found.name = name
	found.declared = r.declared[name] != fieldUnknown
	found.field = cmp.Or(r.declared[name], found.field)
	r.fieldCache[strings.Clone(key.text)] = &found
	return &found
}

// useField is like lookupField for a field of an operation. The first occurrence of a revision
// field also sets r.hasRevisions and, if its scope is unclear, r.revisionField.
func (r *reader) useField(key *value) *fieldName {
	found := r.lookupField(key)
	if found.used {
		return found
	}
	found.used = true
	r.applied[mapping{flag: "fields", name: found.name}] = true
	r.hasRevisions = r.hasRevisions || found.isRevision()
	if r.declared[found.name] == fieldUnknown && slices.Contains(unscopedNames, plainWord(key)) {
		r.revisionField = found.name
	}
	return found
}

// fieldNames lists the meanings that -fields takes.
func fieldNames() string {
	return joinNames(fieldTable[:], func(row fieldRow) string { return row.name })
}
