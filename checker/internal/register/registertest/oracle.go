package registertest

import (
	"time"

	"github.com/anishathalye/porcupine"

	"ordeal/checker/internal/register"
)

// Porcupine checks the unmodified steps with porcupine and an independent model. The second result
// is false if the check exceeded limit; 0 means no limit.
func Porcupine(steps []register.KeyStep, limit time.Duration) (linearizable, checked bool) {
	ops := make([]porcupine.Operation, len(steps))
	for i := range steps {
		ops[i] = porcupine.Operation{Input: &steps[i], Call: int64(steps[i].Call), Return: int64(steps[i].Ret)}
	}
	result := porcupine.CheckOperationsTimeout(oracleModel, ops, limit)
	return result == porcupine.Ok, result != porcupine.Unknown
}

// oracleModel is a register model written independently of KeyStep.Apply, so that a bug in either
// is detected.
var oracleModel = porcupine.Model{
	Init: func() any { return register.Value(0) },
	Step: func(state, input, _ any) (bool, any) {
		s := input.(*register.KeyStep)
		current := state.(register.Value)
		matches := s.Expect == current
		switch {
		case s.Kind == register.Read:
			return (current == s.Value || s.Value == register.Anything) && !matches, current
		case s.Kind == register.Write, matches:
			return true, s.Value
		default:
			// A swap that does not match can only be one that never took effect.
			return !s.Certain, current
		}
	},
}
