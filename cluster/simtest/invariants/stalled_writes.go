package invariants

import (
	"cmp"
	"slices"
	"time"

	"ordeal/checker/health"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/phrase"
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
			leader, _ := g.leader()
			w, known := all[g.region]
			retrying := w.refused != 0 && ps.at.Sub(w.refused) <= retryWindow
			wantsWrites := leader.PendingWrites != 0 || retrying
			if !wantsWrites || !ps.isWritable(g) {
				continue
			}
			if !known {
				w.since = ps.at
			}
			next[g.region] = w
			ob.countCheck(checkStalledWrites)
			if elapsed := ps.at.Sub(w.since); elapsed > ob.Limits.Late+stalledWritesMax*ob.Limits.Election {
				ob.fail(checkStalledWrites,
					ob.onsetEvent(elapsed, "%s had pending writes and a connected majority",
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

// isWritable reports whether a region should be able to commit writes: it is not frozen for a merge, and a
// majority of fit voters follows a fit leader, or could elect one.
func (ps *pollState) isWritable(g group) bool {
	isFrozen := slices.ContainsFunc(g.peers, func(p event.Peer) bool { return p.Merging })
	if isFrozen || !ps.health().IsSteady(world.DiskImpaired) {
		return false
	}
	leader, isAvailable := ps.availableLeader(g)
	if leader.Leader && ps.health().StateOf(leader.Store).Condition != health.Absent {
		return isAvailable
	}
	return slices.ContainsFunc(g.peers, func(p event.Peer) bool {
		return ps.wouldWin(p, g.peers, func(q event.Peer, m *metapb.Peer) bool {
			// A promise to an absent leader must lapse. A peer that needs a snapshot can vote, but cannot
			// acknowledge entries yet.
			return (leader.Leader || ps.hasNoPromise(q, m)) && q.Last >= p.Truncated
		})
	})
}
