package checker

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// parseRefusals returns a history of one object, with an operation for each word. A word is a kind, or
// "cas" followed by the expected and the new value, or "put" or "cad" followed by a value. A prefix gives the
// outcome: ! for Failed, ? for Unknown, and ~ for a mismatch. The suffix + makes an operation overlap the next.
func parseRefusals(text string) *History {
	h := new(History)
	for i, word := range strings.Fields(text) {
		o := Op{Outcome: Ok, Swapped: word[0] != '~', Invoke: world.Time(10 * i), Return: world.Time(10*i + 5)}
		if strings.HasSuffix(word, "+") {
			o.Return += 10
		}
		if word[0] == '!' {
			o.Outcome = Failed
		} else if word[0] == '?' {
			o.Outcome = Unknown
			o.Return = Never
		}
		word = strings.Trim(word, "!?~+")
		o.Kind = OpKind(strings.TrimRight(word, "0123456789"))
		if values := word[len(o.Kind):]; values != "" {
			o.Expect = new(values[:1])
			o.Value = values[len(values)-1:]
		}
		h.Ops = append(h.Ops, o)
	}
	return h
}

func TestWhichRefusalsAreExplained(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		"!acquire ?acquire":                 0,
		"acquire !acquire ?acquire":         2,
		"acquire release !acquire":          0,
		"acquire !release !acquire":         1,
		"acquire release+ !acquire":         1,
		"!acquire+ acquire":                 1,
		"!acquire acquire":                  0,
		"?acquire acquire":                  0,
		"!acquire+ get":                     0,
		"!acquire+ ?release":                0,
		"!acquire+ acquire release acquire": 1,
		"!dequeue !pop ?pop":                2,
		"enqueue !dequeue":                  0,
		"push !pop":                         0,
		"?enqueue !dequeue":                 1,
		"enqueue dequeue !dequeue":          1,
		"push ?pop !pop":                    1,
		"enqueue enqueue dequeue !dequeue":  0,
		"enqueue drain !dequeue":            1,
		"!cas12 !cad1":                      2,
		"put1 !cas12 !cad1":                 0,
		"put1 !cas23 !cad2 !cas":            3,
		"put1 cas12 !cas13":                 1,
		"put1 ~cas32 !cas13":                0,
		"put1 delete !cas12":                1,
		"put1 cad1 !cas12":                  1,
		"put1 ~cad2 !cas12":                 0,
		"put1 get !cas12":                   0,
		"put1 ?cas23":                       0,
	} {
		n := 0
		for _, explained := range explainedRefusals(parseRefusals(text)) {
			if explained {
				n++
			}
		}
		require.Equal(t, want, n, text)
	}
}
