package workloads_test

import (
	"context"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/workloads"
)

// conditionalKV adds CompareAndDelete to minimalKV.
type conditionalKV struct{ minimalKV }

func (s *conditionalKV) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	if value, found := s.data[key]; !found || value != old {
		return workloads.Swap{}, nil
	}
	return workloads.Swap{Swapped: true}, s.Delete(ctx, key)
}

// logOfRegisters returns the writes of a single client of the register workload, in order.
func logOfRegisters(t *testing.T) []checker.Op {
	const stepsMax = 1500
	w, err := workloads.ByName("register")
	require.NoError(t, err)
	ctx, steps := newCtx(&conditionalKV{minimalKV{data: map[string]string{}}}), 0
	ctx.Rand = rand.New(rand.NewPCG(1, 1))
	ctx.Stop = func() bool { steps++; return steps > stepsMax }
	w.Client(ctx)
	return xslices.Filter(checker.Merge(ctx.Rec).Ops, func(op checker.Op) bool { return op.Kind.Writes() })
}

// dataAfter returns the data of a replica that has applied the parts of a log.
func dataAfter(parts ...[]checker.Op) map[string]string {
	data := map[string]string{}
	for _, part := range parts {
		for i := range part {
			op := &part[i]
			value, found := data[op.Key]
			isExpected := found == (op.Expect != nil) && (!found || value == *op.Expect)
			switch {
			case op.Kind == checker.Put, op.Kind == checker.CAS && isExpected:
				data[op.Key] = op.Value
			case op.Kind == checker.Delete, op.Kind == checker.CAD && isExpected:
				delete(data, op.Key)
			}
		}
	}
	return data
}

// TestDamageOutlastsLaterWrites lets a replica make one mistake in the first half of a log, so that
// many writes of each key follow. The replica must often have wrong data at the end.
func TestDamageOutlastsLaterWrites(t *testing.T) {
	t.Parallel()
	const repeatedWrites, lastingPctMin = 4, 3
	log := logOfRegisters(t)
	want, positions := dataAfter(log), len(log)/2
	for mistake, resumeAt := range map[string]int{"skips a write": 1, "repeats some writes": -repeatedWrites} {
		lasting := 0
		for i := range positions {
			if !maps.Equal(want, dataAfter(log[:i], log[max(0, i+resumeAt):])) {
				lasting++
			}
		}
		t.Logf("a replica that %s stays wrong in %d of %d cases", mistake, lasting, positions)
		require.GreaterOrEqual(t, 100*lasting, lastingPctMin*positions, mistake)
	}
}
