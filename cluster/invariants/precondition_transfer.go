package invariants

import (
	"fmt"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
)

var checkTransfer = newCheck("leader transfer without its precondition",
	"Only an established leader that is in contact with a quorum transfers leadership, and only to a voter.")

// transferPauseElections is the least number of election timeouts from the start of a failed
// transfer to the next one to the same peer. Each attempt blocks writes for one timeout.
const transferPauseElections = 5

// transfer is an attempt to transfer leadership.
type transfer struct {
	// to is the ID of the transferee.
	to uint64
	// term is the leader's term.
	term uint64
	// tick is the time of the attempt.
	tick uint64
}

// repeatsFailedTransfer reports whether a transfer from r to a peer has recently timed out.
func (pc *preconditions) repeatsFailedTransfer(r *replica, to uint64) bool {
	// A removed leader has no writes to block, and a transfer to the leader only cancels another.
	if r.self() == nil || r.self().GetId() == to {
		return false
	}
	age := r.store.ticks - r.transfer.tick
	timedOut := r.transfer.term == pc.term(r) && age > r.store.ElectionTicks
	return r.transfer.to == to && timedOut && age < transferPauseElections*r.store.ElectionTicks
}

// objectToTransfer returns the reason that r must not transfer its leadership to a peer, or "".
func (pc *preconditions) objectToTransfer(r *replica, to uint64) string {
	if m := region.FindPeerByID(r.region, to); m == nil || !region.IsVoter(m) {
		return fmt.Sprintf("peer %d is not a voter", to)
	}
	responsive := func(m *metapb.Peer) bool { return r.silence(m) <= r.store.ElectionTicks }
	if !region.IsJoint(r.region) && !hasQuorum(r.region, responsive) {
		return "it has lost contact with a quorum"
	}
	if pc.repeatsFailedTransfer(r, to) {
		return fmt.Sprintf("a transfer to peer %d has just timed out", to)
	}
	return pc.objectToNewLeader(r)
}
