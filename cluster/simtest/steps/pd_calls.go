package steps

import (
	"errors"
	"math/rand/v2"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/cluster/internal/pdcheck"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/world"
)

var checkPDCalls = state.NewCheck("PD's response contradicts its API",
	"Every PD leader accepts valid calls, rejects invalid ones and retains accepted changes. "+
		"Rejected calls change nothing, lookups return the requested regions, "+
		"and safe points never regress or pass a barrier.")

// pdChecks checks PD. During the faults it sends PD generated
// requests. After healing it runs the steps in pd_rotation.go.
type pdChecks struct {
	state.Script
	// caller sends the generated requests. It is nil unless the plan has the step pd-calls.
	caller *apiclient.PDCaller
	// isCalling is set while the caller may have a request in progress.
	isCalling bool
}

// pdCallPauseMax is calls.Caller.PauseMax for the requests to PD.
const pdCallPauseMax = 30 * time.Millisecond

// callPD sends generated requests to PD until the faults have ended.
func (pc *pdChecks) callPD(step *harness.StepRun) {
	pc.Handle.Go(cluster.ProbeNode, "pd calls", func(p world.Proc) {
		pc.caller = apiclient.NewPDCaller(p, apiEnv(pc.Run, checkPDCalls), step.Seed)
		pc.isCalling = true
		runCaller(pc.Run, p, step, pdCallPauseMax, pc.caller.Next)
		pc.isCalling = false
	})
}

// checkRegistry sends the requests that callPD must avoid to a separate PD.
func (pc *pdChecks) checkRegistry(step *harness.StepRun) {
	pc.CountChecks(checkPDCalls, 1)
	pc.Must(apiclient.CheckRegistry(newRunner(pc.Run, step), checkPDCalls.Property), "run a separate PD")
}

// UndoPDCalls reverts the changes of callPD, because later checks assume the initial policy.
func (pc *pdChecks) UndoPDCalls() {
	if pc.caller == nil {
		return
	}
	defer func() { pc.caller = nil }()
	pc.Handle.WaitWhile(func() bool { return pc.isCalling }, state.DrainTimeout)
	pc.verifyPDServes(func(p world.Proc) error {
		err := pc.caller.Undo(p)
		if v, ok := errors.AsType[*checker.Violation](err); ok {
			pc.Handle.Violate(v)
			return nil
		}
		return err
	})
}

// exerciseWithMockStores checks the decisions of a separate PD, to which mock stores report states
// that real ones rarely reach. It does not affect the run's cluster.
func (pc *pdChecks) exerciseWithMockStores(rng *rand.Rand) {
	pc.Note("runs a separate PD against mock stores")
	err := pdcheck.Exercise(rng, func(v *checker.Violation) {
		if !pc.HasViolation() {
			pc.Handle.Violate(v.Prefix("in a separate cluster of mock stores, "))
		}
	})
	pc.Must(err, "run PD against mock stores")
}

// exerciseWithMockMembers checks the membership changes of a separate PD. The nemesis requests only
// changes that the run's cluster survives.
func (pc *pdChecks) exerciseWithMockMembers(rng *rand.Rand) {
	pc.Note("changes the members of a separate PD")
	err := pdcheck.ExerciseGroup(rng, func(v *checker.Violation) {
		if !pc.HasViolation() {
			pc.Handle.Violate(v.Prefix("in a separate group of mock members, "))
		}
	})
	pc.Must(err, "run PD against mock members")
}
