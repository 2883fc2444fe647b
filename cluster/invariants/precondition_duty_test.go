package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
)

// watchesDuties watches the duties of store 1, none of which is due soon unless change makes it so.
func watchesDuties(change func(*storeModel)) action {
	return func(f fixture) {
		s := f.stores[1]
		s.MeasuresSizes = false
		s.StoreHeartbeatTicks, s.RegionHeartbeatTicks, s.HibernateReportTicks, s.PDCallTicks = 1000, 1000, 1000, 1000
		change(s)
		f.View = diskView{}
		watchesHibernation(f)
		f.watchDuties()
	}
}

// runs lets store 1 tick until the first violation. It performs the given actions in every second
// tick.
func runs(ticks int, actions ...action) action {
	return func(f fixture) {
		for i := 0; i < ticks && f.Count() == 0; i++ {
			waits(1)(f)
			verdict := f.stores[1].health.disk
			verdict.Store = 1
			event.Publish(&f.DiskJudged, verdict)
			if f.stores[1].ticks%2 == 0 {
				for _, do := range actions {
					do(f)
				}
			}
			endsItsTurn(f)
		}
	}
}

func TestDutiesOfLeaders(t *testing.T) {
	t.Parallel()
	watches := watchesDuties(func(*storeModel) {})
	expectObjection(t, nil, "", watches, runs(100))
	expectObjection(t, checkDuty, "for 13 ticks to report",
		watchesDuties(func(s *storeModel) { s.RegionHeartbeatTicks = 10 }), runs(15), runs(3))
	expectObjection(t, checkDuty, "to scan the region",
		watchesDuties(func(s *storeModel) { s.MeasuresSizes = true }), runs(9))
	expectObjection(t, checkDuty, "free space for 12",
		watchesDuties(func(s *storeModel) { s.StoreHeartbeatTicks = 10 }), runs(11), runs(1))
	expectObjection(t, checkDuty, "speed of its disk", watches, waits(3), endsItsTurn)

	reportsPending := reports(func(hb *heartbeat) { hb.PendingPeers = []*metapb.Peer{peerOn(2, 12)} })
	catchesUp := func(f fixture) {
		for _, id := range []uint64{12, 13} {
			getOrCreate(f.replica(1, leftID).contacts, id).acknowledged = logPosition{index: 6, term: 6}
		}
	}
	expectObjection(t, checkDuty, "have caught up", watches, reportsPending, runs(20), catchesUp, runs(9))
	ticksAndReports := func(f fixture) {
		waits(1)(f)
		reportsNothing(f)
	}
	expectObjection(t, checkDuty, "in every tick", watches,
		ticksAndReports, ticksAndReports, ticksAndReports, ticksAndReports, ticksAndReports)
}

func TestDutiesOfConsistencyChecks(t *testing.T) {
	t.Parallel()
	watches := watchesDuties(func(s *storeModel) { s.ConsistencyCheckTicks = 10 })
	begins := func(f fixture) { event.Publish(&f.CheckScheduled, event.PeerAction{Store: 1, Region: leftID}) }
	expectObjection(t, checkDuty, "to check the region's consistency", watches, runs(15), runs(3))
	expectObjection(t, checkDuty, "none is due", watches, waits(1), begins, waits(10), begins, waits(9), begins)
	expectObjection(t, checkDuty, "none is due", watches, advances, begins)

	hashes := func(peer uint64) action { return receivesExtra(peer, &ordealpb.HashReport{Index: 7}) }
	expectObjection(t, checkDuty, "a majority has sent its hashes",
		watchesDuties(func(*storeModel) {}), advances, hashes(12), runs(20), hashes(13), runs(6))
}

func TestDutiesOfHibernatingPeers(t *testing.T) {
	t.Parallel()
	watches := watchesDuties(func(*storeModel) {})
	followerSleeps := func(f fixture) {
		isInvited(f)
		hibernatesAsFollower(f)
	}
	leaderSleeps := func(f fixture) {
		consents(12)(f)
		consents(13)(f)
		hibernatesAsLeader(f)
	}
	idles := func(ticks int) action { return runs(ticks, sendsProbes, echoes(2, 7)) }
	expectObjection(t, checkDuty, "stopped probing store 2", watches, followerSleeps, idles(20), runs(6))
	expectObjection(t, checkDuty, "its leader is silent", watches, followerSleeps, idles(20), runs(16, sendsProbes))
	expectObjection(t, checkDuty, "its majority are silent", watches, leaderSleeps, idles(20), runs(16, sendsProbes))
	expectObjection(t, checkDuty, "store 2 has restarted",
		watches, followerSleeps, idles(20), runs(8, sendsProbes, echoes(2, 8)))
	expectObjection(t, checkDuty, "has returned",
		watches, runs(10, sendsProbes), consents(12), hibernatesAsLeader, idles(20), echoes(3, 7), idles(6))
	expectObjection(t, checkDuty, "a wake-up", watches, followerSleeps, receivesExtra(12, &ordealpb.Wake{}), idles(6))
	stalls := func(f fixture) {
		for range 10 {
			event.Publish(&f.DiskJudged, event.DiskJudged{Store: 1})
		}
	}
	expectObjection(t, checkDuty, "has been stalled", watches, followerSleeps, idles(2), stalls, idles(6))

	renewsSoon := watchesDuties(func(s *storeModel) { s.HibernateReportTicks = 20 })
	expectObjection(t, checkDuty, "to renew", renewsSoon, followerSleeps, idles(20), idles(6))
	expectObjection(t, checkDuty, "to report to PD", renewsSoon, leaderSleeps, idles(20), idles(6))
	expectObjection(t, checkDuty, "PD may lack its version",
		watchesDuties(func(s *storeModel) { s.PDCallTicks = 10 }), leaderSleeps, idles(20), idles(10))
	hearsOfFastDisk := hearsHealth(12, &ordealpb.RaftMessage{SyncMillis: 1, ReachesPd: true})
	expectObjection(t, checkDuty, "a much faster disk",
		watches, leaderSleeps, syncsSlowly, findsDiskSlow, runs(50, sendsProbes, echoes(2, 7), hearsOfFastDisk))
}
