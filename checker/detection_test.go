package checker

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/internal/register"
	"ordeal/checker/internal/register/registertest"
)

// Minimum detection rates of the injected errors, in percent.
const (
	staleFoundMin  = 90
	absentFoundMin = 75
)

// TestDetectionRate checks the detection rate in histories with unique values, conditional deletes and 5%
// unknown writes. The checker must find most reads that are made stale or falsely absent, and must
// accept the unmodified histories.
func TestDetectionRate(t *testing.T) {
	t.Parallel()
	const rounds = 400
	r := rand.New(rand.NewPCG(5, 95))
	shape := registertest.Shape{
		Ops:     1000,
		Clients: 5,
		Span:    1000,
		Unknown: 0.05,
		Busy:    true,
		Mix:     []int{10, 5, 0, 4, 1},
	}
	j := keyChecker{engine: Auto}
	stale := 0
	absences := 0
	for range rounds {
		h := registertest.Random(r, shape)
		require.Equal(t, keyLinearizable, j.checkKey(h.Steps, h.Values), "unmodified history")
		i, v := pickStaleRead(r, h)
		stale += countDetected(t, &j, h, i, v)
		i, v = pickFalseAbsent(r, h)
		absences += countDetected(t, &j, h, i, v)
	}
	t.Logf("found %d stale reads and %d false absents of %d each", stale, absences, rounds)
	require.GreaterOrEqual(t, 100*stale, staleFoundMin*rounds, "stale reads found of %d: %d", rounds, stale)
	require.GreaterOrEqual(t, 100*absences, absentFoundMin*rounds, "false absents found of %d: %d", rounds, absences)
}

// countDetected temporarily sets the value of read i to v. It returns 1 if the checker rejects the history,
// and 0 otherwise.
func countDetected(t *testing.T, j *keyChecker, h registertest.Steps, i int, v register.Value) int {
	was := h.Steps[i].Value
	h.Steps[i].Value = v
	answer := j.checkKey(h.Steps, h.Values)
	h.Steps[i].Value = was
	require.Contains(t, []keyResult{keyLinearizable, keyNotLinearizable}, answer)
	if answer == keyNotLinearizable {
		return 1
	}
	return 0
}

// pickStaleRead returns a read and a different value, which an earlier, completed operation
// observed or wrote.
func pickStaleRead(r *rand.Rand, h registertest.Steps) (int, register.Value) {
	for {
		i := 100 + r.IntN(len(h.Steps)-100)
		s := &h.Steps[i]
		old := &h.Steps[i-20-r.IntN(40)]
		if s.Kind == register.Read && s.Expect == anything && s.Value != absent && old.Certain && old.Ret < s.Call &&
			old.Value != absent && old.Value != s.Value {
			return i, old.Value
		}
	}
}

// pickFalseAbsent returns a read that found a value, and absent as its replacement.
func pickFalseAbsent(r *rand.Rand, h registertest.Steps) (int, register.Value) {
	for {
		i := 100 + r.IntN(len(h.Steps)-100)
		if s := &h.Steps[i]; s.Kind == register.Read && s.Expect == anything && s.Value != absent {
			return i, absent
		}
	}
}
