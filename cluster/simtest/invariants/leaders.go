package invariants

import (
	"slices"

	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

var checkLeaderCompleteness = newCheck("leader is missing a committed entry",
	"A new leader has all committed entries: a voter never votes for a log that is less up to date than its own.")

func init() { register(watchLeaderCompleteness) }

// watchLeaderCompleteness checks Raft's Leader Completeness property: the log of a new leader is at
// least as up to date as the last committed entry. It skips a leader that was already superseded,
// because a later leader may have committed more.
func watchLeaderCompleteness(ob *Observer) {
	event.On(&ob.committed, func(e entryCommitted) {
		if r := ob.region(e.region); e.index > r.lastCommitted.index {
			r.lastCommitted = logPosition{index: e.index, term: e.term}
		}
	})
	event.On(&ob.LastEntryAtElection, func(e event.LastEntryAtElection) {
		r := ob.region(e.Region)
		last := r.lastCommitted
		superseded := r.leaders.lastKey() > e.Term
		if last.index == 0 || superseded {
			return
		}
		ob.countCheck(checkLeaderCompleteness)
		upToDate := e.LastTerm > last.term || (e.LastTerm == last.term && e.LastIndex >= last.index)
		if upToDate {
			return
		}
		ob.fail(checkLeaderCompleteness,
			untimedEvent("entry %d of %s, from term %d, was committed",
				last.index, phrase.Region(e.Region), last.term),
			ob.eventNow("%s was elected in term %d with a log that ends at index %d, term %d",
				phrase.Store(e.Store), e.Term, e.LastIndex, e.LastTerm))
	})
}

// A leader may have been deposed without knowing it. A response is safe only if a majority has
// acknowledged the leader since the request arrived, which proves that no other leader was elected
// in the meantime. Every response is checked, whether or not its value is stale.

var checkConfirmed = newCheck("response from an unconfirmed leader",
	"A leader responds only after a majority has confirmed its leadership since the request arrived.")

// leaderContactsMax is the number of leader contacts that are kept per region.
const leaderContactsMax = 64

// leaderContact records when a store last accepted a message from the leader of a term. The record
// stays valid even if the store later loses its disk.
type leaderContact struct {
	// store is the follower's store.
	store world.NodeID
	// term is the leader's term.
	term uint64
	// at is the time of the latest accepted message.
	at world.Time
}

func init() { register(watchLeaderContact) }

// watchLeaderContact checks, for each response, that a majority has accepted a message of the
// leader's term since the request arrived.
func watchLeaderContact(ob *Observer) {
	event.On(&ob.LeaderMessage, func(e event.LeaderMessage) {
		r := ob.region(e.Region)
		i := slices.IndexFunc(r.contacts, func(c leaderContact) bool { return c.store == e.Store && c.term == e.Term })
		if i >= 0 {
			r.contacts[i].at = ob.clock()
			return
		}
		contact := leaderContact{store: e.Store, term: e.Term, at: ob.clock()}
		r.contacts = appendBounded(r.contacts, contact, leaderContactsMax)
	})
	event.On(&ob.LeaderReplied, func(e event.LeaderReplied) {
		ob.countCheck(checkConfirmed)
		r := ob.region(e.Region)
		confirmed := xslices.Count(r.contacts, func(c leaderContact) bool {
			return c.term == e.Term && c.store != e.Store && c.at >= e.ReceivedAt
		})
		if e.Term != 0 {
			confirmed++ // the leader counts itself
		}
		if need := r.majority(); confirmed < need {
			ob.fail(checkConfirmed,
				eventAt(e.ReceivedAt, "%s received a request as leader of %s in term %d",
					phrase.Store(e.Store), phrase.Region(e.Region), e.Term),
				ob.eventNow("the store responded when only %d voters had confirmed its leadership "+
					"since the request arrived; %d are required", confirmed, need))
		}
	})
}

var checkLeaderless = newCheck("region without a leader",
	"A region elects a leader promptly whenever a majority of its voters is available.")

// LeaderlessMax is the number of election timeouts that a region may remain without a leader. A
// peer waits up to two timeouts before it campaigns, and may need several campaigns. The count
// starts after Limits.Late.
const LeaderlessMax = 10

func init() { register(watchLeaderless) }

// watchLeaderless checks that a region does not stay without a leader while one of its peers would
// win an election.
func watchLeaderless(ob *Observer) {
	// A restart resets a peer's election timer, so each candidate has its own time.
	since := durationTracker[peerKey]{}
	event.On(&ob.polled, func(ps *pollState) {
		for _, g := range ps.groups {
			if _, hasLeader := g.leader(); hasLeader || !ps.health().IsSteady() {
				continue
			}
			for _, p := range g.peers {
				if !ps.wouldWin(p, g.peers, ps.hasNoPromise) {
					continue
				}
				ob.countCheck(checkLeaderless)
				elapsed := since.observe(ps, peerKey{store: p.Store, region: g.region})
				if elapsed > ob.Limits.Late+LeaderlessMax*ob.Limits.Election {
					ob.fail(checkLeaderless,
						ob.onsetEvent(elapsed, "%s lost its leader, although a majority could elect another",
							phrase.Region(g.region)),
						ob.eventNow("the region still has no leader after %v; %s could be elected",
							elapsed, phrase.Store(p.Store)))
					break
				}
			}
		}
	})
}

var checkLeader = newCheck("two leaders in one term",
	"A region has at most one election per term: each voter votes once per term and persists its vote.")

// termsMax is the number of recent terms whose leaders are remembered per region.
const termsMax = 256

func init() { register(watchLeaders) }

// watchLeaders checks Raft's Election Safety property. It compares each election with the first one
// that it saw in the same term, among the region's last termsMax terms.
//
// A peer must not win a term twice either, since it could write different entries with the same
// index and term. That includes a sole voter, whose own vote counts only once it is durable.
func watchLeaders(ob *Observer) {
	event.On(&ob.Elected, func(e event.Elected) {
		ob.countCheck(checkLeader)
		leaders := &ob.region(e.Region).leaders
		_, hadLeader := leaders.find(e.Term)
		first, since := leaders.put(e.Term, e.Store, termsMax, ob.clock())
		if hadLeader {
			ob.fail(checkLeader,
				eventAt(since, "%s was elected leader of %s in term %d",
					phrase.Store(first), phrase.Region(e.Region), e.Term),
				ob.eventNow("%s won a second election of %s in term %d",
					phrase.Store(e.Store), phrase.Region(e.Region), e.Term))
		}
	})
}
