package formats

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// TestSerializableWithSessionOrderOnly checks that 4,000 sequentially executed transactions are found serializable
// when the file preserves only the order within each session.
func TestSerializableWithSessionOrderOnly(t *testing.T) {
	t.Parallel()
	const sessions, each, size, keys = 20, 200, 15, 10_000
	r := rand.New(rand.NewPCG(11, 0))
	held := map[int]int{}
	done := make([][]string, sessions)
	for made := 0; made < sessions*each; {
		s := r.IntN(sessions)
		if len(done[s]) == each {
			continue
		}
		var ops []string
		for i := range size {
			if k := r.IntN(keys); r.IntN(2) == 0 {
				held[k] = 1 + made*size + i
				ops = append(ops, fmt.Sprintf("[:w %d %d]", k, held[k]))
			} else if held[k] == 0 {
				ops = append(ops, fmt.Sprintf("[:r %d nil]", k))
			} else {
				ops = append(ops, fmt.Sprintf("[:r %d %d]", k, held[k]))
			}
		}
		done[s] = append(done[s], strings.Join(ops, " "))
		made++
	}
	var text strings.Builder
	for i := range each {
		for _, typ := range []string{typeInvoke, typeOK} {
			for s := range done {
				fmt.Fprintf(&text, "{:type :%s, :process %d, :f :txn, :value [%s]}\n", typ, s, done[s][i])
			}
		}
	}
	f, err := Read(strings.NewReader(text.String()), Auto)
	require.NoError(t, err)
	result, err := CheckTransactions(f, txn.Options{Level: txn.Serializable})
	require.NoError(t, err)
	require.Equal(t, checker.OK, result.Verdict, result.Reasons)
}
