package formats

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/checker"
	"ordeal/world"
)

// plantStaleRead appends two writes and a read of the first, and returns the number of operations before them.
func plantStaleRead(h *checker.History) (before int) {
	before = len(h.Ops)
	for i, o := range []checker.Op{
		{Kind: checker.Put, Value: "old"}, {Kind: checker.Put, Value: "new"}, {Kind: checker.Get, Found: true, Read: "old"},
	} {
		o.ID, o.Client, o.Key, o.Outcome = before+i+1, i, "a", checker.Ok
		o.Invoke = world.Time(100 * o.ID)
		o.Return = o.Invoke + 50
		h.Ops = append(h.Ops, o)
	}
	return before
}

// mutant is a history as lines for each operation. The operations from planted on are a violation.
type mutant struct {
	ops     [][]line
	planted int
	// ours is set for Ordeal's own format, in which an absent field means nothing was there.
	ours bool
	// removed is set once a mutation has taken away a part of the violation.
	removed bool
}

var (
	unknownFields = []string{"account", "object_id", "what", "x", "extra", "who", "mode", "ttl", "epoch", "result", "state", "ts", "id"}
	unknownOps    = []any{"touch", "fetch-and-add", "expire", 0, 1, 2}
	opFields      = []string{"f", "op", "kind"}
)

// each calls change for the lines of one operation, or of all, that have a field of one of the names.
func (m *mutant) each(t *rapid.T, names []string, change func(l *line, at, op int)) {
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

func (m *mutant) mutate(t *rapid.T) {
	op := rapid.IntRange(0, len(m.ops)-1).Draw(t, "op")
	sample := m.ops[op][0]
	name := sample[rapid.IntRange(0, len(sample)-1).Draw(t, "field")].name
	switch rapid.SampledFrom([]string{"rename field", "drop field", "add field", "rename op", "drop op", "add op"}).Draw(t, "mutation") {
	case "rename field":
		to := rapid.SampledFrom(unknownFields).Draw(t, "to")
		m.each(t, []string{name}, func(l *line, at, _ int) { (*l)[at].name = to })
	case "drop field":
		if m.ours || name == "key" || slices.Contains(unknownFields, name) { // without keys, it is a history of one register
			return
		}
		m.each(t, []string{name}, func(l *line, at, op int) {
			*l = slices.Delete(slices.Clone(*l), at, at+1)
			open := len(m.ops[op]) == 1 && !strings.Contains(l.String(), `"return"`) && !strings.Contains(l.String(), `"status"`)
			m.removed = m.removed || (name == "value" || open) && op >= m.planted
		})
	case "add field":
		added, kind := rapid.SampledFrom(unknownFields).Draw(t, "name"), rapid.IntRange(0, 2).Draw(t, "values")
		m.each(t, opFields, func(l *line, _, op int) { l.add(added, []any{op, "same", fmt.Sprint("v", op)}[kind]) })
	case "rename op":
		to := rapid.SampledFrom(unknownOps).Draw(t, "to")
		m.each(t, opFields, func(l *line, at, _ int) { (*l)[at].v = to })
	case "drop op": // a read entirely, or the completion of any operation
		switch text := sample.String(); {
		case len(m.ops[op]) == 2:
			m.ops[op] = m.ops[op][:1]
		case len(m.ops) > 1 && (strings.Contains(text, `:"get"`) || strings.Contains(text, `:"read"`)):
			m.removed = m.removed || op >= m.planted
			if m.ops = slices.Delete(m.ops, op, op+1); op < m.planted {
				m.planted--
			}
			return
		default:
			return
		}
		m.removed = m.removed || op >= m.planted
	case "add op":
		to := rapid.SampledFrom(unknownOps).Draw(t, "name")
		var twin []line
		for _, l := range m.ops[op] {
			l = slices.Clone(l)
			for at := range l {
				if slices.Contains(opFields, l[at].name) {
					l[at].v = to
				}
			}
			twin = append(twin, l)
		}
		m.ops = append(m.ops, twin)
	}
}

// TestMutationsNeverFlipTheVerdict renames, drops and adds fields and operations. No valid history may
// become FAIL, and no invalid one OK unless the violation itself was removed.
func TestMutationsNeverFlipTheVerdict(t *testing.T) {
	t.Parallel()
	verdicts := map[checker.Verdict]int{}
	rapid.Check(t, func(t *rapid.T) {
		h := soundHistory(rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)))
		valid, shape := rapid.Bool().Draw(t, "valid"), rapid.IntRange(0, len(shapes)-1).Draw(t, "shape")
		m := mutant{planted: len(h.Ops), ours: shape == 2}
		if !valid {
			m.planted = plantStaleRead(h)
		}
		all := shapes[shape](h)
		m.ops = slices.Collect(slices.Chunk(all, len(all)/len(h.Ops)))
		for range rapid.IntRange(1, 2).Draw(t, "mutations") {
			m.mutate(t)
		}
		text := ""
		for _, l := range slices.Concat(m.ops...) {
			text += l.String()
		}
		f, err := Read(strings.NewReader(text), Auto)
		if err != nil {
			return
		}
		r, err := Check(f, ModelFor(f), checker.Options{})
		if err != nil {
			return
		}
		if verdicts[r.Verdict]++; valid {
			require.NotEqual(t, checker.FAIL, r.Verdict, "\n%s%v", text, r.Reasons)
		} else if !m.removed {
			require.NotEqual(t, checker.OK, r.Verdict, "\n%s%v", text, f.Unchecked())
		}
	})
	require.Positive(t, verdicts[checker.OK])
	require.Positive(t, verdicts[checker.FAIL])
}
