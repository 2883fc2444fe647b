package watermark

import (
	"slices"

	"ordeal/internal/xslices"
)

// holdElections is the number of election timeouts for which a node on a copy stays out of Raft after
// its last peer has responded.
const holdElections = 5

// Rejoin keeps a restarted node out of Raft until its disk is confirmed. On an older copy, the node
// could elect a leader that lacks a write which it had acknowledged. The zero value does not wait.
//
// Only the node's peers, with which it shares a Raft group, can know of its last writes, and perhaps
// only one of them does. The wait therefore ends once all peers have responded.
//
// Any other witness, such as PD for a store, may have lost contact before those writes. But to wait
// for all peers would keep a majority from restarting after a power loss, which leaves the same data
// on the running nodes as an older copy does. The file system decides between the two:
//
//   - If the node runs on the files that it has written, any witness ends the wait. A snapshot of a
//     whole volume looks the same, and is detected later, once a node that knows of the loss returns.
//   - If it runs on a copy of its files, only its peers count. Their watermarks lag by up to two saves,
//     so the node then also leaves them the time to elect leaders without its vote.
type Rejoin struct {
	isWaiting bool
	// isCopy is set if only the peers count.
	isCopy bool
	// awaited lists the peers that have yet to respond.
	awaited []uint64
	// holdTicks is the time for which a copy has yet to wait after their last response.
	holdTicks int
}

// NewRejoin starts the wait of a node. Without peers, it waits for a witness even on a copy.
func NewRejoin(peers []uint64, isCopy bool, electionTicks int) Rejoin {
	return Rejoin{
		isWaiting: true,
		isCopy:    isCopy && len(peers) > 0,
		awaited:   peers,
		holdTicks: holdElections * electionTicks,
	}
}

// IsWaiting reports whether the node must stay out of Raft.
func (r *Rejoin) IsWaiting() bool { return r.isWaiting }

// Awaited returns the peers that have yet to respond. The caller must not modify the result.
func (r *Rejoin) Awaited() []uint64 { return r.awaited }

// OnPeer records a response that a node has sent since the restart, and that has passed
// [Table.Check]. It reports whether the wait has just ended, as do the methods below.
func (r *Rejoin) OnPeer(id uint64) (ended bool) {
	if !slices.Contains(r.awaited, id) {
		return false
	}
	r.awaited = xslices.Without(r.awaited, id)
	return len(r.awaited) == 0 && r.OnWitness()
}

// OnWitness records that a witness other than a single peer knows of no loss.
func (r *Rejoin) OnWitness() (ended bool) { return !r.isCopy && r.End() }

// Tick advances the time for which a copy waits.
func (r *Rejoin) Tick() (ended bool) {
	if !r.isCopy || len(r.awaited) > 0 {
		return false
	}
	r.holdTicks--
	return r.holdTicks <= 0 && r.End()
}

// End ends the wait unconditionally.
func (r *Rejoin) End() (ended bool) {
	ended = r.isWaiting
	*r = Rejoin{}
	return ended
}
