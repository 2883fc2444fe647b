package steps

import (
	"errors"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/world"
)

var checkPDCalls = state.NewCheck("PD's response contradicts its API",
	"Every PD leader accepts valid calls, rejects invalid ones and retains accepted changes. "+
		"Rejected calls change nothing, lookups return the requested regions, "+
		"and safe points never regress or pass a barrier.")

// PDChecks performs the steps that test PD within a cluster. During the faults, it sends PD
// generated requests. After them, it tests PD's Raft group; see pd_group.go.
type PDChecks struct {
	state.Script
	// caller sends the generated requests. It is nil unless the plan has the step pd-calls.
	caller *apiclient.PDCaller
	// isCalling is set while the caller may have a request in progress.
	isCalling bool
}

// pdCallPauseMax bounds the pause between two requests to PD.
const pdCallPauseMax = 30 * time.Millisecond

// callPD sends generated requests to PD until the faults have ended.
func (pc *PDChecks) callPD(step *harness.StepRun) {
	pc.Handle.Go(cluster.ProbeNode, "pd calls", func(p world.Proc) {
		pc.caller = apiclient.NewPDCaller(p, apiEnv(pc.Run, checkPDCalls), step.Seed)
		pc.isCalling = true
		runCaller(pc.Run, p, step, pdCallPauseMax, pc.caller.Next)
		pc.isCalling = false
	})
}

// UndoPDCalls reverts the changes of callPD, because later checks assume the initial policy.
func (pc *PDChecks) UndoPDCalls() {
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
