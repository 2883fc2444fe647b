package steps

import (
	"errors"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/apiclient"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/pd/schedule"
	"ordeal/system/kvclient"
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
	// canSettle is set once PD has no endless scheduler.
	canSettle bool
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

// UndoPDCalls reverts the changes of callPD, because later checks assume the initial policy. It also
// removes the endless schedulers that -set has enabled, because those checks wait for PD to be idle.
func (pc *PDChecks) UndoPDCalls() {
	pc.removeEndlessSchedulers()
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

// removeEndlessSchedulers removes the endless ones among PD's first schedulers, once.
func (pc *PDChecks) removeEndlessSchedulers() {
	for _, s := range schedule.Schedulers() {
		if pc.canSettle || !s.Endless || !slices.Contains(pc.Knobs.PD.Schedulers, s.Name) {
			continue
		}
		pc.withPolicy(func(cl *kvclient.Client, policy *ordealpb.PlacementPolicy) (err error) {
			if slices.Contains(policy.GetSchedulers(), s.Name) {
				_, err = cl.Policy(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Remove{Remove: s.Name}})
			}
			return err
		})
	}
	pc.canSettle = true
}
