package formats

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// TestTransactions checks the conversion of micro-operations and outcomes.
func TestTransactions(t *testing.T) {
	t.Parallel()
	f := read(t, lines(
		`{:index 0, :time 10, :type :invoke, :process 0, :f :txn, :value [[:append :x 1] [:r :y nil]]}`,
		`{:index 1, :time 20, :type :invoke, :process 1, :f :txn, :value [[:r :x nil]]}`,
		`{:index 2, :time 30, :type :info, :process 0, :f :txn, :value [[:append :x 1] [:r :y nil]], :error :timeout}`,
		`{:index 3, :time 40, :type :ok, :process 1, :f :txn, :value [[:r :x [1]]]}`,
		`{:index 4, :time 50, :type :invoke, :process 1, :f :txn, :value []}`,
	))
	require.True(t, f.Transactional())
	h, err := f.Transactions()
	require.NoError(t, err)
	require.True(t, h.Lists)
	require.Equal(t, []txn.Txn{
		{
			Client:  "c0",
			Invoke:  10,
			Return:  30,
			Outcome: checker.Unknown,
			Line:    3,
			Index:   2,
			Err:     ":timeout",
			Ops:     []txn.Op{{Kind: txn.Append, Key: ":x", Value: "1"}, {Kind: txn.Read, Key: ":y"}},
		},
		{
			Client:  "c1",
			Invoke:  20,
			Return:  40,
			Outcome: checker.Ok,
			Line:    4,
			Index:   3,
			Ops:     []txn.Op{{Kind: txn.Read, Key: ":x", Known: true, Saw: []string{"1"}}},
		},
		{Client: "c1", Invoke: 50, Return: checker.Never, Outcome: checker.Unknown, Line: 5, Index: 4, Ops: []txn.Op{}},
	}, h.Txns)
}

// TestNativeTransactions checks that JSONL operations are grouped by their txn field, as the txn
// workload records them.
func TestNativeTransactions(t *testing.T) {
	t.Parallel()
	for saw, want := range map[string]checker.Verdict{`,"items":["1"]`: checker.OK, "": checker.FAIL} {
		f := read(t, lines(
			`{"client":0,"kind":"append","txn":1,"key":"x","value":"1","invoke_ns":10,"return_ns":20,"outcome":"ok"}`,
			`{"client":0,"kind":"append","txn":1,"key":"y","value":"1","invoke_ns":10,"return_ns":20,"outcome":"ok"}`,
			`{"client":1,"kind":"get","txn":1,"key":"x",`+
				`"invoke_ns":12,"return_ns":30,"outcome":"ok","found":true,"items":["1"]}`,
			`{"client":1,"kind":"get","txn":1,"key":"y","invoke_ns":12,"return_ns":30,"outcome":"ok"`+saw+`}`,
		))
		require.True(t, f.Transactional())
		r, err := CheckTransactions(f, txn.Options{Level: txn.ReadAtomic})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict, r.Reasons)
		require.Equal(t, 2, f.Len())
	}
}

// TestNativeTransactionsOfRegistersAreRefused checks that no write or read is dropped, which would
// let a read of an invented value pass.
func TestNativeTransactionsOfRegistersAreRefused(t *testing.T) {
	t.Parallel()
	for _, op := range []string{`"kind":"put","value":"1"`, `"kind":"get","found":true,"read":"999"`} {
		f := read(t, `{"client":0,"txn":1,"key":"x","invoke_ns":10,"return_ns":20,"outcome":"ok",`+op+`}`)
		_, err := CheckTransactions(f, txn.Options{Level: txn.ReadAtomic})
		require.ErrorContains(t, err, "Elle's format", op)
	}
}

// TestNativeTransactionsSpanAllOperations checks operations that have times and outcomes of their own.
func TestNativeTransactionsSpanAllOperations(t *testing.T) {
	t.Parallel()
	history := lines(
		`{"client":0,"kind":"append","txn":1,"key":"x","value":"1","invoke_ns":10,"return_ns":20,"outcome":"ok"}`,
		`{"client":1,"kind":"append","txn":2,"key":"y","value":"2","invoke_ns":30,"return_ns":40,"outcome":"ok"}`,
		`{"client":0,"kind":"get","txn":1,"key":"y","invoke_ns":50,"return_ns":60,"outcome":"ok","items":["2"]}`,
	)
	r, err := CheckTransactions(read(t, history), txn.Options{Level: txn.StrictSerializable})
	require.NoError(t, err)
	require.Equal(t, checker.OK, r.Verdict, r.Reasons)

	_, err = CheckTransactions(read(t, strings.Replace(history, `"ok"`, `"failed"`, 1)), txn.Options{})
	require.ErrorContains(t, err, "both succeeded and failed")
}

// TestNativeReadImpliesFound checks that a result without the field found is not taken for absence.
func TestNativeReadImpliesFound(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]checker.Verdict{"a": checker.OK, "invented": checker.FAIL} {
		f := read(t, lines(
			`{"client":0,"kind":"put","key":"x","value":"a","invoke_ns":1,"return_ns":5,"outcome":"ok"}`,
			`{"client":1,"kind":"get","key":"x","read":"`+value+`","invoke_ns":3,"return_ns":4,"outcome":"ok"}`,
		))
		r, err := Check(f, ModelFor(f), checker.Options{})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict, value)
	}
}

// TestTransactionsOfRegisters checks register transactions, with alternative names for their
// operations.
func TestTransactionsOfRegisters(t *testing.T) {
	t.Parallel()
	f := read(t, lines(
		`[{"type":"invoke","process":0,"f":"txn","value":[["write","x",1],["w","y",2]]},`,
		` {"type":"ok","process":0,"f":"txn","value":[["write","x",1],["w","y",2]]},`,
		` {"type":"invoke","process":0,"f":"read","value":[["read","x",null],["r","z"]]},`,
		` {"type":"ok","process":0,"f":"read","value":[["read","x","1"],["r","z",null]]}]`,
	))
	h, err := f.Transactions()
	require.NoError(t, err)
	require.False(t, h.Lists)
	require.Len(t, h.Txns, 2)
	require.Equal(t,
		[]txn.Op{{Kind: txn.Read, Key: "x", Known: true, Saw: []string{"1"}}, {Kind: txn.Read, Key: "z", Known: true}},
		h.Txns[1].Ops)
	require.Equal(t, checker.AtLine(3), h.Txns[1].Invoke, "the file has no times")
}

// TestMixedListsAndRegisters checks that a mix of lists and registers is refused with both line
// numbers.
func TestMixedListsAndRegisters(t *testing.T) {
	t.Parallel()
	txnOf := func(in, out string) string {
		return "{:process 0 :type :invoke :f :txn :value " + in + "}\n" +
			"{:process 0 :type :ok :f :txn :value " + out + "}\n"
	}
	for _, c := range []struct{ text, want string }{
		{
			text: txnOf("[[:append 1 2] [:w 1 2]]", "[[:append 1 2] [:w 1 2]]"),
			want: "append in line 1 and write in line 1",
		},
		{
			text: txnOf("[[:append 1 2] [:r 1 nil]]", "[[:append 1 2] [:r 1 2]]"),
			want: "reads a single value in line 2, but keys are lists",
		},
		{
			text: txnOf("[[:w 1 2] [:r 1 nil]]", "[[:w 1 2] [:r 1 [2]]]"),
			want: "reads a list in line 2, but keys are registers",
		},
	} {
		_, err := read(t, c.text).Transactions()
		require.ErrorContains(t, err, c.want, c.text)
	}
	f := read(t, txnOf("[[:append 1 2] [:inc 1 2]]", "nil"))
	require.ErrorContains(t, f.Broken, "want a list such as [[:append :x 1] [:r :y nil]]")
}

// TestListsShareMemory checks lists that are, or are not, a prefix of the longest list read.
func TestListsShareMemory(t *testing.T) {
	t.Parallel()
	n := interner{known: map[string]internedText{}}
	p := prefixes{}
	for _, text := range []string{"1 2 3", "1", "1 2 3 4 5", "", "1 2 4", "1 2 3 4 6", "1 2 3 4 5 6", "7"} {
		edn := value{kind: kindList}
		for _, item := range strings.Fields(text) {
			edn.items = append(edn.items, value{kind: kindAtom, text: item})
		}
		require.Equal(t, text, strings.Join(p.list("k", &edn, &n), " "))
	}
	require.Equal(t, "1 2 3 4 5 6", strings.Join(p["k"], " "))
}

// TestPlainOperationsAsTransactions checks that plain operations become transactions when an
// isolation level is requested.
func TestPlainOperationsAsTransactions(t *testing.T) {
	t.Parallel()
	f := read(t, lines(
		"0 :invoke :write 1", "0 :ok :write 1", "0 :invoke :cas [1 2]", "0 :ok :cas [1 2]", "0 :invoke :read nil",
		"0 :ok :read 2", "0 :invoke :delete nil"))
	_, err := f.Transactions()
	require.ErrorContains(t, err, "the :delete of line 7: unsupported in a history of transactions")
	f.calls = f.calls[:3]
	h, err := f.Transactions()
	require.NoError(t, err)
	require.Equal(t, []txn.Op{{Kind: txn.Read, Known: true, Saw: []string{"1"}}, {Kind: txn.Write, Value: "2"}},
		h.Txns[1].Ops)
	require.Equal(t, []txn.Op{{Kind: txn.Read, Known: true, Saw: []string{"2"}}}, h.Txns[2].Ops)

	h, err = read(t, appendOf("1 2")).Transactions()
	require.NoError(t, err)
	require.True(t, h.Lists)
	require.Equal(t, []txn.Op{{Kind: txn.Read, Key: "x", Known: true, Saw: []string{"1", "2"}}}, h.Txns[2].Ops)
}

// TestTransactionInitialValues checks that a synthetic first transaction writes the initial values.
func TestTransactionInitialValues(t *testing.T) {
	t.Parallel()
	text := lines(
		`{:process 0 :type :invoke :f :txn :value [[:r :x nil] [:w :x 1]]}`,
		`{:process 0 :type :ok :f :txn :value [[:r :x 0] [:w :x 1]]}`,
		`{:process 0 :type :invoke :f :txn :value [[:r :x nil] [:r :y nil]]}`,
		`{:process 0 :type :ok :f :txn :value [[:r :x 1] [:r :y 0]]}`)
	f := read(t, text)
	h, err := f.Transactions()
	require.NoError(t, err)
	require.Equal(t, []txn.Op{{Kind: txn.Write, Key: ":x", Value: "0"}, {Kind: txn.Write, Key: ":y", Value: "0"}},
		h.Txns[0].Ops)
	require.ErrorContains(t, f.Unchecked()[0].refusal,
		"line 1: no operation wrote \"0\" before it was read\nif it is the initial value: ordeal check -initial=0")
	f = read(t, text)
	f.Initial = "nil"
	h, err = f.Transactions()
	require.NoError(t, err)
	require.Len(t, h.Txns, 2)
}

// TestTransactionsRoundTrip checks that exported transactions are read back unchanged.
func TestTransactionsRoundTrip(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`{:time 10, :type :invoke, :process 0, :f :txn, :value [[:append "x" "1"] [:r "y" nil]]}
{:time 20, :type :invoke, :process 1, :f :txn, :value [[:r "x" nil] [:r "z" nil]]}
{:time 30, :type :info, :process 0, :f :txn, :value [[:append "x" "1"] [:r "y" nil]], :error "timeout"}
{:time 40, :type :ok, :process 1, :f :txn, :value [[:r "x" ["1"]] [:r "z" nil]]}
`,
		`{:time 10, :type :invoke, :process 0, :f :txn, :value [[:w "x" "a"] [:r "y" nil]]}
{:time 20, :type :fail, :process 0, :f :txn, :value [[:w "x" "a"] [:r "y" nil]]}
{:time 30, :type :invoke, :process 0, :f :txn, :value [[:r "x" nil] [:w "y" "\""]]}
{:time 40, :type :ok, :process 0, :f :txn, :value [[:r "x" nil] [:w "y" "\""]]}
`,
	} {
		want, err := read(t, text).Transactions()
		require.NoError(t, err)
		var b strings.Builder
		require.NoError(t, WriteTransactions(&b, want))
		got, err := read(t, b.String()).Transactions()
		require.NoError(t, err)
		for i := range want.Txns {
			want.Txns[i].Index = i
			want.Txns[i].Err = ""
			// errors are quoted on export
			got.Txns[i].Index = i
			got.Txns[i].Err = ""
		}
		require.Equal(t, want, got, b.String())
	}
}
