package objects

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/world"
)

// asPrefix checks a history that need not end with final reads.
var asPrefix = checker.Options{AllowUnobserved: true}

// parseSequence parses operations such as "add a", "get a b" or "poll 1=a", which commas separate.
// Each follows the previous one, unless it has the prefix "&". The prefix "!" marks a failure, "?" an
// unknown outcome, and "y:" a second key. "send 1=a" has an offset.
func parseSequence(script string) *checker.History {
	var h checker.History
	for text := range strings.SplitSeq(script, ", ") {
		at := world.Time(10 * (len(h.Ops) + 1))
		o := checker.Op{ID: len(h.Ops) + 1, Client: len(h.Ops), Key: "x", Outcome: checker.Ok, Invoke: at, Return: at + 5}
		has := func(prefix string) (found bool) {
			text, found = strings.CutPrefix(text, prefix)
			return found
		}
		if has("y:") {
			o.Key = "y"
		}
		switch {
		case has("&"):
			o.Invoke -= 8
		case has("!"):
			o.Outcome = checker.Failed
		case has("?"):
			o.Outcome, o.Return = checker.Unknown, checker.Never
		}
		words := strings.Fields(text)
		o.Kind = checker.OpKind(words[0])
		for _, word := range words[1:] {
			offset, value, hasOffset := strings.Cut(word, "=")
			switch {
			case o.Kind == checker.Poll:
				o.Pairs = append(o.Pairs, checker.KV{Key: offset, Value: value})
			case hasOffset:
				o.Found, o.Read, o.Value = true, offset, value
			case o.Kind == checker.Dequeue, o.Kind == checker.Pop, o.Kind == checker.Get && word[0] <= '9':
				o.Found, o.Read = true, word
			case o.Kind == checker.Get, o.Kind == checker.Drain:
				o.Found, o.Items = o.Kind == checker.Get, append(o.Items, word)
			default:
				o.Value = word
			}
		}
		h.Ops = append(h.Ops, o)
	}
	return &h
}

// TestUnobservedUpdates checks that no collection passes while an acknowledged update may be lost.
func TestUnobservedUpdates(t *testing.T) {
	t.Parallel()
	for want, histories := range map[checker.Verdict][]string{
		checker.INCONCLUSIVE: {
			"set: get, add a",
			"set: get, add a, !get",
			"set: get, add a, ?get",
			"set: add a, &get",
			"set: add a, get a, remove a",
			"set: add a, get a, remove a, get, add a",
			"set: add a, y:add b, get a",
			"append: append a, get a, append b",
			"counter: increment 1, get 1, increment 1, !get",
			"queue: enqueue a, enqueue b, dequeue a",
			"queue: enqueue a, enqueue b, dequeue a, !drain",
			"queue: enqueue a, enqueue b, dequeue a, ?drain",
			"queue: enqueue a, enqueue a, dequeue a",
			"bag: drain, enqueue a, ?dequeue",
			"stack: push a, push b, pop b",
			"work-queue: drain, enqueue a, dequeue",
			"work-queue: drain, enqueue a, dequeue a",
			"stream: send 1=a, poll 1=a, send 2=b, poll",
			"stream: send a, poll 1=a, send b",
			"stream: send 1=a, y:send 1=b, poll 1=a",
		},
		checker.OK: {
			"set: add a, get a",
			"set: add a, &get a",
			"set: add a, !get, get a",
			"set: add a, get a, !get",
			"set: add a, get a, ?add b, !add c",
			"set: add a, remove a, get",
			"append: append a, append b, get a b",
			"counter: increment 1, increment 1, get 2",
			"queue: enqueue a, enqueue b, dequeue a, dequeue b",
			"queue: enqueue a, enqueue b, dequeue a, drain b",
			"queue: enqueue a, enqueue a, dequeue a, dequeue a",
			"bag: enqueue a, ?dequeue, dequeue",
			"stack: push a, push b, pop b, pop a",
			"work-queue: enqueue a, dequeue a, ack a, drain",
			"work-queue: drain, enqueue a, dequeue a, ack a",
			"stream: send 1=a, send 2=b, poll 2=b",
			"stream: send a, poll 1=a",
		},
		checker.FAIL: {
			"set: add a, get, add b, !get",
			"set: add a, y:add b, get",
			"counter: increment 1, get 0, increment 1",
			"queue: enqueue a, dequeue, enqueue b",
		},
	} {
		for _, text := range histories {
			model, script, _ := strings.Cut(text, ": ")
			r, err := ByName(model).Check(parseSequence(script), "", checker.Options{})
			require.NoError(t, err, text)
			require.Equal(t, want, r.Verdict, "%s: %q", text, r.Reasons)
			if want == checker.INCONCLUSIVE {
				require.Contains(t, r.String(), "was never observed", text)
				r, _ = ByName(model).Check(parseSequence(script), "", asPrefix)
				require.Equal(t, checker.OK, r.Verdict, "%s: %q", text, r.Reasons)
			}
		}
	}
}
