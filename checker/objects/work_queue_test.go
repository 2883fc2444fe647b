package objects

import (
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
