package formats

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// lines joins its arguments, terminating each with a newline.
func lines(l ...string) string { return strings.Join(l, "\n") + "\n" }

func read(t *testing.T, text string) *File {
	t.Helper()
	f, err := Read(strings.NewReader(text), Auto)
	require.NoError(t, err, text)
	return f
}

// checkText parses text and checks it against the inferred model.
func checkText(t *testing.T, text string) (*File, checker.Result) {
	t.Helper()
	f := read(t, text)
	r, err := Check(f, ModelFor(f), checker.Options{KeyTimeout: time.Minute})
	require.NoError(t, err, text)
	return f, r
}

var (
	// logOf returns a Jepsen log of one register whose last read returns saw.
	logOf = func(saw string) string {
		return lines(
			"INFO  jepsen.core - Running test",
			"INFO  jepsen.util - 0\t:invoke\t:read\tnil",
			"INFO  jepsen.util - 1\t:invoke\t:write\t3",
			"INFO  jepsen.util - 0\t:ok\t:read\tnil",
			"INFO  jepsen.util - :nemesis\t:info\t:start\tnil",
			"INFO  jepsen.util - 1\t:ok\t:write\t3",
			"INFO  jepsen.util - 2\t:invoke\t:cas\t[3 4]",
			"INFO  jepsen.util - 2\t:info\t:cas\t:timed-out",
			"INFO  jepsen.util - 1\t:invoke\t:write\t3",
			"INFO  jepsen.util - 1\t:ok\t:write\t3",
			"INFO  jepsen.util - 0\t:invoke\t:cas\t[0 1]",
			"INFO  jepsen.util - 0\t:fail\t:cas\t[0 1]",
			"INFO  jepsen.util - 0\t:invoke\t:read\tnil",
			"INFO  jepsen.util - 0\t:ok\t:read\t"+saw,
		)
	}
	// ednOf returns an EDN vector for two registers, with times, tags and comments.
	ednOf = func(saw string) string {
		return `[{:index 0, :time 1000, :process 0, :type :invoke, :f :write, :value ["x" 1]} ; a comment
 #jepsen.history.Op{:index 1 :time 2000 :process :nemesis :type :info :f :start :value #{:n1 "n2"}}
 {:index 2, :time 3000, :process 1, :type :invoke, :f :write, :value ["y" 1]}
 #_ {:ignored true}
 {:index 3, :time 4000, :process 0, :type :ok, :f :write,
  :value ["x" 1]}
 {:index 4, :time 5000, :process 0, :type :invoke, :f :read, :value ["x" nil]}
 {:index 5, :time 6000, :process 0, :type :ok, :f :read, :value ["x" ` + saw + `]}
]
`
	}
	// kvOf returns a history of string appends to one key.
	kvOf = func(saw string) string {
		return lines(
			`{:process 0, :type :invoke, :f :get, :key "k", :value nil}`,
			`{:process 1, :type :invoke, :f :append, :key "k", :value "a"}`,
			`{:process 0, :type :ok, :f :get, :key "k", :value ""}`,
			`{:process 2, :type :invoke, :f :append, :key "k", :value "b"}`,
			`{:process 1, :type :ok, :f :append, :key "k", :value "a"}`,
			`{:process 2, :type :ok, :f :append, :key "k", :value "b"}`,
			`{:process 2, :type :invoke, :f :get, :key "k", :value nil}`,
			`{:process 2, :type :ok, :f :get, :key "k", :value "`+saw+`"}`,
		)
	}
)

// TestForeignHistories checks the detected format, the number of operations and the verdict of
// histories in Jepsen's log and EDN formats.
func TestForeignHistories(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, text string
		format     Format
		want       checker.Verdict
		ops        int
	}{
		{name: "log", text: logOf("3"), format: Log, want: checker.OK, ops: 6},
		{name: "log, indeterminate cas took effect", text: logOf("4"), format: Log, want: checker.OK, ops: 6},
		{name: "log, failed cas has no effect", text: logOf("1"), format: Log, want: checker.FAIL, ops: 6},
		{name: "log, lost write", text: logOf("nil"), format: Log, want: checker.FAIL, ops: 6},
		{
			name:   "history.txt",
			text:   lines("0 :invoke :write 1", "0 :ok :write 1", "0 :invoke :read nil", "0 :ok :read 1"),
			format: Log,
			want:   checker.OK,
			ops:    2,
		},
		{
			name:   "history.txt, no reads",
			text:   lines("0 :invoke :write 1", "0 :ok :write 1"),
			format: Log,
			want:   checker.INCONCLUSIVE,
			ops:    1,
		},
		{name: "edn", text: ednOf("1"), format: EDN, want: checker.OK, ops: 3},
		{name: "edn, the value of another key", text: ednOf("2"), format: EDN, want: checker.FAIL, ops: 3},
		{name: "edn, absent", text: ednOf("nil"), format: EDN, want: checker.FAIL, ops: 3},
		{name: "kv", text: kvOf("ab"), format: EDN, want: checker.OK, ops: 4},
		{name: "kv, the other order", text: kvOf("ba"), format: EDN, want: checker.OK, ops: 4},
		{name: "kv, a lost append", text: kvOf("b"), format: EDN, want: checker.FAIL, ops: 4},
		{name: "kv, appended twice", text: kvOf("abb"), format: EDN, want: checker.FAIL, ops: 4},
	} {
		f, r := checkText(t, c.text)
		require.Equal(t, c.format, f.Format, c.name)
		require.Nil(t, f.Broken, c.name)
		require.Equal(t, c.ops, f.Len(), c.name)
		require.Equal(t, c.want, r.Verdict, "%s: %v", c.name, r.Reasons)
	}
	f := read(t, logOf("3"))
	require.Equal(t, 1, f.Unchecked()[0].Count, "the first line")
	require.Len(t, f.Faults(), 1)
	h, err := read(t, ednOf("1")).History(Registers)
	require.NoError(t, err)
	require.EqualValues(t, 4000, h.At(0, nil).Return, "times must come from the file")
	require.Equal(t, checker.Unknown, h.At(1, nil).Outcome, "the operation never completed")
}

// TestMalformedFiles checks the line and the error reported for malformed input, and that the
// preceding operations are kept.
func TestMalformedFiles(t *testing.T) {
	t.Parallel()
	const good = "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write :value 1}\n"
	op := `{"id":1,"client":1,"kind":"put","key":"k","value":"v","invoke_ns":1,"return_ns":2,"outcome":"ok"}` + "\n"
	for _, c := range []struct {
		text string
		line int
		cut  bool
		what string
	}{
		{text: good + "{:process 0 :type :inv", line: 3, cut: true, what: "truncated"},
		{text: good + "{:process 0 :value \"a", line: 3, cut: false, what: "truncated"},
		{text: good + "#tag", line: 3, cut: true, what: "truncated"},
		{text: "[" + good, line: 2, cut: true, what: "not closed"},
		{text: good + "{:process 0 :type :inv\n\n", line: 3, cut: true, what: "truncated"},
		{text: good + "{:process 0 :type :invoke :f (\n" + good + good, line: 3, cut: false, what: "truncated"},
		{text: good + "\n}", line: 4, cut: false, what: `unmatched '}'`},
		{text: "[" + good + "}", line: 3, cut: false, what: `unmatched '}'`},
		{text: "[" + good + "] 1", line: 3, cut: false, what: "after the list"},
		{text: good + "{:process (0]}", line: 3, cut: false, what: `unexpected ']': want ')'`},
		{text: good + "{:process}", line: 3, cut: false, what: "key :process has no value"},
		{text: good + "[" + strings.Repeat("[", ednDepthMax), line: 3, cut: false, what: "nested more than 64"},
		{text: good + `{:process "\q"}`, line: 3, cut: false, what: `invalid escape \q`},
		{text: good + `{:process "\u12g4"}`, line: 3, cut: false, what: `\u12g4`},
		{text: good + `{:process "\ud83d!"}`, line: 3, cut: false, what: `invalid escape \ud83d`},
		{text: good + `{:process "\ud83d\u0020"}`, line: 3, cut: false, what: `invalid escape`},
		{text: good + "\x00", line: 3, cut: false, what: "invalid EDN token"},
		{text: good + "7", line: 3, cut: false, what: "want a map, got 7"},
		{text: good + "{:type :ok}", line: 3, cut: false, what: "missing :process"},
		{text: good + "{:process 2147483648 :type :ok}", line: 3, cut: false, what: "missing operation name"},
		{text: good + "{:process 0 :type :did}", line: 3, cut: false, what: "unknown :type :did: want :invoke"},
		{text: good + "{:process 0 :type :ok :f [1]}", line: 3, cut: false, what: "missing operation name"},
		{
			text: good + "{:process 0 :type :ok :f :read}",
			line: 3,
			cut:  false,
			what: "completion without an invocation",
		},
		{
			text: good + "{:process 0 :type :ok :f :read :time :now}",
			line: 3,
			cut:  false,
			what: "invalid :time :now: want non-negative nanoseconds",
		},
		{
			text: good + "{:process 0 :type :ok :f :read :time 9223372036854775807}",
			line: 3,
			cut:  false,
			what: "time is out of range",
		},
		{
			text: good + "{:process 1 :type :invoke :f :read}\n{:process 1 :type :invoke :f :cas :value [1 2]}\n" +
				"{:process 1 :type :ok :f :write}",
			line: 5,
			cut:  false,
			what: "the :cas invoked in line 4",
		},
		{
			text: good + "{:process 1 :type :invoke :f :read}\n{:process 1 :type :ok :f :write}",
			line: 4,
			cut:  false,
			what: "the :read invoked in line 3",
		},
		{
			text: strings.ReplaceAll(good, ":f", ":key 1 :f") + "{:process 1 :type :invoke :f :read :key 1}\n" +
				"{:process 1 :type :ok :f :read :key 2}",
			line: 4,
			cut:  false,
			what: "on key 2",
		},
		{
			text: good + "{:process 1 :type :invoke :f :txn :value [[:r 1 nil]]}\n" +
				"{:process 1 :type :ok :f :txn :value [[:r 2 nil]]}",
			line: 4,
			cut:  false,
			what: "does not match the micro-operation invoked",
		},
		{text: "1 :invoke :write 1\n1 :ok :write 1\n1 :inv", line: 3, cut: true, what: "missing newline"},
		{
			text: "1 :invoke :write 1\n1 :ok :write 1\n1 :invoke :write 12",
			line: 3,
			cut:  true,
			what: "missing newline",
		},
		{
			text: "1 :invoke :write 1\n1 :ok :write 1\n1 :invoke\n",
			line: 3,
			cut:  false,
			what: "missing function or value",
		},
		{text: "1 :invoke :write 1\n1 :ok :write 1\n1 :invoke 5 6\n", line: 3, cut: false, what: "(function 5)"},
		{text: "1 :invoke :write 1\n1 :ok :write 1\n1 :invoke :write [\n", line: 3, cut: false, what: "truncated"},
		{text: op + op[:20], line: 2, cut: true, what: "truncated"},
		{text: op + op[:20] + "\n" + op, line: 2, cut: false, what: "truncated"},
		{text: op + `{"kind":"fly"}` + "\n", line: 2, cut: false, what: "unknown kind"},
	} {
		f := read(t, c.text)
		require.NotNil(t, f.Broken, c.text)
		require.Equal(t, c.line, f.Broken.Line, "%s: %v", c.text, f.Broken)
		require.Equal(t, c.cut, f.Broken.Truncated, "%s: %v", c.text, f.Broken)
		require.ErrorContains(t, f.Broken, c.what, c.text)
		require.Positive(t, f.Len(), c.text)
		r, err := Check(f, ModelFor(f), checker.Options{})
		require.NoError(t, err, c.text)
		if !c.cut {
			require.Equal(t, checker.INCONCLUSIVE, r.Verdict, c.text)
		}
		require.Contains(t, strings.Join(r.Reasons, "\n"), f.Broken.Error(), c.text)
	}
	for _, text := range []string{"a text\nof another kind", "\x7fELF", "<html>"} {
		_, err := Read(strings.NewReader(text), Auto)
		require.ErrorContains(t, err, "unrecognized history format", text)
	}
}

// TestJepsenConventions checks that nemesis events are no requests, and that alternative spellings of
// values are equal.
func TestJepsenConventions(t *testing.T) {
	t.Parallel()
	text := func(saw string) string {
		return strings.Join([]string{
			`{:process :nemesis, :type :info, :f :start, :value nil}`,
			`{:process 0, :type :invoke, :f :txn, :value [[:w 7 1N]]}`,
			`{:process -1, :type :info, :f :start, :value {"n1" #{"n2"}}}`,
			`{:process 0, :type :ok, :f :txn, :value [[:w 7 1N]]}`,
			`{:process 0, :type :invoke, :f :txn, :value [[:r 7 nil]]}`,
			`{:process 0, :type :ok, :f :txn, :value [[:r 7 ` + saw + `]]}`,
		}, "\r\n")
	}
	for saw, want := range map[string]checker.Verdict{
		"1":   checker.OK,
		"+1":  checker.OK,
		"2":   checker.FAIL,
		"nil": checker.FAIL,
	} {
		f, r := checkText(t, text(saw))
		require.Nil(t, f.Broken)
		require.Equal(t, "register", ModelFor(f).Name)
		require.Equal(t, want, r.Verdict, "%s: %v", saw, r.Reasons)
	}
}

// TestForeignJSONL checks JSONL from other writers, which may repeat values and use a byte order
// mark or CRLF.
func TestForeignJSONL(t *testing.T) {
	t.Parallel()
	const twice = `{"client":1,"kind":"put","key":"x","value":"a","invoke_ns":1,"return_ns":2,"outcome":"ok"}
{"client":1,"kind":"put","key":"x","value":"b","invoke_ns":3,"return_ns":4,"outcome":"ok"}
{"client":1,"kind":"put","key":"x","value":"a","invoke_ns":5,"return_ns":6,"outcome":"ok"}
{"client":2,"kind":"get","key":"x","found":true,"read":"%s","invoke_ns":7,"return_ns":8,"outcome":"ok"}
`
	for saw, want := range map[string]checker.Verdict{"a": checker.OK, "b": checker.FAIL} {
		f, r := checkText(t, byteOrderMark+strings.ReplaceAll(fmt.Sprintf(twice, saw), "\n", "\r\n"))
		require.Nil(t, f.Broken)
		require.Equal(t, want, r.Verdict, "%v", r.Reasons)
	}
}

// TestUnsupportedOperations checks that an operation that the model does not support is an
// error rather than being ignored.
func TestUnsupportedOperations(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ model, invoke, end, want string }{
		{
			model:  "register",
			invoke: ":f :append :value 1",
			end:    "",
			want:   ":append of line 1: unsupported by model register: want one of :read",
		},
		{
			model:  "register",
			invoke: ":f :txn :value [[:r 1 nil] [:w 2 3]]",
			end:    "",
			want:   ":txn of line 1: multi-operation transaction",
		},
		{model: "register", invoke: ":f :txn :value [[:append 1 2]]", end: "", want: "unsupported by model register"},
		{model: "register", invoke: ":f :cas :value 1", end: "", want: "want [expected new]"},
		{model: "register", invoke: ":f :read :value [1 nil]", end: ":f :read :value [2 5]", want: "with key 1"},
		{
			model:  "register",
			invoke: ":f :read :value nil} {:process 1 :type :invoke :f :read :value [1 nil]",
			end:    "",
			want:   "is keyed, but that of the :read of line 1 is plain",
		},
		{model: "register", invoke: ":f :scan :value 1", end: "", want: "want a map"},
		{model: "register", invoke: ":f :scan :value {:limit -1}", end: "", want: ":limit is -1"},
		{
			model:  "register",
			invoke: ":f :scan :value {}",
			end:    ":f :scan :value {:pairs [1]}",
			want:   "invalid pair 1",
		},
		{
			model:  "kv",
			invoke: ":f :cas :key \"a\" :value [1 2]",
			end:    "",
			want:   ":cas of line 1: unsupported by model kv",
		},
		{model: "kv", invoke: ":f :append :key \"a\" :value 1", end: "", want: "invalid value 1: want a string"},
	} {
		text := "{:process 0 :type :invoke " + c.invoke + "}\n"
		if c.end != "" {
			text += "{:process 0 :type :ok " + c.end + "}\n"
		}
		f := read(t, text)
		require.Nil(t, f.Broken, text)
		m, err := ParseModel(c.model)
		require.NoError(t, err)
		_, err = Check(f, m, checker.Options{})
		require.ErrorContains(t, err, c.want, text)
	}
	_, err := ParseModel("fly")
	require.ErrorContains(t, err, "register, kv")
	_, err = Read(strings.NewReader(""), "fly")
	require.ErrorContains(t, err, "auto, jsonl, edn, json, records, log, sessions")
}

// TestNumbersEqualStrings checks that 1 and "1" are equal, since many stores keep only strings, and that
// this causes a warning.
func TestNumbersEqualStrings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		wrote, read string
		want        checker.Verdict
	}{
		{
			wrote: "1",
			read:  `"1"`,
			want:  checker.OK,
		},
		{
			wrote: `"1"`,
			read:  "1",
			want:  checker.OK,
		},
		{
			wrote: ":a",
			read:  `"a"`,
			want:  checker.OK,
		},
		{
			wrote: `"a"`,
			read:  ":a",
			want:  checker.OK,
		},
		{
			wrote: "1.0",
			read:  `"1"`,
			want:  checker.OK,
		},
		{wrote: "1", read: `"2"`, want: checker.FAIL}, {wrote: "1", read: "nil", want: checker.FAIL},
		{wrote: `"nil"`, read: "nil", want: checker.FAIL},
	} {
		f, r := checkText(t,
			lines("0 :invoke :write "+c.wrote, "0 :ok :write "+c.wrote, "0 :invoke :read nil", "0 :ok :read "+c.read))
		require.Equal(t, c.want, r.Verdict, "%s, %s: %v", c.wrote, c.read, r.Reasons)
		if c.want == checker.OK {
			require.Contains(t, strings.Join(f.Warnings(), "\n"), "occurs both as a string and as another type")
		}
	}
}

// TestTruncatedFiles checks that a read of a write that is missing from a truncated file is neither
// a violation nor valid, but that a contradiction that no missing line can explain is.
func TestTruncatedFiles(t *testing.T) {
	t.Parallel()
	history := func(read string) string {
		h := &checker.History{Ops: []checker.Op{
			{ID: 1, Client: 1, Kind: checker.Put, Key: "k", Value: "v1", Invoke: 1, Return: 2, Outcome: checker.Ok},
			{
				ID:      2,
				Client:  2,
				Kind:    checker.Get,
				Key:     "k",
				Found:   true,
				Read:    read,
				Invoke:  3,
				Return:  9,
				Outcome: checker.Ok,
			},
			{
				ID:      3,
				Client:  1,
				Kind:    checker.Get,
				Key:     "k",
				Found:   true,
				Read:    "v1",
				Invoke:  4,
				Return:  5,
				Outcome: checker.Ok,
			},
			{ID: 4, Client: 1, Kind: checker.Put, Key: "k", Value: "v2", Invoke: 6, Return: 8, Outcome: checker.Ok},
			{ID: 5, Client: 3, Kind: checker.Get, Key: "j", Invoke: 11, Return: 12, Outcome: checker.Ok},
		}}
		var b strings.Builder
		require.NoError(t, checker.WriteJSONL(&b, h))
		return b.String()
	}
	// cutIn truncates text in the middle of line n.
	cutIn := func(text string, n int) string {
		all := strings.SplitAfter(text, "\n")
		return strings.Join(all[:n-1], "") + all[n-1][:30]
	}
	_, r := checkText(t, history("v2"))
	require.Equal(t, checker.OK, r.Verdict)
	_, r = checkText(t, history("v3"))
	require.Equal(t, checker.FAIL, r.Verdict)

	f, r := checkText(t, cutIn(history("v2"), 4))
	require.Equal(t, 3, f.Len())
	require.Equal(t, checker.INCONCLUSIVE, r.Verdict, "the write of v2 is missing: %v", r.Reasons)
	require.Contains(t, r.Reasons[0],
		"line 4: the file is truncated in the middle of a value; the 3 operations before it were checked")
	_, r = checkText(t, cutIn(history("v3"), 5))
	require.Equal(t, checker.INCONCLUSIVE, r.Verdict, "a missing operation may have written v3")
	_, r = checkText(t, cutIn(history("v2"), 5))
	require.Equal(t, checker.OK, r.Verdict, "all complete lines are valid")
	_, r = checkText(t, strings.TrimSuffix(history("v2"), "}\n"))
	require.Equal(t, checker.INCONCLUSIVE, r.Verdict, "a result is cut off")
	late := strings.Replace(history("v3"), `"invoke_ns":11,"return_ns":12`, `"invoke_ns":13,"return_ns":14`, 1)
	_, r = checkText(t, late+late[:30])
	require.Equal(t, checker.FAIL, r.Verdict, "no missing write was invoked before the read of v3 returned")

	all := strings.SplitAfter(late, "\n")
	all[0], all[3] = all[3], all[0]
	_, r = checkText(t, strings.Join(all, "")+late[:30])
	require.Equal(t, checker.INCONCLUSIVE, r.Verdict, "in an unsorted file, any write may be missing")

	// The last line of a log counts without its line break, but its number may be incomplete.
	log := lines("0 :invoke :write 1", "0 :ok :write 1", "0 :invoke :write 23", "0 :ok :write 23")
	verdicts := map[string]checker.Verdict{"23": checker.OK, "2": checker.INCONCLUSIVE, "1": checker.FAIL}
	for result, want := range verdicts {
		_, r = checkText(t, log+"0 :invoke :read nil\n0 :ok :read "+result)
		require.Equal(t, want, r.Verdict, result)
	}
}
