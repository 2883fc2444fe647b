package simtest

import (
	"ordeal/cluster"
	"ordeal/cluster/apiclient"
)

var checkPDCalls = phaseCheck("PD's response contradicts its API",
	"Every PD leader retains accepted changes, rejected calls change nothing, lookups return the requested regions, "+
		"and safe points never regress or pass a barrier.")

// callPD sends generated requests to PD until the clients are stopped, if the knob is set.
func (r *run) callPD() {
	if !r.knobs.PDCalls {
		return
	}
	env := r.apiEnv(checkPDCalls)
	env.Violated = r.hasViolation
	r.pdCaller = apiclient.NewPDCaller(env)
	r.GoTracked(cluster.ProbeNode, "pd calls", r.pdCaller.Run)
}

// undoPDCalls reverts the changes of callPD, because later checks assume the initial policy.
func (r *run) undoPDCalls() {
	if r.pdCaller != nil {
		r.verifyPDServes(r.pdCaller.Undo)
	}
}
