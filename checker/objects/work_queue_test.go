package objects

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// TestWorkQueues checks sequential histories of one message. The suffix ? marks an unknown outcome,
// and ! a failure.
func TestWorkQueues(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]checker.Verdict{
		"enqueue dequeue dequeue ack drain":      checker.OK,
		"enqueue dequeue ack? dequeue ack drain": checker.OK,
		"enqueue dequeue ack? drain":             checker.OK,
		"enqueue? ack! drain":                    checker.OK,
		"enqueue dequeue ack":                    checker.INCONCLUSIVE,
		"enqueue dequeue ack dequeue drain":      checker.FAIL,
		"enqueue dequeue ack! drain":             checker.FAIL,
		"enqueue! dequeue ack drain":             checker.FAIL,
		"dequeue enqueue ack drain":              checker.FAIL,
	} {
		h := &checker.History{}
		for i, word := range strings.Fields(text) {
			kind := strings.TrimRight(word, "?!")
			outcomeOfSuffix := map[string]checker.Outcome{"": checker.Ok, "?": checker.Unknown, "!": checker.Failed}
			o := checker.Op{
				ID:      i + 1,
				Kind:    checker.OpKind(kind),
				Value:   "m",
				Invoke:  world.Time(10 * i),
				Return:  world.Time(10*i + 5),
				Outcome: outcomeOfSuffix[word[len(kind):]],
			}
			if o.Kind == checker.Dequeue {
				o.Value = ""
				o.Found = true
				o.Read = "m"
			}
			h.Ops = append(h.Ops, o)
		}
		require.Equal(t, "work-queue", For(h).Name, text)
		r, err := For(h).Check(h, "", checker.Options{})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict, "%s: %v", text, r.Reasons)
		requireTrueCounterexamples(t, h, r, checkAs(For(h), ""))
	}
}

// TestAckIndexAgreesWithTheRule compares the index with a scan of all messages. A drain that the
// index wrongly allows would hide a lost message, and one that it wrongly rejects costs a scan.
func TestAckIndexAgreesWithTheRule(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	newOp := func(kind checker.OpKind) *checker.Op {
		invoke := world.Time(r.IntN(10)) // few distinct times, so that ties are common
		return &checker.Op{Kind: kind, Invoke: invoke, Return: invoke + world.Time(r.IntN(5)), Outcome: checker.Ok}
	}
	for round := range 5000 {
		drain := newOp(checker.Drain)
		drain.Found = r.IntN(2) == 0
		ops := []*checker.Op{drain}
		acks := map[string]*checker.Op{}
		want := true
		for i := range r.IntN(6) {
			enqueue := newOp(checker.Enqueue)
			enqueue.Value = strconv.Itoa(i)
			if r.IntN(5) == 0 {
				enqueue.Outcome = checker.Unknown
			}
			ops = append(ops, enqueue)
			if r.IntN(5) > 0 {
				acks[enqueue.Value] = newOp(checker.Ack)
			}
			if ack := acks[enqueue.Value]; enqueue.Outcome == checker.Ok && enqueue.Return < drain.Invoke {
				want = want && ack != nil && (drain.Found || ack.Invoke <= drain.Return)
			}
		}
		require.Equal(t, want, newAckIndex(ops, acks).allows(drain), "round %d", round)
	}
}
