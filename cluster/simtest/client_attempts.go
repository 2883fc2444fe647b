package simtest

import "ordeal/system/kvclient"

var checkAttempts = phaseCheck("a client retries without backoff",
	"An operation makes no more attempts than its backoff allows.")

// countTries checks that an operation of a client has not taken more attempts than the client's waits between them leave
// room for. One report is enough.
func (r *run) countTries(t kvclient.OpStats) {
	r.countChecks(checkAttempts, 1)
	if limit := r.knobs.Client.TriesMax(t.Parts, t.Took); t.Attempts > limit && !r.tooManyAttempts {
		r.tooManyAttempts = true
		r.violate(checkAttempts, "an operation of a client took %d attempts in %v, for %d regions; its waits allow %d", t.Attempts, t.Took,
			t.Parts, limit)
	}
}
