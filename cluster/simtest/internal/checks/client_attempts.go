package checks

import (
	"ordeal/cluster/simtest/internal/state"
	"ordeal/system/kvclient"
)

var checkAttempts = state.NewCheck("client retries without backoff",
	"An operation makes no more attempts than its backoff allows.")

// CheckAttemptCount checks that a client operation made no more attempts than its backoff allows.
// Only the first violation is reported.
func (cs *Clients) CheckAttemptCount(op kvclient.OpStats) {
	cs.CountChecks(checkAttempts, 1)
	limit := cs.Knobs.Client.TriesMax(op.Parts, op.Took)
	if op.Attempts <= limit || cs.tooManyAttempts {
		return
	}
	cs.tooManyAttempts = true
	cs.Violate(checkAttempts, "a client operation made %d attempts in %v for %d regions; its backoff allows %d",
		op.Attempts, op.Took, op.Parts, limit)
}
