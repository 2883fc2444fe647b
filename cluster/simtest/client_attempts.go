package simtest

import "ordeal/system/kvclient"

var checkAttempts = phaseCheck("client retries without backoff",
	"An operation makes no more attempts than its backoff allows.")

// checkAttemptCount checks that a client operation made no more attempts than its backoff allows.
// Only the first violation is reported.
func (cs *clients) checkAttemptCount(op kvclient.OpStats) {
	cs.countChecks(checkAttempts, 1)
	limit := cs.knobs.Client.TriesMax(op.Parts, op.Took)
	if op.Attempts <= limit || cs.tooManyAttempts {
		return
	}
	cs.tooManyAttempts = true
	cs.violate(checkAttempts, "a client operation made %d attempts in %v for %d regions; its backoff allows %d",
		op.Attempts, op.Took, op.Parts, limit)
}
