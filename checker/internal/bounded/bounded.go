// Package bounded runs porcupine within a timeout, even if the clock stands still. It does so in
// simulated time, where a search would otherwise take minutes and gigabytes.
package bounded

import (
	"sync/atomic" //tidy:sync a search that has timed out may still be running
	"time"

	"github.com/anishathalye/porcupine"
)

// stepTime is the part of the timeout that one step of the model uses up. A long search is slower than
// that, so in real time the clock usually ends it first.
const stepTime = 200 * time.Nanosecond

// Check is like porcupine.CheckOperationsTimeout. The model must have Step, and the timeout must be positive.
func Check(model porcupine.Model, ops []porcupine.Operation, timeout time.Duration) porcupine.CheckResult {
	return Search(model, timeout, func(model porcupine.Model) porcupine.CheckResult {
		return porcupine.CheckOperationsTimeout(model, ops, timeout)
	})
}

// Search calls search with a model that counts its steps. The result is porcupine.Unknown if they have
// used up the timeout.
func Search(
	model porcupine.Model, timeout time.Duration, search func(porcupine.Model) porcupine.CheckResult,
) porcupine.CheckResult {
	var left atomic.Int64
	left.Store(int64(timeout / stepTime))
	step := model.Step
	model.Step = func(state, input, output any) (bool, any) {
		if left.Add(-1) < 0 {
			return true, state // accepting every step ends the search quickly
		}
		return step(state, input, output)
	}
	result := search(model)
	if left.Load() < 0 {
		return porcupine.Unknown
	}
	return result
}
