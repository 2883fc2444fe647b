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

func TestForeignHistories(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, text string
		format     Format
		want       checker.Verdict
		ops        int
	}{
		{"log", logOf("3"), Log, checker.OK, 6},
		{"log, indeterminate cas took effect", logOf("4"), Log, checker.OK, 6},
		{"log, failed cas has no effect", logOf("1"), Log, checker.FAIL, 6},
		{"log, lost write", logOf("nil"), Log, checker.FAIL, 6},
		{"history.txt", lines("0 :invoke :write 1", "0 :ok :write 1", "0 :invoke :read nil", "0 :ok :read 1"), Log, checker.OK, 2},
		{"history.txt, no reads", lines("0 :invoke :write 1", "0 :ok :write 1"), Log, checker.INCONCLUSIVE, 1},
		{"edn", ednOf("1"), EDN, checker.OK, 3},
		{"edn, the value of another key", ednOf("2"), EDN, checker.FAIL, 3},
		{"edn, absent", ednOf("nil"), EDN, checker.FAIL, 3},
		{"kv", kvOf("ab"), EDN, checker.OK, 4},
		{"kv, the other order", kvOf("ba"), EDN, checker.OK, 4},
		{"kv, a lost append", kvOf("b"), EDN, checker.FAIL, 4},
		{"kv, appended twice", kvOf("abb"), EDN, checker.FAIL, 4},
	} {
		f, r := checkText(t, c.text)
		require.Equal(t, c.format, f.Format, c.name)
		require.Nil(t, f.Broken, c.name)
		require.Equal(t, c.ops, f.Len(), c.name)
		require.Equal(t, c.want, r.Verdict, "%s: %v", c.name, r.Reasons)
	}
	f := read(t, logOf("3"))
	require.Equal(t, 2, f.Unchecked()[0].Count, "the first line and the nemesis")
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
		{good + "{:process 0 :type :inv", 3, true, "truncated"},
		{good + "{:process 0 :value \"a", 3, true, "truncated"},
		{good + "#tag", 3, true, "truncated"},
		{"[" + good, 2, true, "not closed"},
		{good + "{:process 0 :type :inv\n\n", 3, true, "truncated"},
		{good + "{:process 0 :type :invoke :f (\n" + good + good, 3, false, "truncated"},
		{good + "\n}", 4, false, `unmatched '}'`},
		{"[" + good + "}", 3, false, `unmatched '}'`},
		{"[" + good + "] 1", 3, false, "after the list"},
		{good + "{:process (0]}", 3, false, `unexpected ']': want ')'`},
		{good + "{:process}", 3, false, "key :process has no value"},
		{good + "[" + strings.Repeat("[", ednDepthMax), 3, false, "nested more than 64"},
		{good + `{:process "\q"}`, 3, false, `invalid escape \q`},
		{good + `{:process "\u12g4"}`, 3, false, `\u12g4`},
		{good + `{:process "\ud83d!"}`, 3, false, `invalid escape \ud83d`},
		{good + `{:process "\ud83d\u0020"}`, 3, false, `invalid escape`},
		{good + "\x00", 3, false, "invalid EDN token"},
		{good + "7", 3, false, "want a map, got 7"},
		{good + "{:type :ok}", 3, false, "missing :process"},
		{good + "{:process 2147483648 :type :ok}", 3, false, "missing operation name"},
		{good + "{:process 0 :type :did}", 3, false, "unknown :type :did: want :invoke"},
		{good + "{:process 0 :type :ok :f [1]}", 3, false, "missing operation name"},
		{good + "{:process 0 :type :ok :f :read}", 3, false, "completion without an invocation"},
		{good + "{:process 0 :type :ok :f :read :time :now}", 3, false, "invalid :time :now: want non-negative nanoseconds"},
		{good + "{:process 0 :type :ok :f :read :time 9223372036854775807}", 3, false, "time is out of range"},
		{good + "{:process 1 :type :invoke :f :read}\n{:process 1 :type :invoke :f :cas :value [1 2]}\n{:process 1 :type :ok :f :write}", 5, false, "the :cas invoked in line 4"},
		{good + "{:process 1 :type :invoke :f :read}\n{:process 1 :type :ok :f :write}", 4, false, "the :read invoked in line 3"},
		{strings.ReplaceAll(good, ":f", ":key 1 :f") + "{:process 1 :type :invoke :f :read :key 1}\n{:process 1 :type :ok :f :read :key 2}", 4, false, "on key 2"},
		{good + "{:process 1 :type :invoke :f :txn :value [[:r 1 nil]]}\n{:process 1 :type :ok :f :txn :value [[:r 2 nil]]}", 4, false, "does not match the micro-operation invoked"},
		{"1 :invoke :write 1\n1 :ok :write 1\n1 :inv", 3, true, "missing newline"},
		{"1 :invoke :write 1\n1 :ok :write 1\n1 :invoke :write 12", 3, true, "missing newline"},
		{"1 :invoke :write 1\n1 :ok :write 1\n1 :invoke\n", 3, false, "missing function or value"},
		{"1 :invoke :write 1\n1 :ok :write 1\n1 :invoke 5 6\n", 3, false, "(function 5)"},
		{"1 :invoke :write 1\n1 :ok :write 1\n1 :invoke :write [\n", 3, false, "truncated"},
		{op + op[:20], 2, true, "truncated"},
		{op + op[:20] + "\n" + op, 2, false, "truncated"},
		{op + `{"kind":"fly"}` + "\n", 2, false, "unknown kind"},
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
			require.Equal(t, checker.UNKNOWN, r.Verdict, c.text)
		}
		require.Contains(t, strings.Join(r.Reasons, "\n"), f.Broken.Error(), c.text)
	}
	for _, text := range []string{"a text\nof another kind", "\x7fELF", "<html>"} {
		_, err := Read(strings.NewReader(text), Auto)
		require.ErrorContains(t, err, "unrecognized history format", text)
	}
}

// TestJepsenConventions checks that nemesis events are skipped and that alternative spellings of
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
	for saw, want := range map[string]checker.Verdict{"1": checker.OK, "+1": checker.OK, "2": checker.FAIL, "nil": checker.FAIL} {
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
		{"register", ":f :append :value 1", "", ":append of line 1: unsupported by model register: want one of :read"},
		{"register", ":f :txn :value [[:r 1 nil] [:w 2 3]]", "", ":txn of line 1: multi-operation transaction"},
		{"register", ":f :txn :value [[:append 1 2]]", "", "unsupported by model register"},
		{"register", ":f :cas :value 1", "", "want [expected new]"},
		{"register", ":f :read :value [1 nil]", ":f :read :value [2 5]", "with key 1"},
		{"register", ":f :read :value nil} {:process 1 :type :invoke :f :read :value [1 nil]", "", "is keyed, but that of the :read of line 1 is plain"},
		{"register", ":f :scan :value 1", "", "want a map"},
		{"register", ":f :scan :value {:limit -1}", "", ":limit is -1"},
		{"register", ":f :scan :value {}", ":f :scan :value {:pairs [1]}", "invalid pair 1"},
		{"kv", ":f :cas :key \"a\" :value [1 2]", "", ":cas of line 1: unsupported by model kv"},
		{"kv", ":f :append :key \"a\" :value 1", "", "invalid value 1: want a string"},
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
		{"1", `"1"`, checker.OK}, {`"1"`, "1", checker.OK}, {":a", `"a"`, checker.OK}, {`"a"`, ":a", checker.OK}, {"1.0", `"1"`, checker.OK},
		{"1", `"2"`, checker.FAIL}, {"1", "nil", checker.FAIL}, {`"nil"`, "nil", checker.FAIL},
	} {
		f, r := checkText(t, lines("0 :invoke :write "+c.wrote, "0 :ok :write "+c.wrote, "0 :invoke :read nil", "0 :ok :read "+c.read))
		require.Equal(t, c.want, r.Verdict, "%s, %s: %v", c.wrote, c.read, r.Reasons)
		if c.want == checker.OK {
			require.Contains(t, strings.Join(f.Warnings(), "\n"), "occurs both as a string and as another type")
		}
	}
}

// TestTruncatedFiles checks that a read of a write that is missing from a truncated file is not
// a violation, but that a contradiction that no missing line can explain is.
func TestTruncatedFiles(t *testing.T) {
	t.Parallel()
	history := func(read string) string {
		h := &checker.History{Ops: []checker.Op{
			{ID: 1, Client: 1, Kind: checker.Put, Key: "k", Value: "v1", Invoke: 1, Return: 2, Outcome: checker.Ok},
			{ID: 2, Client: 2, Kind: checker.Get, Key: "k", Found: true, Read: read, Invoke: 3, Return: 9, Outcome: checker.Ok},
			{ID: 3, Client: 1, Kind: checker.Get, Key: "k", Found: true, Read: "v1", Invoke: 4, Return: 5, Outcome: checker.Ok},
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
	require.Equal(t, checker.OK, r.Verdict, "the write of v2 is missing: %v", r.Reasons)
	require.Contains(t, r.Reasons[0], "line 4: the file is truncated in the middle of a value; the 3 operations before it were checked")
	_, r = checkText(t, cutIn(history("v3"), 5))
	require.Equal(t, checker.OK, r.Verdict, "a missing operation may have written v3")
	late := strings.Replace(history("v3"), `"invoke_ns":11,"return_ns":12`, `"invoke_ns":13,"return_ns":14`, 1)
	_, r = checkText(t, late+late[:30])
	require.Equal(t, checker.FAIL, r.Verdict, "no missing write was invoked before the read of v3 returned")

	all := strings.SplitAfter(late, "\n")
	all[0], all[3] = all[3], all[0]
	_, r = checkText(t, strings.Join(all, "")+late[:30])
	require.Equal(t, checker.UNKNOWN, r.Verdict, "in an unsorted file, any write may be missing")
}
