package bounded

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
)

// sum accepts any increment, and a read of the sum, whose input is negative.
var sum = porcupine.Model{
	Init: func() any { return 0 },
	Step: func(state, input, _ any) (bool, any) {
		if n := input.(int); n < 0 {
			return state == -n, state
		}
		return true, state.(int) + 1
	},
}

// increments returns n concurrent increments, followed by a read.
func increments(n, read int) (ops []porcupine.Operation) {
	for range n {
		ops = append(ops, porcupine.Operation{Input: 1, Call: 0, Return: 1})
	}
	return append(ops, porcupine.Operation{Input: -read, Call: 2, Return: 3})
}

func TestSearchEndsWhileTheClockStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 10 * time.Millisecond
		require.Equal(t, porcupine.Ok, Check(sum, increments(60, 60), timeout))
		require.Equal(t, porcupine.Illegal, Check(sum, increments(5, 4), timeout))
		require.Equal(t, porcupine.Unknown, Check(sum, increments(60, 59), timeout))
	})
}
