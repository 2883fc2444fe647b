package revision

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// requireTrueCounterexamples checks the operations of each violation again, by themselves. They must
// also fail if puts of unknown outcome supply the values that only the rest of ops has written.
func requireTrueCounterexamples(t *testing.T, ops []Op, scope Scope, r checker.Result) {
	t.Helper()
	for _, v := range r.Violations {
		shown := xslices.Filter(ops, func(o Op) bool {
			return slices.ContainsFunc(v.Ops, func(s checker.Op) bool { return s.ID == o.ID })
		})
		for _, part := range [][]Op{shown, withWriters(shown, ops)} {
			if Check(part, scope, checker.Options{}).Verdict != checker.FAIL {
				require.Fail(t, "a counterexample passes", "%s\n%s\nof\n%s", v.Message, format(part), format(ops))
			}
		}
	}
}

// format lists operations, one on each line.
func format(ops []Op) (text string) {
	c := clock{scope: Store}
	for _, o := range ops {
		text += o.String() + " " + c.formatRevision(&o) + "\n"
	}
	return text
}
