package simtest

import (
	"math/rand/v2"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/internal/apiclient"
	"ordeal/cluster/internal/pdcheck"
	"ordeal/harness"
	"ordeal/world"
)

var checkPDCalls = phaseCheck("PD's response contradicts its API",
	"Every PD leader accepts valid calls, rejects invalid ones and retains accepted changes. "+
		"Rejected calls change nothing, lookups return the requested regions, "+
		"and safe points never regress or pass a barrier.")

// pdChecks checks PD. During the faults it observes PD (pd_observer.go) and sends it generated
// requests. After healing it runs the steps in pd_rotation.go.
type pdChecks struct {
	script
	// caller sends the generated requests. It is nil unless the plan has the step pd-calls.
	caller *apiclient.PDCaller
}

// callPD sends generated requests to PD until the clients are stopped.
func (pc *pdChecks) callPD(step *harness.StepRun) {
	env := pc.apiEnv(checkPDCalls)
	env.Violated = pc.hasViolation
	pc.caller = apiclient.NewPDCaller(env)
	pc.handle.Go(cluster.ProbeNode, "pd calls", func(p world.Proc) {
		pc.caller.Run(seededProc{Proc: p, rng: step.Rand(0)})
	})
}

// checkRegistry sends the requests that callPD must avoid to a separate PD.
func (pc *pdChecks) checkRegistry(rng *rand.Rand) {
	pc.note("sends generated calls to a separate PD")
	pc.countChecks(checkPDCalls, 1)
	if err := apiclient.CheckRegistry(rng); err != nil {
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
func (pc *pdChecks) exerciseWithMockStores(rng *rand.Rand) {
	pc.note("runs a separate PD against mock stores")
	err := pdcheck.Exercise(rng, func(v *checker.Violation) {
		if !pc.hasViolation() {
			pc.handle.Violate(v.Prefix("in a separate cluster of mock stores, "))
		}
	})
	pc.must(err, "run PD against mock stores")
}

// exerciseWithMockMembers checks the membership changes of a separate PD. The nemesis requests only
// changes that the run's cluster survives.
func (pc *pdChecks) exerciseWithMockMembers(rng *rand.Rand) {
	pc.note("changes the members of a separate PD")
	err := pdcheck.ExerciseGroup(rng, func(v *checker.Violation) {
		if !pc.hasViolation() {
			pc.handle.Violate(v.Prefix("in a separate group of mock members, "))
		}
	})
	pc.must(err, "run PD against mock members")
}
