package simtest

import "ordeal/system/kvclient"

var checkAttempts = phaseCheck("a client retries without backoff",
	"An operation makes no more attempts than its backoff allows.")

// countTries checks that a client operation made no more attempts than its backoff allows. Only the
// first violation is reported.
func (r *run) countTries(t kvclient.OpStats) {
	r.countChecks(checkAttempts, 1)
	if limit := r.knobs.Client.TriesMax(t.Parts, t.Took); t.Attempts > limit && !r.tooManyAttempts {
		r.tooManyAttempts = true
		r.violate(checkAttempts, "an operation of a client took %d attempts in %v, for %d regions; its waits allow %d", t.Attempts, t.Took,
			t.Parts, limit)
	}
}
