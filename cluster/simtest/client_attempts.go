package simtest

import "ordeal/system/kvclient"

var checkAttempts = phaseCheck("client retries without backoff",
	"An operation makes no more attempts than its backoff allows.")

// checkAttemptCount checks that a client operation made no more attempts than its backoff allows. Only the
// first violation is reported.
func (r *run) checkAttemptCount(t kvclient.OpStats) {
	r.countChecks(checkAttempts, 1)
	if limit := r.knobs.Client.TriesMax(t.Parts, t.Took); t.Attempts > limit && !r.tooManyAttempts {
		r.tooManyAttempts = true
		r.violate(checkAttempts, "a client operation made %d attempts in %v for %d regions; its backoff allows %d", t.Attempts, t.Took,
			t.Parts, limit)
	}
}
