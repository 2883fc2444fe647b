package formats

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// txnLines returns the events of sequential transactions on short lists.
func txnLines(txns int) string {
	r := rand.New(rand.NewPCG(1, 1))
	var b strings.Builder
	var lists [10][]string
	base := 0
	for i := range txns {
		var in, out []string
		for range 1 + r.IntN(4) {
			k := r.IntN(10)
			key := base + k
			if r.IntN(2) == 0 {
				lists[k] = append(lists[k], fmt.Sprint(len(lists[k])+1))
				op := fmt.Sprintf("[:append %d %s]", key, lists[k][len(lists[k])-1])
				in = append(in, op)
				out = append(out, op)
				continue
			}
			in = append(in, fmt.Sprintf("[:r %d nil]", key))
			out = append(out, fmt.Sprintf("[:r %d [%s]]", key, strings.Join(lists[k], " ")))
		}
		for n, ops := range [][]string{in, out} {
			fmt.Fprintf(&b, "{:index %d, :time %d, :type :%s, :process %d, :f :txn, :value [%s]}\n",
				2*i+n, 1000*(2*i+n), []string{typeInvoke, typeOK}[n], i%20, strings.Join(ops, " "))
		}
		if i%150 == 149 {
			lists = [10][]string{}
			base = base + 10
		}
	}
	return b.String()
}

// TestWindowBoundaries verifies that the result does not depend on where the window of the parser
// ends.
func TestWindowBoundaries(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(2, 2))
	same := func(text string) {
		f, err := Read(strings.NewReader(text), EDN)
		slow, errSlow := Read(strings.NewReader(strings.Repeat(" ", peekBytes-r.IntN(500))+text), EDN)
		require.Equal(t, err, errSlow, text)
		if err != nil {
			return
		}
		require.Equal(t, slow.Broken, f.Broken, text)
		want, errSlow := slow.Transactions()
		got, err := f.Transactions()
		require.Equal(t, errSlow, err, text)
		require.Equal(t, want, got, text)
		require.Equal(t, slow.Warnings(), f.Warnings(), text)
	}
	text := txnLines(2000)
	same(text)
	pieces := []string{
		" ", "[", "]", "nil", ":ok", ":info", ":fail", "[]", "[:r 3 [1 2]]", "[:r 3 2]", "[:w 3 2]",
		"[:append :x \"a\"]", "1", "-2", "+3", "4N", "5.0", ",", "\n", "}", "{", "#{1}", "x", ":x", "\r",
	}
	short := txnLines(6)
	for range 2_000 {
		at := r.IntN(len(short))
		to := min(len(short), at+r.IntN(12))
		same(short[:at] + pieces[r.IntN(len(pieces))] + short[to:])
	}
}

// TestStringsDoNotAliasBuffer verifies that nothing that is kept shares memory with the input buffer,
// which later lines overwrite.
func TestStringsDoNotAliasBuffer(t *testing.T) {
	t.Parallel()
	var events, own strings.Builder
	for i := range 4000 {
		for _, typ := range []string{typeInvoke, typeOK} {
			fmt.Fprintf(&events, `{"process":"p%d","type":%q,"f":"write","key":"k%d","value":"v%d","x":7}`+"\n", i%3,
				typ, i%5, i)
		}
		fmt.Fprintf(&own,
			`{"kind":"put","key":"k%d","value":"v%d","txn":1,`+
				`"invoke_ns":%[2]d,"return_ns":%[2]d,"outcome":"ok","x":7}`+"\n",
			i%5, i)
	}
	for _, text := range []string{events.String(), own.String()} {
		f := read(t, text)
		h, err := f.history(Registers)
		require.NoError(t, err)
		for i := range h.Len() {
			o := h.At(i, nil)
			require.Equal(t, fmt.Sprintf("put k%d v%d ok", i%5, i),
				fmt.Sprint(string(o.Kind), " ", o.Key, " ", o.Value, " ", o.Outcome))
		}
		require.Len(t, f.Unchecked(), 1)
		require.False(t, f.Unchecked()[0].varies)
	}
}

// BenchmarkRead reads transactions.
func BenchmarkRead(b *testing.B) {
	text := txnLines(100_000)
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		f, err := Read(strings.NewReader(text), Auto)
		require.NoError(b, err)
		h, err := f.Transactions()
		require.NoError(b, err)
		require.Len(b, h.Txns, 100_000)
	}
}

// BenchmarkCheckRecords reads and checks register operations in porcupine's format.
func BenchmarkCheckRecords(b *testing.B) {
	const ops, keys = 1_000_000, 1000
	var text strings.Builder
	for i := range ops {
		in := fmt.Sprintf(`"put","Value":"v%d"`, i)
		out := ""
		if i/keys%2 == 1 {
			in = `"get"`
			out = fmt.Sprintf(`"Value":"v%d"`, i-keys)
		}
		fmt.Fprintf(&text, `{"ClientId":%d,"Input":{"Key":"k%d","Op":%s},"Call":%d,"Output":{%s},"Return":%d}`+"\n",
			i%10, i%keys, in, 100*i+i%3*150, out, 100*i+500)
	}
	for b.Loop() {
		f, err := Read(strings.NewReader(text.String()), Auto)
		require.NoError(b, err)
		r, err := Check(f, ModelFor(f), checker.Options{})
		require.NoError(b, err)
		require.Equal(b, checker.OK, r.Verdict)
	}
}
