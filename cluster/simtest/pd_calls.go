package simtest

import (
	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/cluster/internal/pdcheck"
)

var checkPDCalls = phaseCheck("PD's response contradicts its API",
	"Every PD leader accepts valid calls, rejects invalid ones and retains accepted changes. "+
		"Rejected calls change nothing, lookups return the requested regions, "+
		"and safe points never regress or pass a barrier.")

// pdChecks checks PD. During the faults it observes PD (pd_observer.go) and sends it generated
// requests. After healing it runs the phases in pd_rotation.go.
type pdChecks struct {
	script
	// caller sends the generated requests. It is nil unless the knob PDCalls is set.
	caller *apiclient.PDCaller
}

// callPD sends generated requests to PD until the clients are stopped, if the knob is set.
func (pc *pdChecks) callPD() {
	if !pc.knobs.PDCalls {
		return
	}
	env := pc.apiEnv(checkPDCalls)
	env.Violated = pc.hasViolation
	pc.caller = apiclient.NewPDCaller(env)
	pc.GoTracked(cluster.ProbeNode, "pd calls", pc.caller.Run)
}

// checkRegistry sends the requests that callPD must avoid to a separate PD.
func (pc *pdChecks) checkRegistry() {
	pc.countChecks(checkPDCalls, 1)
	if err := apiclient.CheckRegistry(pc.cfg.rand(registryStream)); err != nil {
		pc.violate(checkPDCalls, "in a separate PD without real stores: %v", err)
	}
}

// undoPDCalls reverts the changes of callPD, because later checks assume the initial policy.
func (pc *pdChecks) undoPDCalls() {
	if pc.caller != nil {
		pc.verifyPDServes(pc.caller.Undo)
	}
}

// exerciseWithMockStores checks the decisions of a separate PD, to which mock stores report states
// that real ones rarely reach. It does not affect the run's cluster.
func (pc *pdChecks) exerciseWithMockStores() {
	err := pdcheck.Exercise(pc.cfg.rand(mockStream), func(v *checker.Violation) {
		if !pc.hasViolation() {
			pc.AddViolation(v.Prefix("in a separate cluster of mock stores, "))
		}
	})
	pc.must(err, "run PD against mock stores")
}

// exerciseWithMockMembers checks the membership changes of a separate PD. The nemesis requests only
// changes that the run's cluster survives.
func (pc *pdChecks) exerciseWithMockMembers() {
	err := pdcheck.ExerciseGroup(pc.cfg.rand(mockGroupStream), func(v *checker.Violation) {
		if !pc.hasViolation() {
			pc.AddViolation(v.Prefix("in a separate group of mock members, "))
		}
	})
	pc.must(err, "run PD against mock members")
}
