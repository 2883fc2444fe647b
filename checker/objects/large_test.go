package objects

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
	"ordeal/world"
)

// longHistory returns a long history of sequential clients on a correct object. On average, one in lost
// operations has an unknown outcome.
func longHistory(seed uint64, name string, ops, clients, lost int) *checker.History {
	r := rand.New(rand.NewPCG(seed, 1))
	h := &checker.History{}
	free := make([]int64, clients)
	state := initialState(name)
	for i := range ops {
		c := slices.Index(free, slices.Min(free))
		// Each operation takes effect before the next one does.
		o := checker.Op{ID: i + 1, Client: c, Outcome: checker.Ok}
		at := int64(i+1) * 100
		o.Invoke = world.Time(max(free[c]+1, at-r.Int64N(100*int64(clients))))
		o.Return = world.Time(at + r.Int64N(100*int64(clients)))
		free[c] = int64(o.Return)
		randomOp(r, &o, name, state, i, true)
		next, ok := refStep(name, state, o)
		if !ok {
			o.Outcome = checker.Failed
		} else if r.IntN(lost) == 0 && o.Kind != checker.Get {
			o.Outcome = checker.Unknown
			o.Return = checker.Never
			o.Found = false
			o.Read = ""
			ok = r.IntN(2) == 0
		}
		if ok {
			state = next
		}
		h.Ops = append(h.Ops, o)
	}
	slices.SortStableFunc(h.Ops, func(a, b checker.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	return h
}

// noUnknownOutcomes is an argument for longHistory so large that no outcome is unknown.
const noUnknownOutcomes = 1 << 40

// TestLongHistories checks histories of 10,000 operations by eight clients, with and without unknown
// outcomes. A wrong response in the middle must be found if all outcomes are known; otherwise the
// unknown operations may account for it.
func TestLongHistories(t *testing.T) {
	t.Parallel()
	for i := range modeledObjects {
		for _, lost := range []int{noUnknownOutcomes, 100, 20} {
			name := modeledObjects[i].Name
			t.Run(fmt.Sprint(name, " ", lost), func(t *testing.T) {
				t.Parallel()
				h := longHistory(3, name, 10_000, 8, lost)
				require.Equal(t, checker.OK, checkAndLog(t, name, h).Verdict)
				if name == "bank" && lost == 20 {
					return // with a wrong response, the search takes seconds to give up
				}
				corrupt(h, name)
				if verdict := checkAndLog(t, name, h).Verdict; lost == noUnknownOutcomes {
					require.Equal(t, checker.FAIL, verdict)
				}
			})
		}
	}
}

// TestLongStacks checks that the stack hint works for several seeds.
func TestLongStacks(t *testing.T) {
	t.Parallel()
	for seed := range uint64(8) {
		require.Equal(t, checker.OK, checkAndLog(t, "stack", longHistory(seed, "stack", 3000, 8, 100)).Verdict, seed)
	}
}

func checkAndLog(t *testing.T, name string, h *checker.History) checker.Result {
	begun := time.Now()
	r, err := ByName(name).Check(h, "2", asPrefix)
	require.NoError(t, err)
	t.Logf("%s after %s %.300s", r.Verdict, time.Since(begun), strings.Join(r.Reasons, "\n"))
	return r
}

// TestSearchLimitsExceeded checks that a valid history that exceeds the search limits is INCONCLUSIVE, and
// that the rules that need no search still find a violation at its end.
func TestSearchLimitsExceeded(t *testing.T) {
	t.Parallel()
	t.Run("bank", func(t *testing.T) {
		t.Parallel()
		h := longHistory(3, "bank", 50_000, 2*frontier.OverlapMax, 20)
		r := checkAndLog(t, "bank", h)
		require.Equal(t, checker.INCONCLUSIVE, r.Verdict)
		require.Contains(t, r.Reasons[0], "every read observed the correct total 30")
		h.Ops = append(h.Ops, balances(0, "10", "21", 1000, 1001))
		r = checkAndLog(t, "bank", h)
		require.Equal(t, checker.FAIL, r.Verdict)
		require.Contains(t, r.Reasons[0], "the total was 31")
	})
	t.Run("stack", func(t *testing.T) {
		t.Parallel()
		h := longHistory(3, "stack", 10_000, 8, 20)
		for i := range frontier.OverlapMax + 1 {
			h.Ops = append(h.Ops, op(100+i, checker.Push, fmt.Sprint("w", i), 500, 501))
		}
		require.Equal(t, checker.INCONCLUSIVE, checkAndLog(t, "stack", h).Verdict)
		fifo := &checker.History{Ops: append(slices.Clone(h.Ops), op(0, checker.Push, "x", 600, 601),
			op(0, checker.Push, "y", 602, 603), op(0, checker.Pop, "x", 604, 605), op(0, checker.Pop, "y", 606, 607))}
		require.Equal(t, checker.FAIL, checkAndLog(t, "stack", fifo).Verdict)
		h.Ops = append(h.Ops, op(0, checker.Pop, "never pushed", 1000, 1001))
		require.Equal(t, checker.FAIL, checkAndLog(t, "stack", h).Verdict)
	})
}

// corrupt corrupts one response in the middle of the history.
func corrupt(h *checker.History, name string) {
	kind := map[string]checker.OpKind{
		"mutex": checker.Release, "semaphore": checker.Release, "queue": checker.Dequeue,
		"bag":   checker.Dequeue,
		"stack": checker.Pop, "bank": checker.Get,
	}[name]
	var last *checker.Op
	for i := len(h.Ops) / 2; ; i++ {
		o := &h.Ops[i]
		if o.Kind != kind || o.Outcome != checker.Ok {
			continue
		}
		switch {
		case name == "bank":
			n, _ := strconv.Atoi(o.Pairs[0].Value)
			m, _ := strconv.Atoi(o.Pairs[1].Value)
			o.Pairs[0].Value = fmt.Sprint(n + 100)
			o.Pairs[1].Value = fmt.Sprint(m - 100)
		case kind == checker.Release:
			o.Kind = checker.Acquire
		case !o.Found:
			continue
		case last == nil || i < last.ID+len(h.Ops)/50:
			if last == nil {
				last = o
			}
			continue
		default:
			last.Read, o.Read = o.Read, last.Read
			if name == "bag" {
				o.Read = last.Read
			}
		}
		return
	}
}
