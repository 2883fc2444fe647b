package formats

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/checker"
	"ordeal/world"
)

// plantStaleRead appends two writes and a read of the first, and returns the number of operations
// before them.
func plantStaleRead(h *checker.History) (before int) {
	before = len(h.Ops)
	for i, o := range []checker.Op{
		{Kind: checker.Put, Value: "old"}, {Kind: checker.Put, Value: "new"},
		{Kind: checker.Get, Found: true, Read: "old"},
	} {
		o.ID = before + i + 1
		o.Client = i
		o.Key = "a"
		o.Outcome = checker.Ok
		o.Invoke = world.Time(100 * o.ID)
		o.Return = o.Invoke + 50
		h.Ops = append(h.Ops, o)
	}
	return before
}

// step is an operation with its argument and result.
type step struct {
	f       string
	in, out any
}

// workload generates a sequential history. next returns the i-th operation, given the elements that
// the object holds. violation returns an invalid continuation of any history.
type workload struct {
	next      func(write bool, i int, held *[]int) step
	violation func(held []int) []step
}

// collection is a workload that adds elements with one operation and observes them with another.
func collection(add, observe string, result func(held *[]int) any) workload {
	return workload{
		next: func(write bool, i int, held *[]int) step {
			if write || i == 0 {
				*held = append(*held, i+2)
				return step{f: add, in: i + 2, out: i + 2}
			}
			return step{f: observe, in: nil, out: result(held)}
		},
		violation: func(held []int) []step { // the new element is lost
			steps := []step{{f: add, in: 100, out: 100}}
			for range len(held) + 1 {
				steps = append(steps, step{f: observe, in: nil, out: result(&held)})
			}
			return steps
		},
	}
}

func elementsOf(held *[]int) any { return append([]int{}, *held...) }

// removeFunc returns a function that removes the first or the last element.
func removeFunc(last bool) func(held *[]int) any {
	return func(held *[]int) any {
		if len(*held) == 0 {
			return nil
		}
		at := map[bool]int{true: len(*held) - 1}[last]
		element := (*held)[at]
		*held = slices.Delete(*held, at, at+1)
		return element
	}
}

// transactions is a workload whose transactions write or read both of two keys.
func transactions(write string, result func(held *[]int) any) workload {
	both := func(f string, v any) any { return [][]any{{f, "x", v}, {f, "y", v}} }
	single := collection(write, "r", result)
	wrap := func(s step) step { return step{f: txnCall, in: both(s.f, s.in), out: both(s.f, s.out)} }
	return workload{
		next: func(write bool, i int, held *[]int) step { return wrap(single.next(write, i, held)) },
		violation: func(held []int) []step {
			old := single.next(true, 90, &held)
			steps := single.violation(held)
			return []step{wrap(old), wrap(steps[0]), wrap(steps[1])}
		},
	}
}

var workloads = map[string]workload{
	"set":   collection("add", "read", elementsOf),
	"list":  collection("append", "read", elementsOf),
	"queue": collection("enqueue", "dequeue", removeFunc(false)),
	"stack": collection("push", "pop", removeFunc(true)),
	"counter": collection("add", "read", func(held *[]int) any {
		sum := 0
		for _, n := range *held {
			sum += n
		}
		return sum
	}),
	"mutex": {
		next: func(_ bool, i int, _ *[]int) step {
			return []step{{f: "acquire", in: nil, out: 10 + i}, {f: "release", in: nil, out: nil}}[i%2]
		},
		violation: func([]int) []step {
			return []step{{f: "acquire", in: nil, out: 100}, {f: "acquire", in: nil, out: 101}}
		},
	},
	"list transactions":     transactions("append", elementsOf),
	"register transactions": transactions("w", func(held *[]int) any { return (*held)[len(*held)-1] }),
}

// generate generates a history of the workload as events, or as whole operations.
func (w workload) generate(t *rapid.T, valid bool) (m mutant) {
	var steps []step
	var held []int
	for i := range 2 * rapid.IntRange(1, 5).Draw(t, "pairs") {
		steps = append(steps, w.next(rapid.Bool().Draw(t, "write"), i, &held))
	}
	m.violationStart = len(steps)
	if !valid {
		steps = append(steps, w.violation(held)...)
	}
	whole := rapid.Bool().Draw(t, "whole")
	for i, s := range steps {
		client := i / 2 % 2
		if i >= m.violationStart { // one session, except for a lock held by two clients
			client = map[bool]int{true: i, false: 20}[s.f == "acquire"]
		}
		var start jsonLine
		start.add("process", client)
		start.add("f", s.f)
		if s.f != txnCall {
			start.add("key", "a")
		}
		lines := []jsonLine{slices.Clone(start), start}
		for n, v := range []any{s.in, s.out} {
			lines[n].add("type", []string{typeInvoke, typeOK}[n])
			lines[n].add("value", v)
			lines[n].add("time", 100*i+50*n)
		}
		if whole {
			l := slices.Clone(start)
			l.add(map[bool]string{true: "result", false: "value"}[s.f == "acquire"], s.out)
			l.add("call", 100*i)
			l.add("return", 100*i+50)
			l.add("status", "ok")
			lines = []jsonLine{l}
		}
		m.ops = append(m.ops, lines)
	}
	return m
}

// genRegisters generates a history of registers in one of the shapes.
func genRegisters(t *rapid.T, valid bool) mutant {
	h := validHistory(rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)))
	shape := rapid.IntRange(0, len(layouts)-1).Draw(t, "shape")
	m := mutant{violationStart: len(h.Ops), native: shape == 2}
	if !valid {
		m.violationStart = plantStaleRead(h)
	}
	all := layouts[shape](h)
	m.ops = slices.Collect(slices.Chunk(all, len(all)/len(h.Ops)))
	return m
}

// verdict checks the history as the command does. It returns "refused" for one that is refused.
func (m *mutant) verdict(t *testing.T) (verdict checker.Verdict, details string) {
	text := ""
	for _, l := range slices.Concat(m.ops...) {
		text += l.String()
	}
	got, output := (&userCase{files: []string{"h"}, texts: map[string]string{"h": text}}).check(t)
	return checker.Verdict(got), "\n" + text + output
}

// mutant is a history, stored as the lines of each operation. The operations from index
// violationStart onward form a violation.
type mutant struct {
	ops            [][]jsonLine
	violationStart int
	// native is set for Ordeal's native format, which omits empty fields.
	native bool
	// removed is set once a mutation has removed part of the violation.
	removed bool
	// lost lists the fields that a reader can no longer find, and foreign those whose names other data
	// has received.
	lost, foreign []operationField
}

// operationField is a field of one operation.
type operationField struct {
	op      int
	meaning string
}

// meanings holds the elements of unknownFields that a reader does know, and their synonyms.
var meanings = map[string]string{
	"result": "value", "value": "value",
	"state": "outcome", "status": "outcome", "type": "outcome",
	"ts": "time", "time": "time",
	"id": "ignored",
}

// isForged reports whether other data has replaced a field, as if the client's number were the result. That
// takes two mutations. It yields a well-formed history with another meaning, so any verdict may be right.
func (m *mutant) isForged() bool {
	isReplacement := func(f operationField) bool { return f.meaning != "" && slices.Contains(m.lost, f) }
	return slices.ContainsFunc(m.foreign, isReplacement)
}

// noteIfOpen sets m.removed if l no longer shows that its operation has ended, and the violation needs that.
func (m *mutant) noteIfOpen(l jsonLine, op int) {
	open := len(m.ops[op]) == 1 && !strings.Contains(l.String(), `"return"`) && !strings.Contains(l.String(), `"status"`)
	m.removed = m.removed || open && (op >= m.violationStart || removesElement(l))
}

var (
	unknownFields = []string{
		"account", "object_id", "what", "x", "extra", "who", "mode", "ttl", "epoch", "result",
		"state", "ts", "id",
	}
	unknownOps = []any{"touch", "fetch-and-add", "expire", 0, 1, 2}
	opFields   = []string{"f", "op", "kind"}
)

// forEachField calls change for every line that has one of the named fields, in one random operation or in
// all of them.
func (m *mutant) forEachField(t *rapid.T, names []string, change func(l *jsonLine, at, op int)) {
	only := rapid.IntRange(-len(m.ops), len(m.ops)-1).Draw(t, "only")
	for i := range m.ops {
		for n := range m.ops[i] {
			l := &m.ops[i][n]
			for at := range *l {
				if (only < 0 || only == i) && slices.Contains(names, (*l)[at].name) {
					change(l, at, i)
					break
				}
			}
		}
	}
}

// removesElement reports whether an operation removes an element or releases a lock. If such an operation is
// incomplete, it can explain a lost element or a second lock holder.
func removesElement(l jsonLine) bool { return removalPattern.MatchString(l.String()) }

var removalPattern = regexp.MustCompile(`"(pop|dequeue|release)"`)

// mutate renames, drops or adds a random field or operation. It sets m.removed if the change may
// have removed the violation.
func (m *mutant) mutate(t *rapid.T) {
	op := rapid.IntRange(0, len(m.ops)-1).Draw(t, "op")
	sample := m.ops[op][0]
	name := sample[rapid.IntRange(0, len(sample)-1).Draw(t, "field")].name
	mutations := []string{"rename field", "drop field", "add field", "rename op", "drop op", "add op"}
	switch rapid.SampledFrom(mutations).Draw(t, "mutation") {
	case "rename field":
		to := rapid.SampledFrom(unknownFields).Draw(t, "to")
		m.forEachField(t, []string{name}, func(l *jsonLine, at, op int) {
			(*l)[at].name = to
			if meanings[to] == "" || meanings[to] == meanings[name] {
				return
			}
			m.foreign = append(m.foreign, operationField{op: op, meaning: meanings[to]})
			m.lost = append(m.lost, operationField{op: op, meaning: meanings[name]})
			if name == "return" || name == "status" {
				m.noteIfOpen(*l, op)
			}
		})
	case "drop field":
		if m.native || name == "key" || slices.Contains(unknownFields, name) {
			// without keys, it is a history of one register
			return
		}
		m.forEachField(t, []string{name}, func(l *jsonLine, at, op int) {
			*l = slices.Delete(slices.Clone(*l), at, at+1)
			m.removed = m.removed || name == "value" && op >= m.violationStart
			m.lost = append(m.lost, operationField{op: op, meaning: meanings[name]})
			m.noteIfOpen(*l, op)
		})
	case "add field":
		added := rapid.SampledFrom(unknownFields).Draw(t, "name")
		kind := rapid.IntRange(0, 2).Draw(t, "values")
		m.forEachField(t, opFields, func(l *jsonLine, _, op int) {
			l.add(added, []any{op, "same", fmt.Sprint("v", op)}[kind])
			m.foreign = append(m.foreign, operationField{op: op, meaning: meanings[added]})
		})
	case "rename op":
		to := rapid.SampledFrom(unknownOps).Draw(t, "to")
		m.forEachField(t, opFields, func(l *jsonLine, at, _ int) { (*l)[at].v = to })
	case "drop op": // a read entirely, or the completion of any operation
		text := sample.String()
		switch {
		case len(m.ops[op]) == 2:
			m.ops[op] = m.ops[op][:1]
		case len(m.ops) > 1 && (strings.Contains(text, `:"get"`) || strings.Contains(text, `:"read"`)):
			m.removed = m.removed || op >= m.violationStart
			m.ops = slices.Delete(m.ops, op, op+1)
			if op < m.violationStart {
				m.violationStart--
			}
			return
		default:
			return
		}
		m.removed = m.removed || op >= m.violationStart || removesElement(sample)
	case "add op":
		to := rapid.SampledFrom(unknownOps).Draw(t, "name")
		var twin []jsonLine
		for _, l := range m.ops[op] {
			l = slices.Clone(l)
			for at := range l {
				if slices.Contains(opFields, l[at].name) {
					l[at].v = to
				} else if _, isSteps := l[at].v.([][]any); isSteps {
					// Micro-operations identify a transaction regardless of its name.
					l[at].v = 1
				}
			}
			twin = append(twin, l)
		}
		if twin[0].String() != sample.String() {
			// an exact duplicate would apply the operation twice
			m.ops = append(m.ops, twin)
		}
	}
}

// TestMutationsNeverFlipTheVerdict renames, drops and adds fields and operations. No valid history
// may become FAIL, and no invalid one OK unless the violation itself was removed.
func TestMutationsNeverFlipTheVerdict(t *testing.T) {
	t.Parallel()
	generators := map[string]func(*rapid.T, bool) mutant{"registers": genRegisters}
	for name, w := range workloads {
		generators[name] = w.generate
	}
	for name, generate := range generators {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rapid.Check(t, func(rt *rapid.T) {
				valid := rapid.Bool().Draw(rt, "valid")
				m := generate(rt, valid)
				verdict, details := m.verdict(t)
				if verdict != checker.INCONCLUSIVE || !valid || strings.Contains(details, "unchecked input") {
					// the history may contain no reads
					require.Equal(rt, map[bool]checker.Verdict{true: checker.OK, false: checker.FAIL}[valid], verdict,
						details)
				}
				for range rapid.IntRange(1, 2).Draw(rt, "mutations") {
					m.mutate(rt)
				}
				switch verdict, details := m.verdict(t); {
				case m.isForged():
				case valid:
					require.NotEqual(rt, checker.FAIL, verdict, details)
				case !m.removed:
					require.NotEqual(rt, checker.OK, verdict, details)
				}
			})
		})
	}
}
