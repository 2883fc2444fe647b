package formats

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

var (
	// listOf returns an Elle history of two lists with single-operation transactions, whose last
	// read returns saw.
	listOf = func(saw string) string {
		return lines(
			`{:process 0, :type :invoke, :f :txn, :value [[:append 7 1]], :time 10, :index 0}`,
			`{:process 1, :type :invoke, :f :txn, :value [[:append 7 2]], :time 20, :index 1}`,
			`{:process 0, :type :ok, :f :txn, :value [[:append 7 1]], :time 30, :index 2}`,
			`{:process 2, :type :invoke, :f :txn, :value [[:r 8 nil]], :time 40, :index 3}`,
			`{:process 2, :type :ok, :f :txn, :value [[:r 8 nil]], :time 50, :index 4}`,
			`{:process 1, :type :info, :f :txn, :value [[:append 7 2]], :time 60, :index 5, :error :timeout}`,
			`{:process 0, :type :invoke, :f :txn, :value [[:r 7 nil]], :time 70, :index 6}`,
			`{:process 0, :type :ok, :f :txn, :value [[:r 7 [`+saw+`]]], :time 80, :index 7}`,
		)
	}
	// appendOf is like listOf, but with plain operations and keys in the style of
	// jepsen.independent.
	appendOf = func(saw string) string {
		return lines(
			`{:process 0, :type :invoke, :f :append, :value ["x" 1]}`,
			`{:process 1, :type :invoke, :f :append, :value ["x" 2]}`,
			`{:process 0, :type :ok, :f :append, :value ["x" 1]}`,
			`{:process 1, :type :info, :f :append, :value ["x" 2]}`,
			`{:process 0, :type :invoke, :f :read, :value ["x" nil]}`,
			`{:process 0, :type :ok, :f :read, :value ["x" [`+saw+`]]}`,
		)
	}
	// setOf returns a history like those of Jepsen's set tests.
	setOf = func(saw string) string {
		return lines(
			"INFO  jepsen.util - 0\t:invoke\t:add\t1",
			"INFO  jepsen.util - 0\t:ok\t:add\t1",
			"INFO  jepsen.util - 1\t:invoke\t:add\t2",
			"INFO  jepsen.util - 0\t:invoke\t:add\t3",
			"INFO  jepsen.util - 0\t:fail\t:add\t3",
			"INFO  jepsen.util - 1\t:info\t:add\t:timed-out",
			"INFO  jepsen.util - 0\t:invoke\t:read\tnil",
			"INFO  jepsen.util - 0\t:ok\t:read\t#{"+saw+"}",
		)
	}
	// counterOf returns a history like those of Jepsen's counter tests.
	counterOf = func(saw string) string {
		return lines(
			`{:process 0, :type :invoke, :f :add, :value 1}`,
			`{:process 1, :type :invoke, :f :add, :value 2}`,
			`{:process 0, :type :ok, :f :add, :value 1}`,
			`{:process 0, :type :invoke, :f :read, :value nil}`,
			`{:process 0, :type :ok, :f :read, :value `+saw+`}`,
			`{:process 0, :type :invoke, :f :read}`,
			`{:process 0, :type :fail, :f :read, :error :not-now}`,
		)
	}
)

// TestForeignObjectHistories checks model inference and verdicts for histories from other tools.
func TestForeignObjectHistories(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, text, model string
		want              checker.Verdict
		words             string
	}{
		{
			name:  "list, indeterminate append took effect",
			text:  listOf("1 2"),
			model: "append",
			want:  checker.OK,
			words: "",
		},
		{
			name:  "list, indeterminate append came first",
			text:  listOf("2 1"),
			model: "append",
			want:  checker.OK,
			words: "",
		},
		{
			name:  "list, indeterminate append had no effect",
			text:  listOf("1"),
			model: "append",
			want:  checker.OK,
			words: "",
		},
		{
			name:  "list, a lost append",
			text:  listOf("2"),
			model: "append",
			want:  checker.FAIL,
			words: `["2"] at [70 ns, 80 ns] is missing "1"`,
		},
		{
			name:  "list, appended twice",
			text:  listOf("1 2 2"),
			model: "append",
			want:  checker.FAIL,
			words: `"2" twice`,
		},
		{name: "append", text: appendOf("2 1"), model: "append", want: checker.OK, words: ""},
		{
			name:  "append, lost element",
			text:  appendOf(""),
			model: "append",
			want:  checker.FAIL,
			words: `is missing "1"`,
		},
		{
			name:  "append, element never written",
			text:  appendOf("1 3"),
			model: "append",
			want:  checker.FAIL,
			words: "never written",
		},
		{name: "kv", text: kvOf("ab"), model: kvModel, want: checker.OK, words: ""},
		{name: "set", text: setOf("1"), model: "set", want: checker.OK, words: ""},
		{name: "set, indeterminate add took effect", text: setOf("2 1"), model: "set", want: checker.OK, words: ""},
		{name: "set, a lost element", text: setOf("2"), model: "set", want: checker.FAIL, words: `is missing "1"`},
		{name: "set, failed add is visible", text: setOf("1 3"), model: "set", want: checker.FAIL, words: "failed"},
		{name: "counter, one of two", text: counterOf("1"), model: "counter", want: checker.OK, words: ""},
		{name: "counter, both", text: counterOf("3"), model: "counter", want: checker.OK, words: ""},
		{
			name:  "counter, only the indeterminate add",
			text:  counterOf("2"),
			model: "counter",
			want:  checker.FAIL,
			words: "not linearizable",
		},
	} {
		f, r := checkText(t, c.text)
		require.Nil(t, f.Broken, c.name)
		require.Equal(t, c.model, ModelFor(f).Name, c.name)
		require.Equal(t, c.want, r.Verdict, "%s: %v", c.name, r.Reasons)
		if c.want == checker.FAIL {
			require.Contains(t, r.Reasons[0], c.words, c.name)
			require.NotEmpty(t, r.Violations[0].Ops, c.name)
		}
	}
}

// TestInvalidCollectionOperations checks that errors name the invalid operation and its line.
func TestInvalidCollectionOperations(t *testing.T) {
	t.Parallel()
	op := func(f, in, out string) string {
		return "{:process 0 :type :invoke :f :" + f + " :value " + in + "}\n" +
			"{:process 0 :type :ok :f :" + f + " :value " + out + "}\n"
	}
	ours := `{"id":3,"client":1,"kind":"append","key":"k","value":"v",` +
		`"invoke_ns":1,"return_ns":2,"outcome":"ok"}` + "\n"
	for _, c := range []struct{ model, text, want string }{
		{
			model: "append",
			text:  op("enqueue", "1", "1"),
			want:  "the :enqueue of line 1: unsupported by model append: want one of :append,",
		},
		{model: "append", text: op("write", "1", "1"), want: "unsupported by model append"},
		{
			model: "set",
			text:  op("append", "1", "1"),
			want:  "the :append of line 1: unsupported by model set: want one of :add, :remove",
		},
		{
			model: "counter",
			text:  op("remove", "1", "1"),
			want:  "unsupported by model counter: want one of :add, :read",
		},
		{model: "counter", text: op("add", "1.5", "1.5"), want: "invalid value 1.5: want an integer"},
		{model: "counter", text: op("read", "nil", "[1]"), want: "invalid value [1]: want an integer"},
		{model: "set", text: op("read", "nil", "7"), want: "invalid result 7: want a list of elements"},
		{model: "append", text: op("txn", "[[:append 1 2] [:r 1 nil]]", "nil"), want: "multi-operation transaction"},
		{model: "append", text: op("add", "1", "1") + op("append", "[1 2]", "[1 2]"), want: "the :add of line 1"},
		{
			model: "set",
			text:  ours,
			want:  "operation 3: unsupported kind append (valid: add, remove, get) for model set",
		},
		{model: "register", text: ours, want: "it appears to need model append"},
		{model: kvModel, text: ours, want: "it appears to need model append"},
	} {
		m, err := ParseModel(c.model)
		require.NoError(t, err)
		_, err = Check(read(t, c.text), m, checker.Options{})
		require.ErrorContains(t, err, c.want)
	}
}

// TestTruncatedCollections checks that operations completed before a truncation are checked, and that a
// file broken before its last line is never OK.
func TestTruncatedCollections(t *testing.T) {
	t.Parallel()
	first := `{"id":1,"client":1,"kind":"append","key":"k","value":"a",` +
		`"invoke_ns":1,"return_ns":2,"outcome":"ok"}` + "\n"
	second := `{"id":2,"client":2,"kind":"get","key":"k","found":true,"items":["b"],` +
		`"invoke_ns":3,"return_ns":4,"outcome":"ok"}` + "\n"
	third := `{"id":3,"client":1,"kind":"append","key":"k","value":"c",` +
		`"invoke_ns":5,"return_ns":6,"outcome":"ok"}` + "\n"
	good := strings.Replace(second, `"b"`, `"a"`, 1)
	for _, c := range []struct {
		name, text string
		want       checker.Verdict
		words      string
	}{
		{name: "last line truncated", text: first + good + third[:40], want: checker.OK, words: "line 3"},
		{
			name:  "broken before the last line",
			text:  first + good + third[:40] + "\n" + third,
			want:  checker.INCONCLUSIVE,
			words: "line 3",
		},
		{
			name:  "violation before the truncation",
			text:  first + second + third + third[:40],
			want:  checker.FAIL,
			words: "line 4",
		},
		{
			name:  "the truncated line may be the missing append",
			text:  first + second + third[:40],
			want:  checker.INCONCLUSIVE,
			words: "line 3",
		},
	} {
		f, r := checkText(t, c.text)
		require.NotNil(t, f.Broken, c.name)
		require.Equal(t, c.want, r.Verdict, "%s: %v", c.name, r.Reasons)
		require.Contains(t, strings.Join(r.Reasons, "\n"), c.words, c.name)
	}
}
