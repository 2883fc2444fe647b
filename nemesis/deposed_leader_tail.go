package nemesis

import (
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// divergentLog isolates a leader together with some clients. The leader keeps appending those
// clients' writes to its log until a new leader is elected. The old leader is then reconnected, and
// must truncate more entries than it receives as replacements. It loses power immediately
// afterward.
type divergentLog struct {
	// Region is an index into the list of regions, modulo its length.
	Region uint64
	// Clients is a bit mask of the clients that can reach only the old leader. The others reach no
	// store, so the new leader has little to write.
	Clients uint64
	// After is the time between the truncation and the power loss.
	After time.Duration
	// Campaigns selects a form in which the old leader is reconnected to all stores except the
	// new leader. The old leader then campaigns with the longest log, but with the oldest last
	// term. After that, the new leader is cut off, so the remaining replicas must hold an election.
	Campaigns bool
}

const (
	// The wait for a new leader lasts newLeaderTimeout or newLeaderElections of the target's
	// election times, whichever is longer. newLeaderPoll is the polling interval.
	newLeaderTimeout   = 4 * time.Second
	newLeaderElections = 4
	newLeaderPoll      = 5 * time.Millisecond
	// conflictTimeout is the time to wait for the old leader's log conflict, and conflictPoll is
	// the polling interval.
	conflictTimeout = time.Second
	conflictPoll    = 500 * time.Microsecond
	// campaignTimeout is the time to wait for the old leader to campaign.
	campaignTimeout = 2 * time.Second
)

// apply isolates, reconnects and restarts the leader.
func (f divergentLog) apply(p world.Proc, t target.Target) (Evidence, error) {
	r := selectRegionWithLeader(t, f.Region)
	old := r.Leader
	others := without(storesOf(t), []world.NodeID{old})
	if !canLoseStore(t) {
		skipf("cannot isolate %s, the leader of region %d, without losing a quorum", NameOf(t, old), r.ID)
	}
	if f.Campaigns {
		f.appendUnreplicated(p, t, r.ID)
	}
	cutAll(t, others, []world.NodeID{old})
	clients := clientsOf(t)
	if isPaced(t) {
		clients = nil // the harness finds the new leader through the clients' links
	}
	withLeader, cutOff := splitByMask(f.Clients, clients)
	noteNodes(t, "Clients", withLeader...)
	for _, c := range clients {
		cutAll(t, []world.NodeID{c}, others)
		if slices.Contains(cutOff, c) {
			cutAll(t, []world.NodeID{c}, []world.NodeID{old})
		}
	}
	next := world.NodeID(0)
	timeout := max(newLeaderTimeout, newLeaderElections*ElectionOf(t))
	for end := p.Now().Add(timeout); next == 0 && p.Now() < end; p.Sleep(newLeaderPoll) {
		if now, ok := regionByID(t, r.ID); ok && now.Leader != old {
			next = now.Leader
		}
	}
	if next == 0 {
		undoKind(t, world.LinksCut)
		return withoutEffect("no new leader was elected for %s after isolating %s",
			phrase.Region(r.ID), NameOf(t, old)), nil
	}
	if f.Campaigns {
		return f.campaign(p, t, r.ID, old, next)
	}
	awaitState(p, t, "log-conflict", r.ID, conflictTimeout, func() { undoKind(t, world.LinksCut) })
	p.Sleep(f.After)
	if !t.Up(old) {
		return withoutEffect("leadership of %s moved to %s; %s is already down",
			phrase.Region(r.ID), NameOf(t, next), NameOf(t, old)), nil
	}
	lost, err := powerCycle(t, old)
	return withoutEffect("leadership of %s moved to %s; %s restarted%s",
		phrase.Region(r.ID), NameOf(t, next), NameOf(t, old), lossEvidence(lost)), err
}

// unreplicatedEntries is the number of unreplicated entries added to the leader's log. Client
// writes would not suffice, because they wait for each other.
const unreplicatedEntries = 2

// appendUnreplicated appends entries to the leader's log while replication, but not heartbeats, is
// held.
func (f divergentLog) appendUnreplicated(p world.Proc, t target.Target, region uint64) {
	hold := holdMessages(t, target.MessageSelector{Kind: target.HeldLog, Region: region})
	for range unreplicatedEntries {
		_ = capability[target.Losses](t).Check(p, region) // always times out
	}
	hold.Release() // the links are cut before anything is delivered
}

// campaign lets the old leader campaign and then cuts off the new leader, so that the old leader
// and the remaining followers must hold an election.
func (f divergentLog) campaign(p world.Proc, t target.Target, region uint64, old, next world.NodeID) (Evidence, error) {
	p.Sleep(f.After)
	others := without(storesOf(t), []world.NodeID{old, next})
	awaitState(p, t, "longer-stale-log", region, campaignTimeout, func() {
		// clients still write only to the old leader
		uncutAll(t, []world.NodeID{old}, others)
	})
	undoKind(t, world.LinksCut)
	cutAll(t, []world.NodeID{next}, append(others, old))
	return withoutEffect("leadership of %s moved to %s, which is now isolated; %s is campaigning",
		phrase.Region(region), NameOf(t, next), NameOf(t, old)), nil
}

// awaitState runs the given function, and then waits until the region reaches the state or the
// timeout expires.
func awaitState(p world.Proc, t target.Target, state string, region uint64, within time.Duration, do func()) {
	states, ok := target.As[target.StateWatch](t)
	if !ok {
		do()
		return
	}
	seen := false
	cancel, err := states.Await(target.Condition{State: state}, region, func(world.Proc, target.Match) { seen = true })
	do()
	// After an error, the target does not report this state.
	if err == nil && !waitUntil(p, within, conflictPoll, func() bool { return seen }) {
		cancel()
	}
}
