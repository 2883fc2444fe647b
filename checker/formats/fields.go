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
	fieldUnknown field = iota
	// fieldIgnored cannot change the verdict. fieldExpiry can, but no model supports it.
	fieldIgnored
	fieldExpiry
	fieldClient
	// fieldThread identifies the client if there is no client field.
	fieldThread
	fieldKind
	fieldKey
	fieldValue
	fieldRead
	fieldExpect
	fieldNew
	// fieldSaw is the value that a failed compare-and-set observed, in files written by WriteEDN.
	fieldSaw
	// fieldStart marks the initial state in files written by WriteEDN.
	fieldStart
	fieldFound
	// fieldFence is the fencing token that a lock gives to its holder.
	fieldFence
	// fieldOffset is the offset of a record in a stream. fieldFinal marks reads after all replicas
	// had time to converge.
	fieldOffset
	fieldFinal
	// fieldRevision is the store's revision, fieldModified is the revision of the key's last
	// change, and fieldVersion counts the key's changes. fieldAsOf and fieldIfVersion are request
	// arguments: the past state to read, the condition of a write, or the bound of a compaction.
	fieldRevision
	fieldModified
	fieldVersion
	fieldAsOf
	fieldIfVersion
	// fieldOutcome is invoke, ok, fail, info or a synonym. fieldOk is a boolean.
	fieldOutcome
	fieldOk
	fieldError
	fieldTime
	fieldIndex
	fieldCall
	fieldReturn
	// fieldInput and fieldOutput are maps that hold more fields.
	fieldInput
	fieldOutput
	fieldCount
)

// fieldRow is a row of fieldTable.
type fieldRow struct {
	// name is the meaning as spelled in -fields. aliases lists alternative names, in lower case and
	// without _ and -. The name of a time field may end in its unit.
	name, others string
	// only lists the operations that can have the field, or is nil for all.
	only []checker.OpKind
}

var swaps = []checker.OpKind{checker.CAS, checker.CAD}

var revised = []checker.OpKind{checker.Get, checker.Put, checker.Delete, checker.CAS, checker.Compact}

// fieldTable maps the names of fields to their meanings.
var fieldTable = [fieldCount]fieldRow{
	fieldIgnored: {name: "ignore", others: "id opid requestid uuid host node server store region zone dc addr address ip port pid " +
		"run test trace traceid span spanid latency duration elapsed took attempt attempts retry retries message msg " +
		"logger source debug comment metadata confver applyindex"},
	fieldExpiry:   {name: "expiry", others: "ttl expire expires expiration expiresat expiresin lease leaseid leasetime"},
	fieldClient:   {name: "client", others: "process proc p clientid worker session"},
	fieldThread:   {name: "thread", others: "goroutine"},
	fieldKind:     {name: "kind", others: "f op operation method command cmd action function fn name"},
	fieldKey:      {name: "key", others: "k register topic lock resource"},
	fieldValue:    {name: "value", others: "val v arg argument body data payload content"},
	fieldRead:     {name: "read"},
	fieldExpect:   {name: "expect", others: "expected old from", only: swaps},
	fieldNew:      {name: "new", others: "to", only: swaps},
	fieldSaw:      {name: "saw", only: swaps},
	fieldFound:    {name: "found", others: "exists"},
	fieldFence:    {name: "fence", others: "token fencingtoken fencetoken", only: []checker.OpKind{checker.Acquire, checker.Release}},
	fieldOffset:   {name: "offset", others: "position lsn seqnum sequence", only: []checker.OpKind{checker.Send, checker.Poll}},
	fieldFinal:    {name: "final", others: "last"},
	fieldRevision: {name: "revision", others: "rev storerevision headerrevision currentrevision", only: revised},
	fieldModified: {name: "modrevision", others: "modrev modifiedrevision modifiedindex modifyindex", only: revised},
	fieldVersion:  {name: "version", others: "ver", only: revised},
	fieldAsOf: {name: "asof", others: "asofrevision atrevision atrev readrevision requestedrevision compactrevision " +
		"ifrevision ifrev ifmodrevision expectrevision expectedrevision expectedrev expectedmodrevision", only: revised},
	fieldIfVersion: {name: "ifversion", others: "expectversion expectedversion atversion", only: revised},
	fieldOutcome:   {name: "outcome", others: "type status event phase state"},
	fieldOk:        {name: "ok", others: "swapped success succeeded"},
	fieldError:     {name: "error", others: "err clienterror exception"},
	fieldTime:      {name: "time", others: "t ts timestamp at"},
	fieldIndex:     {name: "index", others: "idx i"},
	fieldCall:      {name: "call", others: "invoke start begin called invoked started began"},
	fieldReturn:    {name: "return", others: "ret finish end complete finished ended completed"},
	fieldInput:     {name: "input", others: "request args"},
	fieldOutput:    {name: "output", others: "response result got returned answer"},
}

// units maps the suffixes of time field names to their units in nanoseconds. A unit of 0 marks a
// suffix that only identifies the field as a time.
var units = []struct {
	end  string
	unit int64
}{{"nanos", 1}, {"ns", 1}, {"micros", 1e3}, {"us", 1e3}, {"millis", 1e6}, {"ms", 1e6}, {"seconds", 1e9}, {"sec", 1e9},
	{"time", 0}, {"timestamp", 0}, {"ts", 0}, {"at", 0}}

// fieldName is a field with the name that it has in the file.
type fieldName struct {
	field
	// unit is the unit of a time in nanoseconds, or 0 if the name does not specify one.
	unit int64
	name string
}

// fieldOf looks a name up in the table. reader.field caches the results.
func fieldOf(name string) fieldName {
	name = marks.Replace(strings.ToLower(name))
	for f, row := range fieldTable {
		if name == row.name || slices.Contains(strings.Fields(row.others), name) {
			return fieldName{field: field(f)}
		}
	}
	for _, u := range units {
		if short, has := strings.CutSuffix(name, u.end); has && short != "" {
			switch f := fieldOf(short); f.field {
			case fieldTime, fieldCall, fieldReturn, fieldExpiry, fieldIgnored:
				return fieldName{field: f.field, unit: max(f.unit, u.unit)}
			}
		}
	}
	return fieldName{}
}

// Fields maps nonstandard field names in a file to their meanings.
type Fields map[string]field

// ParseFields parses the value of -fields, a list of MEANING=NAME pairs such as
// key=account,value=result.
func ParseFields(text string) (Fields, error) {
	fields := Fields{}
	for _, pair := range strings.FieldsFunc(text, isComma) {
		means, name, ok := strings.Cut(pair, "=")
		at := slices.IndexFunc(fieldTable[:], func(row fieldRow) bool { return row.name == means && means != "" })
		if !ok || name == "" || at < 0 {
			return nil, fmt.Errorf("invalid pair %q: want MEANING=NAME, such as key=account (valid meanings: %s)", pair, fieldNames())
		}
		fields[name] = field(at)
	}
	return fields, nil
}

// field returns the meaning of a field, taking -fields into account.
func (r *reader) field(key *value) *fieldName {
	as := r.known[key.text]
	if as == nil {
		name := strings.Clone(strings.TrimPrefix(key.text, ":"))
		found := fieldOf(name)
		found.name, found.field, as = name, cmp.Or(r.Fields[name], found.field), &found
		r.known[strings.Clone(key.text)] = as
	}
	return as
}

// fieldNames lists the meanings that -fields takes.
func fieldNames() string { return listed(fieldTable[:], func(row fieldRow) string { return row.name }) }
