package harness

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

func TestFindGaps(t *testing.T) {
	t.Parallel()
	op := func(outcome checker.Outcome, invoke, end world.Time) *checker.Op {
		return &checker.Op{Outcome: outcome, Invoke: invoke, Return: end}
	}
	const ok, failed, unknown = checker.Ok, checker.Failed, checker.Unknown
	for name, c := range map[string]struct {
		ops  []*checker.Op
		want [][2]world.Time
	}{
		"idle clients":     {ops: []*checker.Op{op(ok, 1, 2), op(ok, 90, 91)}},
		"rare failures":    {ops: []*checker.Op{op(failed, 1, 2), op(failed, 50, 51), op(ok, 90, 91)}},
		"a slow success":   {ops: []*checker.Op{op(ok, 1, 2), op(ok, 10, 40)}, want: [][2]world.Time{{10, 40}}},
		"others succeed":   {ops: []*checker.Op{op(unknown, 0, 20), op(ok, 6, 7), op(ok, 13, 14)}},
		"an open request":  {ops: []*checker.Op{op(ok, 1, 2), op(unknown, 70, checker.Never)}, want: [][2]world.Time{{70, 100}}},
		"repeated failure": {ops: []*checker.Op{op(failed, 3, 8), op(failed, 12, 16), op(ok, 20, 21)}, want: [][2]world.Time{{3, 21}}},
	} {
		gaps := findGaps(c.ops, 0, 100, 10*time.Nanosecond, 5*time.Nanosecond)
		got := xslices.Map(gaps, func(g gap) [2]world.Time { return [2]world.Time{g.from, g.to} })
		require.ElementsMatch(t, c.want, got, name)
	}
}
