package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/anomaly"
)

// TestNewViolation checks that facts are formatted and become evidence, and that a long
// counterexample keeps the wrong operation.
func TestNewViolation(t *testing.T) {
	t.Parallel()
	wrong := opAt(9, 4, getOp("1"))
	write := opAt(1, 0, put("2"))
	v := NewViolation(&wrong, []*Op{&write}, ", although %s returned at %s", &write, write.Return)
	require.Equal(t, `c9's get x → "1" at [0.004 s, 0.005 s], although c1's put x = "2" returned at 0.001 s`, v.Message)
	require.Equal(t, []Op{write, wrong}, v.Ops)

	var later []*Op
	for i := range CounterexampleMax {
		write := opAt(1, 10+i, put("2"))
		write.ID = wrong.ID + 1 + i
		later = append(later, &write)
	}
	v = NewViolation(&wrong, later, "")
	require.Len(t, v.Ops, CounterexampleMax)
	v.Abridge(24)
	require.Len(t, v.Ops, 24)
	require.Equal(t, wrong, v.Ops[0])
	require.Equal(t, `c9's get x → "1" at [0.004 s, 0.005 s]`+
		"; the counterexample needs 1001 operations, of which the latest 24 are kept", v.Message)
}

// TestNewUnwrittenValue checks that the write of the value determines the anomaly.
func TestNewUnwrittenValue(t *testing.T) {
	t.Parallel()
	wrong := opAt(9, 4, getOp("1"))
	anomalyOf := func(write *Op) string { return NewUnwrittenValue(&wrong, "1", write).Anomaly }
	require.Equal(t, anomaly.FromNowhere, anomalyOf(nil))
	require.Equal(t, anomaly.FromFuture, anomalyOf(new(opAt(1, 6, put("1")))))
	require.Equal(t, anomaly.AbortedRead, anomalyOf(new(opAt(1, 0, Op{Kind: Put, Value: "1", Outcome: Failed}))))
}
