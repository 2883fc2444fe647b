package simtest

import (
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
)

// Config describes one run of the store; see [state.Config].
type Config = state.Config

// CheckerUsage is the help text of the -checker flag.
const CheckerUsage = state.CheckerUsage

// Decode parses and checks the options of a run; see [state.Decode].
func Decode(h harness.Config) (Config, error) { return state.Decode(h) }

// Passes are the shrinking passes for the store's own options.
var Passes = state.Passes
