package invariants

import (
	"cmp"
	"slices"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/world"
)

var checkStalledWrites = newCheck("region makes no progress on writes",
	"A region promptly accepts writes whenever a majority of its voters can reach each other.")

const (
	// stalledWritesMax is the number of election timeouts for which a region may fail to commit
	// requested writes. Electing a leader may take LeaderlessMax. The new leader may then attempt
	// leader transfers, typically two, each taking up to one timeout.
	stalledWritesMax = LeaderlessMax + 4
	// retryWindow is how long after a rejection a client is assumed to still want the write. It
	// exceeds the client's backoff.
	retryWindow = 500 * time.Millisecond
)

// A region may have a leader and still be unavailable, because the leader rejects writes or leaves
// them pending.

func init() { register(watchStalledWrites) }

// watchStalledWrites checks that a writable region completes some write while clients want one:
// that is, while its leader has pending writes or has recently rejected one as busy.
func watchStalledWrites(ob *Observer) {
	// wanted describes the unserved writes of a region.
	type wanted struct {
		// since is when the region began to have unserved writes.
		since world.Time
		// refused is the time of the last rejection, or 0.
		refused world.Time
		// reason is the error message of that rejection.
		reason string
	}
	all := map[uint64]wanted{}
	event.On(&ob.WriteReplied, func(e event.WriteReplied) {
		if e.RegionError == nil {
			delete(all, e.Region)
		} else if e.RegionError.GetServerIsBusy() != nil {
			// Other errors mean that the client chose the wrong store.
			w, known := all[e.Region]
			if !known {
				w.since = ob.clock()
			}
			w.refused = ob.clock()
			w.reason = e.RegionError.GetMessage()
			all[e.Region] = w
		}
	})
	event.On(&ob.polled, func(ps *pollState) {
		next := map[uint64]wanted{}
		for _, g := range ps.groups {
			leader, writable := ps.writability(g)
			w, known := all[g.region]
			retrying := w.refused != 0 && ps.at.Sub(w.refused) <= retryWindow
			wantsWrites := leader.PendingWrites != 0 || retrying
			if !writable || !wantsWrites {
				continue
			}
			if !known {
				w.since = ps.at
			}
			next[g.region] = w
			ob.countCheck(checkStalledWrites)
			if elapsed := ps.at.Sub(w.since); elapsed > ob.Limits.Late+stalledWritesMax*ob.Limits.Election {
				ob.fail(checkStalledWrites,
					eventAt(ob.timeAgo(elapsed), "%s had pending writes and a connected majority",
						phrase.Region(g.region)),
					ob.eventNow("no write has been committed since then: %s", stallReason(leader, w.reason)))
			}
		}
		all = next
	})
}

// stallReason describes a stalled region's leader and its last rejection, which may be empty.
func stallReason(leader event.Peer, refusal string) phrase.Text {
	now := phrase.Format("the region has no leader")
	if leader.Leader {
		now = phrase.Format("the leader is on %s", phrase.Store(leader.Store))
	}
	return phrase.Format("%s; %s", now, cmp.Or(refusal, "writes are still pending"))
}

// writability returns a region's leader, if any, and reports whether the region should be able to
// commit writes. A region is writable if a healthy majority of its voters follows the leader or
// could elect one. It is not writable while links lose messages or while it is frozen for a merge.
// Nor is it writable while the leader's disk is nearly full, or while a fault holds its entries,
// because such a leader completes no writes but does not step down.
func (ps *pollState) writability(g group) (leader event.Peer, writable bool) {
	if !ps.LinksHealthy() || slices.ContainsFunc(g.peers, func(p event.Peer) bool { return p.Merging }) {
		return leader, false
	}
	leader, available := ps.availableLeader(g)
	if leader.ApplyHeld {
		return leader, false
	}
	if available {
		machine := ps.Machine(leader.Store)
		return leader, !machine.DiskLow && (machine.Healthy || ps.hasConnectedMajority(leader, g))
	}
	mayLead := func(p event.Peer) bool { return ps.couldLeadAndCommit(p, g) }
	return event.Peer{}, slices.ContainsFunc(g.peers, mayLead)
}

// hasConnectedMajority reports whether a healthy voter can reach a healthy majority. An unhealthy leader may
// be the only link between its followers, which then cannot replace it. It may also have yet to apply a conf
// change that they have applied.
func (ps *pollState) hasConnectedMajority(leader event.Peer, g group) bool {
	members := leader.Region
	for _, p := range g.peers {
		if p.Region.GetRegionEpoch().GetConfVer() > members.GetRegionEpoch().GetConfVer() {
			members = p.Region
		}
	}
	voters := xslices.Filter(g.peers, func(p event.Peer) bool {
		m := region.FindPeerByID(members, p.Peer)
		return m != nil && region.IsVoter(m) && ps.Machine(p.Store).Healthy
	})
	return slices.ContainsFunc(voters, func(p event.Peer) bool {
		isReached := func(q event.Peer) bool { return ps.canRoundTrip(p.Store, q.Store, g.region, event.MessageLog) }
		return xslices.Count(voters, isReached) > region.CountVoters(members)/2
	})
}

// couldLeadAndCommit reports whether p would win an election with the votes of peers that could
// then acknowledge its entries.
func (ps *pollState) couldLeadAndCommit(p event.Peer, g group) bool {
	return ps.wouldWin(p, g.peers, func(q event.Peer, m *metapb.Peer) bool {
		if !ps.Machine(q.Store).Healthy || !ps.mayVote(q, m) {
			return false
		}
		// A peer that needs a snapshot can vote but cannot acknowledge entries yet.
		return q.Last >= p.Truncated && ps.canRoundTrip(p.Store, q.Store, g.region, event.MessageLog)
	})
}
