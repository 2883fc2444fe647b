package formats

import (
	"bytes"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/checker"
	"ordeal/checker/objects"
	"ordeal/world"
)

// TestEDNValues checks how EDN values are parsed and printed.
func TestEDNValues(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"nil": "nil", "-12": "-12", "1.5e3": "1.5e3", "true": "true", ":a/b": ":a/b", "sym": "sym", `\c`: `\c`,
		`\newline`:        `\newline`,
		`"a\n\"\\\u00e9"`: "\"a\\n\\\"\\\\é\"", "(1, 2)": "[1 2]", "#{1}": "[1]",
		"{:a [1 {:b nil}]}": "{:a [1 {:b nil}]}",
		"##NaN":             "##NaN", `#inst "x"`: `"x"`, "#a #b 3": "3", "#_1 2": "2", "#_ #_ 1 2 3": "3",
		"; c\n4": "4",
		"[#_1]":  "[]", "\\( ": `\(`,
		`"\ud83d\ude00"`: `"😀"`, "1N": "1", "+1": "1", "-1N": "-1", "+": "+", "-": "-", "N": "N", "+a": "+a",
		"1.5M": "1.5M", "9999999999999999999999N": "9999999999999999999999",
	} {
		v, closing, err := newEDN(strings.NewReader(text), false).next()
		require.NoError(t, err, text)
		require.Zero(t, closing, text)
		require.Equal(t, want, v.String(), text)
	}
}

// TestEDNDiscardsDoNotNest checks that consecutive discarded values need no stack. It is not
// parallel, because the limit of the stack applies to the whole process.
func TestEDNDiscardsDoNotNest(t *testing.T) {
	defer debug.SetMaxStack(debug.SetMaxStack(4 << 20))
	text := strings.Repeat("#_1 ", 100_000) + "2"
	v, _, err := newEDNFromString(text, false).next()
	require.NoError(t, err)
	require.Equal(t, "2", v.String())
}

// registerKinds lists the register operations.
var registerKinds = []checker.OpKind{checker.Get, checker.Put, checker.Delete, checker.CAS, checker.CAD, checker.Scan}

// genHistory generates a history of the given operation kinds on a few keys. Reads return
// arbitrary values.
func genHistory(t *rapid.T, kinds []checker.OpKind) *checker.History {
	text := func(name string) string {
		return rapid.SampledFrom([]string{"", "a", "3", "b64:x", "\xff", "q\"\\\n"}).Draw(t, name)
	}
	var recorders []*checker.Recorder
	now := world.Time(0)
	for client := range rapid.IntRange(1, 3).Draw(t, "clients") {
		r := checker.NewRecorder(client)
		recorders = append(recorders, r)
		now = 0
		for range rapid.IntRange(0, 4).Draw(t, "ops") {
			op := checker.Op{Kind: rapid.SampledFrom(kinds).Draw(t, "kind")}
			if op.Kind == checker.Scan {
				op.Start, op.Limit = text("start"), rapid.IntRange(0, 2).Draw(t, "limit")
			} else {
				op.Key = rapid.SampledFrom([]string{"k", "\xff"}).Draw(t, "key")
			}
			switch {
			case op.Kind == checker.Increment:
				op.Value = fmt.Sprint(rapid.IntRange(-1, 2).Draw(t, "amount"))
			case op.Kind == checker.Put || op.Kind == checker.CAS || op.Kind.OfObject():
				op.Value = text("value")
			}
			if (op.Kind == checker.CAS || op.Kind == checker.CAD) && rapid.Bool().Draw(t, "some") {
				expect := text("expect")
				op.Expect = &expect
			}
			now += world.Time(rapid.IntRange(0, 3).Draw(t, "pause"))
			o := r.Begin(op, now)
			now += world.Time(rapid.IntRange(0, 3).Draw(t, "takes"))
			outcome := rapid.SampledFrom(checker.Outcomes[:]).Draw(t, "outcome")
			if outcome == checker.Unknown && rapid.Bool().Draw(t, "open") {
				continue
			}
			if outcome == checker.Ok {
				genOutputs(t, o, text, kinds)
			}
			r.End(o, outcome, now)
		}
	}
	return checker.Merge(recorders...)
}

// genOutputs generates the outputs of an operation.
func genOutputs(t *rapid.T, o *checker.Op, text func(string) string, kinds []checker.OpKind) {
	if o.Kind == checker.CAS || o.Kind == checker.CAD {
		o.Swapped = rapid.Bool().Draw(t, "swapped")
	}
	switch {
	case o.Kind == checker.Get && slices.Contains(kinds, checker.Increment):
		o.Found = rapid.Bool().Draw(t, "found")
		if o.Found {
			o.Read = fmt.Sprint(rapid.IntRange(-1, 3).Draw(t, "count"))
		}
	case o.Kind == checker.Get && !slices.Contains(kinds, checker.Put):
		for range rapid.IntRange(0, 2).Draw(t, "items") {
			o.Found, o.Items = true, append(o.Items, text("item"))
		}
	case o.Kind == checker.Scan && rapid.Bool().Draw(t, "pair"):
		o.Pairs = []checker.KV{{Key: "k", Value: text("pair")}}
	case o.Kind == checker.Get, (o.Kind == checker.CAS || o.Kind == checker.CAD) && !o.Swapped:
		o.Found = rapid.Bool().Draw(t, "found")
		if o.Found {
			o.Read = text("read")
		}
	}
}

// TestEDNRoundTrip checks that a round trip through EDN preserves the operations and the verdict.
func TestEDNRoundTrip(t *testing.T) {
	t.Parallel()
	verdicts := map[checker.Verdict]int{}
	rapid.Check(t, func(t *rapid.T) {
		h := genHistory(t, registerKinds)
		var b bytes.Buffer
		require.NoError(t, WriteEDN(&b, h))
		f, err := Read(bytes.NewReader(b.Bytes()), EDN)
		require.NoError(t, err)
		require.Nil(t, f.Broken, b.String())
		again, err := f.history(Registers)
		require.NoError(t, err, b.String())
		opts := checker.Options{Repeats: true, KeyTimeout: time.Minute}
		want := checker.Check(h, opts)
		got := checker.Check(again, opts)
		require.Equal(t, want.Verdict, got.Verdict, "%s%v\n%v", b.String(), want.Reasons, got.Reasons)
		require.Equal(t, want.OpsChecked, got.OpsChecked, b.String())
		require.Equal(t, h.Count(), countOutcomes(again), b.String())
		verdicts[want.Verdict]++
	})
	require.Positive(t, verdicts[checker.OK])
	require.Positive(t, verdicts[checker.FAIL])
}

// TestEDNExportLosesNoResult checks that generated IDs are exported, and that streams are refused.
func TestEDNExportLosesNoResult(t *testing.T) {
	t.Parallel()
	h := &checker.History{Ops: []checker.Op{
		{ID: 1, Kind: checker.Generate, Found: true, Read: "a", Invoke: 1, Return: 2, Outcome: checker.Ok},
		{ID: 2, Kind: checker.Generate, Found: true, Read: "b", Invoke: 3, Return: 4, Outcome: checker.Ok},
	}}
	var b bytes.Buffer
	require.NoError(t, WriteEDN(&b, h))
	f := read(t, b.String())
	r, err := Check(f, ModelFor(f), checker.Options{})
	require.NoError(t, err)
	require.Equal(t, checker.OK, r.Verdict, b.String())

	h.Ops[0].Kind = checker.Send
	require.ErrorContains(t, WriteEDN(&b, h), "no streams")
}

// TestEDNRoundTripOfObjects checks the EDN round trip for lists, sets and counters.
func TestEDNRoundTripOfObjects(t *testing.T) {
	t.Parallel()
	for name, kinds := range map[string][]checker.OpKind{
		"append": {checker.Append, checker.Get}, "set": {checker.Add, checker.Remove, checker.Get},
		"counter": {checker.Increment, checker.Get},
	} {
		verdicts := map[checker.Verdict]int{}
		rapid.Check(t, func(t *rapid.T) {
			h := genHistory(t, kinds)
			m := objects.ByName(name)
			opts := checker.Options{AllowUnobserved: true} // few random histories end with the right reads
			want, err := m.Check(h, "", opts)
			require.NoError(t, err)
			var b, lines bytes.Buffer
			require.NoError(t, checker.WriteJSONL(&lines, h))
			ours, err := Read(&lines, Auto)
			require.NoError(t, err)
			require.NoError(t, WriteEDN(&b, h))
			f, err := Read(bytes.NewReader(b.Bytes()), EDN)
			require.NoError(t, err)
			require.Nil(t, f.Broken, b.String())
			if objects.For(h) == nil {
				return // reads alone do not identify the model
			}
			model, err := ParseModel(name)
			require.NoError(t, err)
			require.Equal(t, name, ModelFor(ours).Name)
			f.Initial = "nil" // the export does not state that counters start at 0
			for _, file := range []*File{f, ours} {
				got, err := Check(file, model, opts)
				require.NoError(t, err, b.String())
				if ops, _ := file.history(model); !file.countUnconstrained(ops) {
					require.Equal(t, checker.INCONCLUSIVE, checker.Worst(want.Verdict, got.Verdict), b.String())
					continue
				}
				require.Equal(t, want.Verdict, got.Verdict, "%s%v\n%v", b.String(), want.Reasons, got.Reasons)
				require.Equal(t, want.OpsChecked, got.OpsChecked, b.String())
			}
			again, err := f.History(model)
			require.NoError(t, err)
			require.Equal(t, h.Count(), countOutcomes(again), b.String())
			verdicts[want.Verdict]++
		})
		require.Positive(t, verdicts[checker.OK], name)
		require.Positive(t, verdicts[checker.FAIL], name)
	}
}

// TestKVAgreesWithPorcupine checks that the search for an order of appends reaches the same verdict
// as porcupine.
func TestKVAgreesWithPorcupine(t *testing.T) {
	t.Parallel()
	type input struct{ f, text string }
	model := porcupine.Model{
		Init: func() any { return "" },
		Step: func(state, in, out any) (bool, any) {
			i := in.(input)
			switch i.f {
			case "get":
				return state == out, state
			case "put":
				return true, i.text
			default:
				return true, state.(string) + i.text
			}
		},
	}
	results := map[bool]int{}
	rapid.Check(t, func(t *rapid.T) {
		var calls []*call
		var ops []porcupine.Operation
		samples := rapid.SampledFrom([]string{"a", "b", "ab", ""})
		for i := range rapid.IntRange(1, 7).Draw(t, "ops") {
			f := rapid.SampledFrom([]string{"get", "put", "append"}).Draw(t, "f")
			text := samples.Draw(t, "text")
			// All events have distinct times.
			from := int64(rapid.IntRange(0, 9).Draw(t, "from"))*100 + int64(2*i)
			to := from + int64(rapid.IntRange(0, 6).Draw(t, "takes"))*100 + 1
			sure := f == "get" || rapid.IntRange(0, 3).Draw(t, "sure") > 0
			c := &call{
				word:      newWord(f),
				client:    &client{},
				key:       &value{kind: kindString, text: "k"},
				outcome:   checker.Ok,
				invokePos: eventPos{time: from},
				returnPos: eventPos{time: to},
			}
			c.in = &value{kind: kindString, text: text}
			c.out = c.in
			if !sure {
				c.outcome = checker.Unknown
				to = 1<<40 + int64(i)
			}
			calls = append(calls, c)
			ops = append(ops, porcupine.Operation{
				ClientId: i,
				Input: input{
					f:    f,
					text: text,
				},
				Call:   from,
				Output: text,
				Return: to,
			})
		}
		want := porcupine.CheckOperations(model, ops)
		strings, err := ParseModel(kvModel)
		require.NoError(t, err)
		r, err := Check(&File{
			Options: Options{Format: EDN},
			model:   strings,
			calls:   calls,
			names:   interner{known: map[string]internedText{}},
		},
			strings, checker.Options{})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict != checker.FAIL, "%v", r.Reasons)
		results[want]++
	})
	require.Positive(t, results[true])
	require.Positive(t, results[false])
}

// FuzzEDN checks that arbitrary input is either refused or checked without a panic, and that a
// round trip preserves the verdict.
func FuzzEDN(f *testing.F) {
	for _, text := range []string{
		logOf("3"), ednOf("1"), kvOf("ab"), "[{:process 0 :type :inv", listOf("1 2"),
		setOf("2"), counterOf("2"), "#{#_#a \\c \"\\u00e9\" ##NaN}",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, format := range []Format{EDN, Log} {
			file, err := Read(bytes.NewReader(data), format)
			if err != nil || file.Len() > 16 {
				// longer histories can legitimately exceed the fuzzer's timeout
				continue
			}
			for _, m := range Models {
				_, _ = Check(file, m, checker.Options{KeyTimeout: time.Second})
			}
			h, err := file.history(Registers)
			if err != nil {
				continue
			}
			opts := checker.Options{Repeats: true, KeyTimeout: time.Second}
			var b bytes.Buffer
			require.NoError(t, WriteEDN(&b, h))
			again, err := Read(bytes.NewReader(b.Bytes()), EDN)
			require.NoError(t, err)
			require.Nil(t, again.Broken, b.String())
			h2, err := again.history(Registers)
			require.NoError(t, err, b.String())
			require.Equal(t, checker.Check(h, opts).Verdict, checker.Check(h2, opts).Verdict, b.String())
		}
	})
}

// countOutcomes counts operations by outcome.
func countOutcomes(h checker.Operations) (c checker.Counts) {
	for i := range h.Len() {
		c.Add(h.At(i, nil).Outcome)
	}
	return c
}
