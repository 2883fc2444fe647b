package formats

import (
	"bytes"
	"errors"
	"io"
	"math"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/checker"
)

// knossosRegister mirrors Knossos's cas-register: it starts as nil, and a read of nil is valid in
// any state.
var knossosRegister = porcupine.Model{
	Init: func() any { return "nil" },
	Step: func(state, in, _ any) (bool, any) {
		op := in.(*knossosOp)
		f := op.at("f")
		val := op.at("value")
		switch f.text {
		case "read":
			return val.kind == kindNil || val.String() == state, state
		case "write":
			return true, val.String()
		default:
			if val.items[0].String() != state {
				return !op.completed, state // it may never have happened
			}
			return true, val.items[1].String()
		}
	},
}

type knossosOp struct {
	value
	completed bool
}

// checkLikeKnossos checks a single-register history as Knossos does: failed operations did not happen, and
// indeterminate ones may have.
func checkLikeKnossos(t require.TestingT, text []byte) bool {
	edn := newEDN(bytes.NewReader(text), false)
	open := map[string]int{}
	var ops []porcupine.Operation
	failures := map[int]bool{}
	for at := int64(0); ; at++ {
		v, _, err := edn.next()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		process := v.at("process")
		typ := v.at("type")
		if typ.text == typeInvoke {
			open[process.text] = len(ops)
			ops = append(ops, porcupine.Operation{
				ClientId: len(ops),
				Input: &knossosOp{
					value:     v.clone(),
					completed: false,
				},
				Call:   at,
				Return: math.MaxInt64,
			})
			continue
		}
		i := open[process.text]
		switch typ.text {
		case typeOK:
			ops[i].Input = &knossosOp{value: v.clone(), completed: true}
			ops[i].Return = at
		case typeFail:
			failures[i] = true
		}
	}
	var counted []porcupine.Operation
	for i := range ops {
		read := ops[i].Input.(*knossosOp).at("f")
		if !failures[i] && (read.text != "read" || ops[i].Return != math.MaxInt64) {
			counted = append(counted, ops[i])
		}
	}
	return porcupine.CheckOperations(knossosRegister, counted)
}

// TestKnossosAgrees checks that Knossos's semantics give exported histories the same verdict,
// especially if a read missed an existing value.
func TestKnossosAgrees(t *testing.T) {
	t.Parallel()
	verdicts := map[checker.Verdict]int{}
	rapid.Check(t, func(t *rapid.T) {
		h := genHistory(t, []checker.OpKind{checker.Get, checker.Put, checker.Delete, checker.CAS})
		for i := range h.Ops {
			o := &h.Ops[i]
			o.Key = ""
			if o.Kind == checker.CAS && o.Outcome == checker.Ok {
				o.Swapped = true // Knossos cannot represent the value that a failed cas observed
			}
		}
		var b bytes.Buffer
		require.NoError(t, WriteEDN(&b, h))
		want := checker.Check(h, checker.Options{Repeats: true})
		require.Equal(t, want.Verdict != checker.FAIL, checkLikeKnossos(t, b.Bytes()), "%v\n%s", want.Reasons,
			b.String())
		verdicts[want.Verdict]++
	})
	require.Positive(t, verdicts[checker.OK])
	require.Positive(t, verdicts[checker.FAIL])
}

// TestElleReadsLists checks that list operations are exported as transactions, the only form that
// Elle accepts.
func TestElleReadsLists(t *testing.T) {
	t.Parallel()
	h := &checker.History{Ops: []checker.Op{
		{ID: 1, Client: 1, Kind: checker.Append, Key: "k", Value: "a", Invoke: 1, Return: 2, Outcome: checker.Ok},
		{
			ID:      2,
			Client:  2,
			Kind:    checker.Get,
			Key:     "k",
			Found:   true,
			Items:   []string{"a"},
			Invoke:  3,
			Return:  4,
			Outcome: checker.Ok,
		},
	}}
	var b bytes.Buffer
	require.NoError(t, WriteEDN(&b, h))
	require.Equal(t, lines(
		`{:index 0, :time 1, :process 1, :type :invoke, :f :txn, :value [[:append "k" "a"]]}`,
		`{:index 1, :time 2, :process 1, :type :ok, :f :txn, :value [[:append "k" "a"]]}`,
		`{:index 2, :time 3, :process 2, :type :invoke, :f :txn, :value [[:r "k" nil]]}`,
		`{:index 3, :time 4, :process 2, :type :ok, :f :txn, :value [[:r "k" ["a"]]]}`,
	), b.String())
}

// TestInitialValuesAreExported checks that initial values are exported in both EDN and JSONL.
func TestInitialValuesAreExported(t *testing.T) {
	t.Parallel()
	f := read(t, lines("0 :invoke :read nil", "0 :ok :read 7", "0 :invoke :cas [7 8]", "0 :ok :cas [7 8]"))
	h, err := f.History(ModelFor(f))
	require.NoError(t, err)
	var edn, jsonl bytes.Buffer
	require.NoError(t, WriteEDN(&edn, h))
	require.NoError(t, checker.WriteJSONL(&jsonl, h))
	require.True(t, checkLikeKnossos(t, edn.Bytes()), edn.String())
	for _, text := range []string{edn.String(), jsonl.String()} {
		_, r := checkText(t, text)
		require.Equal(t, checker.OK, r.Verdict, "%s%v", text, r.Reasons)
	}
}
