package txn

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/testutil"
	"ordeal/world"
)

var (
	histories = flag.Int("histories", testutil.Seeds(15_000, 1_000_000),
		"number of random transaction histories to compare with the oracle, half of them on lists")
	firstSeed = flag.Uint64("seed", 1, "seed of the random histories")
)

// faultyStore generates small histories of a store that may have any of several bugs.
type faultyStore struct {
	r *rand.Rand
	// past holds the state after each commit. A new transaction takes one of the last lag states as
	// its snapshot.
	past []state
	lag  int
	// On average, one in corruptOneIn reads is corrupted; 0 means none.
	corruptOneIn int
	written      [oracleKeys]int
	// repeats allows values to be written twice.
	repeats bool
}

// value returns the next value to write to a key.
func (fs *faultyStore) value(k int) string {
	if fs.repeats && fs.r.IntN(4) == 0 {
		return strconv.Itoa(1 + fs.r.IntN(fs.written[k]+1))
	}
	fs.written[k]++
	return strconv.Itoa(fs.written[k])
}

func randomHistory(r *rand.Rand, lists bool) *History {
	return randomHistoryOfSize(r, lists, 2+r.IntN(4))
}

// randomHistoryOfSize returns a random history of n transactions.
func randomHistoryOfSize(r *rand.Rand, lists bool, n int) *History {
	g := &faultyStore{r: r, past: []state{{}}, lag: 1 + r.IntN(4), repeats: r.IntN(8) == 0}
	if r.IntN(2) == 0 {
		g.corruptOneIn = 3
	}
	keys := 1 + r.IntN(3)
	h := &History{Lists: lists, Txns: make([]Txn, n)}
	snapshots := make([]int, n)
	begun := make([]bool, n)
	for at, i := range randomSchedule(r, n) {
		t := &h.Txns[i]
		if !begun[i] {
			begun[i] = true
			t.Invoke = world.Time(at + 1)
			snapshots[i] = len(g.past) - 1 - r.IntN(min(g.lag, len(g.past)))
			continue
		}
		t.Client, t.Return, t.Line, t.Index = strconv.Itoa(i/2), world.Time(at+1), at+1, at
		t.Outcome = []checker.Outcome{checker.Ok, checker.Unknown, checker.Failed}[max(0, r.IntN(10)-7)]
		g.run(h, t, snapshots[i], keys)
	}
	slices.SortFunc(h.Txns, func(a, b Txn) int { return int(a.Invoke - b.Invoke) })
	if r.IntN(4) == 0 { // create ties
		for i := range h.Txns {
			h.Txns[i].Invoke = h.Txns[i].Invoke / 2
			h.Txns[i].Return = h.Txns[i].Return / 2
		}
	}
	return h
}

// randomSchedule returns a schedule that lists each transaction twice, for its begin and its end. In a
// third of the schedules, transactions rarely overlap.
func randomSchedule(r *rand.Rand, n int) []int {
	var all []int
	for i := range n {
		all = append(all, i, i)
	}
	if r.IntN(3) > 0 {
		r.Shuffle(len(all), func(i, k int) {
			all[i], all[k] = all[k], all[i]
		})
		return all
	}
	for range r.IntN(3) {
		i := r.IntN(len(all) - 1)
		all[i], all[i+1] = all[i+1], all[i]
	}
	return all
}

// run generates and executes the operations of a transaction at its end.
func (fs *faultyStore) run(h *History, t *Txn, snapshot, keys int) {
	r := fs.r
	now := fs.past[len(fs.past)-1]
	view := fs.past[snapshot]
	if r.IntN(6) == 0 {
		view = now
	}
	for range 1 + r.IntN(3) {
		k := r.IntN(keys)
		o := Op{Key: string(rune('a' + k)), Known: t.Outcome == checker.Ok || r.IntN(2) == 0}
		switch {
		case r.IntN(2) == 0:
			o.Saw = fs.maybeCorrupt(slices.Clone(view[k]), now[k], k)
			if !o.Known {
				o.Saw = nil
			}
			if !h.Lists && len(o.Saw) > 1 {
				o.Saw = o.Saw[:1]
			}
		case h.Lists:
			o.Kind = Append
			o.Value = fs.value(k)
			o.Known = false
			now[k], view[k] = append(slices.Clip(now[k]), o.Value), append(slices.Clip(view[k]), o.Value)
		default:
			o.Kind = Write
			o.Value = fs.value(k)
			o.Known = false
			now[k] = []string{o.Value}
			view[k] = []string{o.Value}
		}
		t.Ops = append(t.Ops, o)
	}
	acts := map[checker.Outcome]int{checker.Ok: 1, checker.Unknown: 2, checker.Failed: 10}
	if r.IntN(acts[t.Outcome]) == 0 {
		fs.past = append(fs.past, now)
	}
}

// maybeCorrupt returns saw, the result of a read of key k. Once in corruptOneIn calls, it drops,
// replaces or swaps elements, or returns a copy of now instead.
func (fs *faultyStore) maybeCorrupt(saw, now []string, k int) []string {
	if fs.corruptOneIn == 0 || fs.r.IntN(fs.corruptOneIn) > 0 {
		return saw
	}
	element := strconv.Itoa(1 + fs.r.IntN(fs.written[k]+1)) // an existing value, or the next one
	n := len(saw)
	switch fs.r.IntN(5) {
	case 0:
		return saw[:n/2]
	case 1:
		return append(saw[n-n/2:n:n], element)
	case 2:
		return append(saw[:n-min(n, 1)], element)
	case 3:
		if n > 1 {
			saw[0], saw[n-1] = saw[n-1], saw[0]
		}
		return saw
	}
	return slices.Clone(now)
}

// disagreement describes how the checker differs from the oracle, or returns "". It also returns
// the levels that the oracle accepts.
func disagreement(h *History) (text string, has [levels]bool) {
	r := Check(h, Options{})
	for l := range levels {
		has[l] = oracle(h, l)
		if (l == Causal || l == ReadAtomic) && hasRepeatedValues(h) {
			continue // the oracle assumes that a read observed the first writer of a value
		}
		found := slices.ContainsFunc(r.Holds, func(s Level) bool { return s.Implies(l) })
		switch {
		case slices.Contains(r.Open, l):
			if !hasRepeatedValues(h) && (l != ReadUncommitted || !hasRepeatedValuesAmong(h, true)) {
				text = fmt.Sprintf("%s: the checker is undecided", l)
			}
		case found != has[l]:
			text = fmt.Sprintf("%s: the checker returned %v", l, found)
		case !found && !slices.ContainsFunc(r.anomalies, func(a anomaly) bool { return l.Implies(a.Breaks) }):
			text = fmt.Sprintf("%s: no anomaly accounts for the failure: %+v", l, r.anomalies)
		}
	}
	for i := range r.anomalies {
		if wrong := invalidAnomaly(h, &r, &r.anomalies[i]); wrong != "" {
			text = fmt.Sprintf("%s: %+v", wrong, r.anomalies[i])
		}
	}
	return text, has
}

// hasRepeatedValues reports whether transactions that did not fail wrote a value to a key twice.
func hasRepeatedValues(h *History) bool { return hasRepeatedValuesAmong(h, false) }

// hasRepeatedValuesAmong is like hasRepeatedValues, but includes failed transactions if failed is set.
func hasRepeatedValuesAmong(h *History, failed bool) bool {
	known := map[string]bool{}
	for i := range h.Txns {
		for _, o := range h.Txns[i].Ops {
			if o.Kind == Read || h.Txns[i].Outcome == checker.Failed && !failed {
				continue
			}
			if known[o.Key+" "+o.Value] {
				return true
			}
			known[o.Key+" "+o.Value] = true
		}
	}
	return false
}

// invalidAnomaly returns a description of an inconsistency in an anomaly, or "".
func invalidAnomaly(h *History, r *Result, a *anomaly) string {
	for _, l := range r.Holds {
		if l.Implies(a.Breaks) {
			return fmt.Sprintf("violates %s, which holds", a.Breaks)
		}
	}
	for i, e := range a.Cycle {
		from, to := &h.Txns[e.From], &h.Txns[e.To]
		switch {
		case e.To != a.Cycle[(i+1)%len(a.Cycle)].From:
			return "no cycle"
		case e.Kind == realTime && (from.Outcome != checker.Ok || from.Return >= to.Invoke):
			return "real-time edge contradicts the times"
		case e.Kind != realTime && !(accessesKey(from, e.Key) && accessesKey(to, e.Key)):
			return "edge on a key that a transaction does not use"
		}
	}
	if a.Message == "" || len(a.Txns) == 0 {
		return "missing message or transactions"
	}
	return ""
}

func accessesKey(t *Txn, key string) bool {
	return slices.ContainsFunc(t.Ops, func(o Op) bool { return o.Key == key })
}

// TestAgreesWithOracle checks that the checker agrees with the brute-force oracle on small random
// histories at every level.
func TestAgreesWithOracle(t *testing.T) {
	t.Parallel()
	var failed atomic.Bool
	for _, lists := range []bool{true, false} {
		t.Run(fmt.Sprint("lists=", lists), func(t *testing.T) {
			t.Parallel()
			var have [levels]int
			n := *histories / 2
			for i := range n {
				if failed.Load() {
					t.Skip("the other subtest has already failed")
				}
				h := randomHistory(rand.New(rand.NewPCG(*firstSeed, uint64(i))), lists)
				text, has := disagreement(h)
				failed.CompareAndSwap(false, text != "")
				require.Empty(t, text, "history %d\n%s", i, asScript(h))
				for l := range levels {
					if has[l] {
						have[l]++
					}
				}
			}
			t.Logf("%d histories; number that satisfy each level: %v", n, have)
			for l := range levels {
				require.Greater(t, have[l], n/10, "%s holds too rarely for a meaningful test", l)
				require.Less(t, have[l], n-n/500, "%s fails too rarely for a meaningful test", l)
			}
		})
	}
}

// TestRegistersOfLists checks that a level that holds for lists also holds for registers that
// contain the last appended element. This covers histories that are too large for the oracle.
func TestRegistersOfLists(t *testing.T) {
	t.Parallel()
	held := 0
	counterexamples := 0
	for i := range *histories / 10 {
		r := rand.New(rand.NewPCG(*firstSeed+2, uint64(i)))
		lists := randomHistoryOfSize(r, true, 6+r.IntN(20))
		if hasRepeatedValues(lists) {
			continue
		}
		registers := &History{Txns: slices.Clone(lists.Txns)}
		for k := range registers.Txns {
			txn := &registers.Txns[k]
			txn.Ops = slices.Clone(txn.Ops)
			for n := range txn.Ops {
				o := &txn.Ops[n]
				if o.Kind == Append {
					o.Kind = Write
				}
				o.Saw = o.Saw[max(0, len(o.Saw)-1):]
			}
		}
		want := Check(lists, Options{})
		got := Check(registers, Options{})
		for _, l := range want.Holds {
			held++
			has := slices.ContainsFunc(got.Holds, func(s Level) bool { return s.Implies(l) })
			require.True(t, has, "history %d: lists are %s, registers have %v\n%s", i, l, got.Holds, asScript(lists))
		}
		for _, a := range got.anomalies {
			if len(a.Cycle) > 0 && len(a.Txns) <= 6 {
				counterexamples++
				part := subHistory(registers, a.Txns)
				require.False(t, oracle(part, a.Breaks),
					"history %d: the oracle accepts the counterexample for %s: %s\n%s", i, a.Breaks, a.Message,
					asScript(part))
			}
		}
	}
	require.Greater(t, held, *histories/50)
	require.Greater(t, counterexamples, *histories/100)
}

// subHistory returns a sub-history of registers. Reads of values that it does not write become unknown.
func subHistory(h *History, txns []int) *History {
	part := &History{}
	written := map[string]bool{}
	for _, t := range txns {
		txn := h.Txns[t]
		txn.Ops = slices.Clone(txn.Ops)
		part.Txns = append(part.Txns, txn)
		for _, o := range txn.Ops {
			written[o.Key+" "+o.Value] = true
		}
	}
	for _, txn := range part.Txns {
		for i := range txn.Ops {
			if o := &txn.Ops[i]; len(o.Saw) > 0 && !written[o.Key+" "+o.Saw[0]] {
				o.Known = false
			}
		}
	}
	return part
}

// asScript formats a history in the syntax of readScripts.
func asScript(h *History) string {
	var b strings.Builder
	for i := range h.Txns {
		t := &h.Txns[i]
		fmt.Fprintf(&b, "c%s %d-%d", t.Client, t.Invoke, t.Return)
		if t.Outcome != checker.Ok {
			fmt.Fprintf(&b, " %s", t.Outcome)
		}
		for _, o := range t.Ops {
			switch {
			case o.Kind != Read:
				fmt.Fprintf(&b, " %s+%s", o.Key, o.Value)
			case !o.Known:
				fmt.Fprintf(&b, " %s?", o.Key)
			default:
				fmt.Fprintf(&b, " %s=%s", o.Key, strings.Join(o.Saw, ","))
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}
