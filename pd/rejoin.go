package pd

import (
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/raft/watermark"
)

// A restarted member stays out of Raft until its disk is known to be the latest; see
// [watermark.Rejoin]. Its peers are the other voters. Its other witnesses are a leader and the stores.

// witnessTicks is the time for which a member waits for a witness, since PD must also start while no
// store runs. A running store calls another member after each unanswered heartbeat.
const witnessTicks = 2 * electionTicks

// loadRejoin starts the wait of a member that has loaded its disk. A sole voter cannot wait.
func (r *replica) loadRejoin() {
	// An empty disk has no version, and older cluster versions have no watermarks.
	if peers := r.otherVoters(); r.version >= version.V5 && len(peers) > 0 {
		r.rejoin = watermark.NewRejoin(peers, r.cfg.RunsOnCopy, electionTicks)
	} else {
		r.watermarks.OnStarted(r.nonce)
	}
}

// tickRejoin advances the wait, and repeats the query for the peers' responses.
func (r *replica) tickRejoin() {
	r.resumeIf(r.rejoin.Tick() || (r.ticks >= witnessTicks && r.rejoin.OnWitness()))
	if len(r.rejoin.Awaited()) > 0 {
		r.sendQuery()
	}
}

// observeStore stops this member if a store's request shows that its disk is an older copy.
func (r *replica) observeStore(req *ordealpb.PDRequest) {
	if len(req.GetWatermarks()) == 0 || headerOf(wire.Inner(req)).GetClusterId() != r.clusterID {
		return
	}
	if knowsSelf := r.mergeWatermarks(req.GetWatermarks()); knowsSelf && r.runsRaft() {
		r.resumeIf(r.rejoin.OnWitness())
	}
}

// resumeIf lets the member take part in Raft if its wait has just ended. It campaigns like any member
// that starts; see Member.boot.
func (r *replica) resumeIf(ended bool) {
	if ended {
		r.watermarks.OnStarted(r.nonce)
		r.group.Campaign()
	}
}

// onDiverged stops a member whose committed entries differ from those of its leader.
func (r *replica) onDiverged(leader uint64, evidence error) {
	r.fenced = true
	event.Publish(&r.cfg.Events.Diverged, event.Diverged{
		Store:       r.id(),
		Region:      GroupID,
		Peer:        r.self,
		LeaderStore: leader,
		Reason:      evidence.Error(),
	})
}
