package checker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestLegalResponses checks the alternatives to the stale response of client 9, after the puts of 1 and 2.
func TestLegalResponses(t *testing.T) {
	t.Parallel()
	slowPut := opAt(3, 4, put("3"))
	slowPut.Return = ms(100)
	stale := opAt(9, 10, getOp("1"))
	scan := opAt(9, 10, Op{Kind: Scan, Pairs: []KV{{Key: "x", Value: "1"}}})
	scan.Key = ""
	for name, c := range map[string]struct {
		ops  []Op
		want []string
	}{
		"one value":        {ops: []Op{stale}, want: []string{`"2"`}},
		"concurrent write": {ops: []Op{slowPut, stale}, want: []string{`"2"`, `"3"`}},
		"observed write":   {ops: []Op{slowPut, opAt(4, 6, getOp("3")), stale}, want: []string{`"3"`}},
		"later write":      {ops: []Op{stale, opAt(3, 20, put("3"))}, want: []string{`"2"`}},
		"delete":           {ops: []Op{opAt(3, 4, deleteOp), stale}, want: []string{"absent"}},
		"cas":              {ops: []Op{opAt(9, 10, casOp("1", "3"))}, want: []string{`not swapped, saw "2"`}},
		"scan":             {ops: []Op{scan}, want: []string{`x = "2"`}},
	} {
		h := &History{Ops: append([]Op{opAt(1, 0, put("1")), opAt(2, 2, put("2"))}, c.ops...)}
		for i := range h.Ops {
			h.Ops[i].ID = i + 1
		}
		require.Equal(t, c.want, Check(h, Options{}).Violations[0].Legal, name)
	}
}
