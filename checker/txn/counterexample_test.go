package txn

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// TestCounterexamplesFailByThemselves checks the operations of each violation again without the
// rest of their history, and compares them with the reads that its message claims.
func TestCounterexamplesFailByThemselves(t *testing.T) {
	t.Parallel()
	var all []*History
	for _, s := range allScripts(t) {
		all = append(all, s.h)
	}
	for i := range *histories / 10 {
		r := rand.New(rand.NewPCG(*firstSeed+3, uint64(i)))
		all = append(all, randomHistoryOfSize(r, i%2 == 0, 3+r.IntN(10)))
	}
	checked := 0
	for _, h := range all {
		r := Check(h, Options{})
		for i, v := range r.Violations {
			checked++
			opts := Options{Level: r.anomalies[i].Breaks}
			shown := shownHistory(h, &v)
			problem := falseClaim(shown, v.Message)
			for _, part := range []*History{shown, withWriters(shown, h)} {
				if Check(part, opts).Verdict != checker.FAIL {
					problem = "the counterexample satisfies " + opts.Level.String()
				}
			}
			if problem != "" {
				t.Errorf("%s\n%s: %s\n%sof\n%s", problem, v.Check, v.Message, asScript(shown), asScript(h))
			}
		}
	}
	require.Greater(t, checked, len(all)/4)
}

// shownHistory returns the transactions of h that a violation shows, with only the operations that
// it shows.
func shownHistory(h *History, v *checker.Violation) *History {
	shown := &History{Lists: h.Lists}
	for i, txn := range h.Txns {
		txn.Ops = slices.DeleteFunc(slices.Clone(txn.Ops), func(o Op) bool {
			return !slices.ContainsFunc(v.Ops, func(s checker.Op) bool { return s.ID == i+1 && s.Key == o.Key })
		})
		if len(txn.Ops) > 0 {
			shown.Txns = append(shown.Txns, txn)
		}
	}
	return shown
}

// withWriters adds a write of unknown outcome to part for each value that it reads, and that only
// the whole history writes. A counterexample must not fail merely because it omits that write.
func withWriters(part, whole *History) *History {
	more := &History{Lists: part.Lists}
	for _, txn := range whole.Txns {
		for _, w := range txn.Ops {
			isWrite := func(o Op) bool { return o.Kind != Read && o.Key == w.Key && o.Value == w.Value }
			isRead := func(o Op) bool { return o.Key == w.Key && slices.Contains(o.Saw, w.Value) }
			isMissing := hasOp(part, isRead) && !hasOp(part, isWrite) && !hasOp(more, isWrite)
			if w.Kind != Read && txn.Outcome != checker.Failed && isMissing {
				client := fmt.Sprint("writer ", len(more.Txns))
				writer := Txn{Client: client, Invoke: txn.Invoke, Return: checker.Never, Outcome: checker.Unknown}
				writer.Ops = []Op{w}
				more.Txns = append(more.Txns, writer)
			}
		}
	}
	more.Txns = append(more.Txns, part.Txns...)
	slices.SortStableFunc(more.Txns, func(a, b Txn) int { return cmp.Compare(a.Invoke, b.Invoke) })
	return more
}

func hasOp(h *History, matches func(Op) bool) bool {
	return slices.ContainsFunc(h.Txns, func(t Txn) bool { return slices.ContainsFunc(t.Ops, matches) })
}

// claimPattern matches the client, the key and the result of a read in a message, and what follows.
var claimPattern = regexp.MustCompile(`(\w+)(?: at \[[^\])]*[\])])?(?: \([^)]*\))? read (\w+)` +
	`(?: = (\[[^\]]*\]|[^\s,;]+)| (absent))?(?:, (which includes|without|which predates) the \w+ of (\S+) by)?`)

// falseClaim returns a phrase of a message about a read that the history does not have, or "".
func falseClaim(h *History, message string) string {
	if strings.Contains(message, "uncommitted transactions are omitted") {
		return "" // its lists are not those of the history
	}
	an := analysis{packed: &packed{h: h}}
	for _, m := range claimPattern.FindAllStringSubmatch(message, -1) {
		client, key, relation, value := m[1], m[2], m[5], m[6]
		isClaimed := func(o Op) bool {
			return o.Kind == Read && o.Known && strings.Contains(m[0], " read "+an.formatRead(o.Key, o.Saw)) &&
				o.Key == key && (relation == "" || slices.Contains(o.Saw, value) == (relation == "which includes"))
		}
		isReader := func(t Txn) bool {
			return strings.TrimPrefix(client, "c") == t.Client && slices.ContainsFunc(t.Ops, isClaimed)
		}
		isClient := func(t Txn) bool { return strings.TrimPrefix(client, "c") == t.Client }
		if slices.ContainsFunc(h.Txns, isClient) && !slices.ContainsFunc(h.Txns, isReader) {
			return m[0]
		}
	}
	return ""
}
