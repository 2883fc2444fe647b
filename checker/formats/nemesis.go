package formats

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/phrase"
	"ordeal/world"
)

// Jepsen's nemesis is a process like a client. It logs each operation twice, usually as :info:
//
//	{:process :nemesis, :type :info, :f :kill, :value :one}
//	{:process :nemesis, :type :info, :f :kill, :value {"n2" :killed}}
//
// Other recorders write one line. This file reads such operations and the names of nodes, and
// faults.go interprets them.

// nodesMax bounds the nodes of a history. Further names are listed as unchecked.
const nodesMax = 256

// Nodes returns the names of the nodes that the history mentions. Node n has the index n-1.
func (f *File) Nodes() []string { return f.nodes }

// NodeName returns the name of a node of an operation or a fault.
func (f *File) NodeName(id world.NodeID) string {
	if id == 0 || int(id) > len(f.nodes) {
		return phrase.Store(id).String()
	}
	return f.nodes[id-1]
}

// nodeOf returns the ID of the node that v names, or 0 if there is none. v may be nil.
func (r *reader) nodeOf(v *value, line int) world.NodeID {
	if v == nil || v.isEmpty() {
		return 0
	}
	if id := r.nodeIDs[v.text]; id != 0 {
		return id
	}
	if !v.isName() || len(r.nodes) == nodesMax {
		r.skip(line, Unchecked{Text: "names of nodes", Reason: "too many, or not scalars"})
		return 0
	}
	name := strings.Clone(v.text)
	id := world.NodeID(len(r.nodes) + 1)
	r.nodeIDs[name] = id
	if v.isNumber() {
		name = "node " + name
	}
	r.nodes = append(r.nodes, name)
	return id
}

// nemesisOp is an operation of the nemesis.
type nemesisOp struct {
	// name is its :f.
	name string
	// argument and result are the values of its invocation and its completion. They may be nil
	// values.
	argument, result *value
	// began and ended are their positions, which are equal if the operation has one line.
	began, ended eventPos
	// completed is set if a second line has been seen.
	completed bool
	// failed is set if the operation has reported an error.
	failed bool
}

// isNemesis reports whether a process with the given operation is a nemesis. Process -1 is the
// nemesis in jepsen.history, but may be a client elsewhere.
func isNemesis(process *value, op *word) bool {
	name := process.text
	if op.f == ignored || name == "" || (name[0] >= '0' && name[0] <= '9') {
		return false
	}
	return name == "nemesis" || (op.kind == "" && (name == "-1" || nemesisPattern.MatchString(name)))
}

// Patterns for names.
var (
	// nemesisPattern matches other names of a process that injects faults.
	nemesisPattern = regexp.MustCompile(`(?i)^:?(nemesis|chaos|fault)`)
	// nodePattern matches the names that count as nodes even if no client has mentioned them: "n2",
	// or an address.
	nodePattern = regexp.MustCompile(`^(\pL[\w.:-]*\d[\w.:-]*|(\d+\.){3}[\d:]+)$`)
)

// readNemesis reads a line of the nemesis. v is its map, and w the row made of that.
func (r *reader) readNemesis(v *value, w *row) {
	if w.kind != "" && r.wordOf(w.values[fieldOutcome]).eventType == typeOK {
		r.skip(int(w.line), Unchecked{
			Text:         "results of the nemesis",
			Reason:       "they look like those of a client",
			CouldHide:    true,
			CouldExplain: true,
		})
	}
	op := nemesisOp{argument: nilValue, result: nilValue}
	op.name = strings.Clone(strings.TrimPrefix(orNilValue(w.values[fieldKind]).text, ":"))
	op.failed = w.hasError() || r.wordOf(w.values[fieldOutcome]).eventType == typeFail
	op.began = r.nemesisPos(w, fieldTime, fieldCall)
	op.ended = r.nemesisPos(w, fieldTime, fieldCall, fieldReturn)
	op.completed = w.values[fieldReturn] != nil
	// The row has flattened some values, so they are taken from the map.
	for i := 0; i < len(v.items); i += 2 {
		switch name := r.lookupField(&v.items[i]); name.field {
		case fieldValue, fieldInput:
			op.argument = r.intern(&v.items[i+1])
		case fieldClient, fieldKind, fieldOutcome, fieldError, fieldTime, fieldIndex, fieldCall, fieldReturn, fieldNode:
		default:
			r.skip(int(w.line), Unchecked{Text: "other fields of the nemesis", Reason: fieldReasons[fieldIgnored]})
		}
	}
	if op.argument.isEmpty() && r.nodeOf(w.values[fieldNode], int(w.line)) != 0 {
		op.argument = r.intern(w.values[fieldNode])
	}
	r.nemesis = append(r.nemesis, op)
}

// nemesisPos returns the position of a line of the nemesis, with the last of the given times that
// the line has. A line without a time or an index inherits that of the preceding event.
func (r *reader) nemesisPos(w *row, times ...field) eventPos {
	pos := r.previous
	pos.line, pos.ordinal, pos.file = w.line, w.ordinal, w.file
	for _, f := range times {
		var at eventPos
		if v := w.values[f]; v != nil && at.parseTime(v, w.fieldNames[f].unit) == nil && at.time >= 0 {
			pos.time, pos.fraction = at.time, at.fraction
		}
	}
	if n, ok := orNilValue(w.values[fieldIndex]).number(); ok && n >= 0 && n <= math.MaxInt32 {
		pos.index = int32(n)
	}
	return pos
}

// pairNemesis returns the operations of the nemesis in the order of time. A line completes the
// preceding one if it has the same name, unless the two concern different nodes.
func (r *reader) pairNemesis() (ops []nemesisOp) {
	slices.SortStableFunc(r.nemesis, func(a, b nemesisOp) int { return cmp.Compare(a.began.time, b.began.time) })
	for _, line := range r.nemesis {
		if len(ops) == 0 || !r.completesNemesisOp(&line, &ops[len(ops)-1]) {
			ops = append(ops, line)
			continue
		}
		op := &ops[len(ops)-1]
		op.result, op.ended, op.failed = line.argument, line.ended, line.failed
		op.completed = true
	}
	return ops
}

// completesNemesisOp reports whether a line is the completion of op.
func (r *reader) completesNemesisOp(line, op *nemesisOp) bool {
	if op.completed || op.name != line.name {
		return false
	}
	requested, affected := r.nodesIn(op.argument), r.nodesIn(line.argument)
	return requested == nil || affected == nil || slices.Equal(requested, affected)
}

// nodesIn returns the sorted nodes that a value of the nemesis names: itself, the items of a list,
// or the keys of a map. The result is nil for a selector such as :majority.
func (r *reader) nodesIn(v *value) (nodes []world.NodeID) {
	switch v.kind {
	case kindList:
		for i := range v.items {
			nodes = append(nodes, r.nodesIn(&v.items[i])...)
		}
	case kindMap:
		for pair := range slices.Chunk(v.items, 2) {
			named := &pair[0]
			if slices.Contains([]string{"node", "nodes", "target", "targets"}, named.text) {
				named = &pair[1]
			}
			nodes = append(nodes, r.nodesIn(named)...)
		}
	default:
		if r.nodeIDs[v.text] != 0 || nodePattern.MatchString(v.text) {
			nodes = append(nodes, r.nodeOf(v, 0))
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// grudgeIn returns the description of a partition that v holds, or nil. That is a map from each
// node to the nodes whose messages it drops. labeled is set if v itself shows that this is a
// partition.
func grudgeIn(v *value) (grudge *value, labeled bool) {
	if text, isOld := strings.CutPrefix(v.text, "Cut off "); isOld {
		v, _, _ = newEDNFromString(text, false /* json */).next() // v is nil after an error
		v, labeled = orNilValue(v), true
	} else if v.item(0).text == "isolated" {
		v, labeled = v.item(1), true
	}
	if v.kind == kindList {
		v = grudgeOfComponents(v.items)
	}
	if v.kind != kindMap || v.isEmpty() {
		return nil, labeled
	}
	for pair := range slices.Chunk(v.items, 2) {
		isNode := labeled || nodePattern.MatchString(pair[0].text) || pair[0].isNumber()
		if !isNode || pair[1].kind != kindList {
			return nil, labeled
		}
	}
	return v, labeled
}

// grudgeOfComponents returns the grudge that separates several lists of nodes from each other. It
// returns a nil value if the items are no such lists.
func grudgeOfComponents(components []value) *value {
	grudge := mapOf()
	for i, own := range components {
		if own.kind != kindList || len(components) < 2 || len(components) > nodesMax {
			return nilValue
		}
		others := value{kind: kindList}
		for _, other := range slices.Concat(components[:i], components[i+1:]) {
			others.items = append(others.items, other.items...)
		}
		for _, node := range own.items {
			grudge.items = append(grudge.items, node, others)
		}
	}
	return grudge
}
