package simtest

import (
	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/knobs"
	"ordeal/cluster/simtest/steps"
	"ordeal/internal/nodelog"
	"ordeal/nemesis"
)

// run is one simulated run. The harness drives it through type system, whose Extend method lists the
// steps and checks of the components.
//
// A run has three layers. Package state holds what every part needs: the configuration, the cluster, the
// violations, and the primitives of steps and checks. Package checks observes the cluster, and package
// steps disturbs it.
type run struct {
	*steps.Set

	// log keeps the lines that the nodes log. It is nil until the system has started.
	log *nodelog.Writer
	// citations is that field of the run's harness.Inspection, or nil.
	citations []report.Citation
	// stacks is nil unless the run has citations, and has started.
	stacks *stackRecorder
	// tune, if not nil, modifies the generated knobs. Benchmarks and tests use it.
	tune func(*knobs.Knobs)
	// probeResult is the result of the probe, or errProbePostponed.
	probeResult error
	// episodes describes how the schedule was generated. It is empty for a given plan.
	episodes []nemesis.Episode
	// logOrder is the result of checking the log positions of responses.
	logOrder checker.Result
	// logOrderCount is the number of responses that logOrder covers.
	logOrderCount checker.CheckCount
}

// assembleRun returns a run with all of its components. The harness supplies the simulator and the
// handle later; see state.Run.
func assembleRun(cfg Config) *run {
	sc := state.Script{Run: state.NewRun(cfg)}
	return &run{Set: steps.NewSet(checks.NewSuite(sc))}
}
