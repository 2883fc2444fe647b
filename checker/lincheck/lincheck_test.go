package lincheck

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// request writes value to key, or reads key if value is 0.
type request struct{ key, value int }

// registers has a slice as its state, so that a comparison without Equal panics.
var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		parts := make([][]porcupine.Operation, 3)
		for _, op := range history {
			key := op.Input.(request).key
			parts[key] = append(parts[key], op)
		}
		return parts
	},
	Init: func() any { return []int{0} },
	Step: func(state, input, output any) (bool, any) {
		if value := input.(request).value; value != 0 {
			return true, []int{value}
		}
		return state.([]int)[0] == output, state
	},
	Equal:             func(a, b any) bool { return slices.Equal(a.([]int), b.([]int)) },
	DescribeOperation: func(input, output any) string { return fmt.Sprintf("request%v -> %v", input, output) },
}

// generate returns a linearizable history of two keys, with timestamps since 1970.
func generate(r *rand.Rand, n int) (history []porcupine.Operation) {
	var values [2]int
	for i := range n {
		in := request{key: r.IntN(2)}
		at := int64(1.7e18) + int64(i)*1e6
		if r.IntN(2) == 0 {
			in.value = i + 1
			values[in.key] = i + 1
		}
		history = append(history, porcupine.Operation{
			ClientId: i % 7,
			Input:    in,
			Output:   values[in.key],
			Call:     at - r.Int64N(4)*1e6,
			Return:   at + r.Int64N(4)*1e6,
		})
	}
	return history
}

func TestAgreesWithPorcupine(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	failed := 0
	for range 500 {
		history := generate(r, 30)
		history[r.IntN(30)].Output = r.IntN(30)
		history[r.IntN(30)].Return = math.MaxInt64
		got := Check(registers, history, checker.Options{})
		if porcupine.CheckOperations(registers, history) {
			require.Equal(t, checker.OK, got.Verdict, got)
			continue
		}
		failed++
		require.Equal(t, checker.FAIL, got.Verdict, got)
		require.Subset(t, history, got.Counterexample)
		require.False(t, porcupine.CheckOperations(registers, got.Counterexample), got)
		require.LessOrEqual(t, len(got.Counterexample), 10, got)
	}
	require.Greater(t, failed, 100)
}

func TestLongHistoryAndReport(t *testing.T) {
	t.Parallel()
	history := generate(rand.New(rand.NewPCG(3, 4)), 5000)
	isRead := func(op porcupine.Operation) bool { return op.Input == request{} }
	stale := &history[4000+slices.IndexFunc(history[4000:], isRead)]
	stale.Output = history[2000+slices.IndexFunc(history[2000:], isRead)].Output
	r := Check(registers, history, checker.Options{})
	require.Contains(t, r.Counterexample, *stale)
	require.True(t, slices.ContainsFunc(r.Counterexample, func(op porcupine.Operation) bool {
		return op.Input == request{key: 0, value: stale.Output.(int)}
	}), "the write of the stale value is missing: %s", r)
	require.LessOrEqual(t, len(r.Counterexample), 8, r)

	path := filepath.Join(t.TempDir(), "report.html")
	require.NoError(t, r.WriteReport(path))
	page, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Contains(t, string(page), "Not linearizable")
	require.Contains(t, string(page), "request{0 0}")
}

// TestCounterexampleKeepsItsCause checks that shrinking keeps all increments of a counter. The read
// also fails if an increment is missing, but only all increments together show that it is wrong.
func TestCounterexampleKeepsItsCause(t *testing.T) {
	t.Parallel()
	counter := porcupine.Model{Init: func() any { return 0 }, Step: func(state, input, output any) (bool, any) {
		return output == nil || output == state, state.(int) + input.(int)
	}}
	history := []porcupine.Operation{
		{Input: 1, Call: 1, Return: 2}, {Input: 0, Output: 1, Call: 3, Return: 4},
		{Input: 1, Call: 5, Return: 6}, {Input: 0, Output: 3, Call: 7, Return: 8},
	}
	r := Check(counter, history, checker.Options{})
	require.Equal(t, []porcupine.Operation{history[0], history[2], history[3]}, r.Counterexample)
}

// TestHardPartitionDoesNotDelayViolation checks that a violation is reported even if an earlier
// partition would take longer than the test to check.
func TestHardPartitionDoesNotDelayViolation(t *testing.T) {
	t.Parallel()
	wrong := porcupine.Operation{Input: request{key: 1}, Output: -1, Call: 5, Return: 6}
	history := []porcupine.Operation{wrong, {Input: request{}, Output: -1, Call: 5, Return: 6}}
	for i := range 40 {
		history = append(history, porcupine.Operation{Input: request{key: 0, value: i + 1}, Return: 9})
	}
	r := Check(registers, history, checker.Options{KeyTimeout: time.Hour})
	require.Equal(t, []porcupine.Operation{wrong}, r.Counterexample)
	require.Contains(t, r.String(), "search skipped")
}

func TestNondeterministicModel(t *testing.T) {
	t.Parallel()
	// A write may be lost, but two reads in a row must agree. Equal is nil.
	lossy := porcupine.NondeterministicModel{
		Init: func() []any { return []any{0} },
		Step: func(state, input, output any) []any {
			if input != nil {
				return []any{state, input}
			}
			return slices.DeleteFunc([]any{state}, func(s any) bool { return s != output })
		},
	}
	history := []porcupine.Operation{
		{Input: 1, Call: 1, Return: 2}, {Output: 0, Call: 3, Return: 4},
		{Output: 1, Call: 5, Return: 6},
	}
	require.Equal(t, checker.OK, Check(lossy.ToModel(), history[:2], checker.Options{}).Verdict)
	require.Equal(t, history, Check(lossy.ToModel(), history, checker.Options{}).Counterexample)
}

func TestUndecidedVerdicts(t *testing.T) {
	t.Parallel()
	require.Equal(t, checker.INCONCLUSIVE, Check(registers, nil, checker.Options{}).Verdict)
	history := []porcupine.Operation{{Input: request{}, Output: -1, Call: 5, Return: 4}}
	require.Equal(t, checker.INCONCLUSIVE, Check(registers, history, checker.Options{}).Verdict)

	history[0].Return = 6
	for i := range 40 {
		history = append(history, porcupine.Operation{Input: request{key: 0, value: i + 1}, Return: 9})
	}
	r := Check(registers, history, checker.Options{KeyTimeout: 10 * time.Millisecond})
	require.Equal(t, checker.INCONCLUSIVE, r.Verdict)
	require.Contains(t, r.String(), "timed out")
}
