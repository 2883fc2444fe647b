package invariants

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/raft"
	"ordeal/world"
)

type heartbeat = pdpb.RegionHeartbeatRequest

// reports publishes a heartbeat of the left region without down or pending peers, after changing it.
func reports(change func(*heartbeat)) action {
	return func(f fixture) {
		hb := &heartbeat{Region: region.Clone(f.replica(1, leftID).region), Leader: peerOn(1, 11), Term: 6}
		change(hb)
		e := event.RegionHeartbeatBuilt{Store: 1, Heartbeat: hb}
		for _, m := range hb.GetPendingPeers() {
			e.Progress = append(e.Progress, &ordealpb.PeerProgress{PeerId: m.GetId()})
		}
		event.Publish(&f.RegionHeartbeatBuilt, e)
	}
}

var reportsNothing = reports(func(*heartbeat) {})

// acknowledges makes the leader of the left region accept peer 12's acknowledgment of entry 6.
func acknowledges(f fixture) {
	envelope := &ordealpb.RaftMessage{RegionId: leftID, FromPeer: peerOn(2, 12), ToPeer: peerOn(1, 11)}
	receives(&ordealpb.StorePacket{Raft: []*ordealpb.RaftMessage{envelope}})(f)
	ack := wire.MustDecode[raft.Message](encodeRaft("MsgAppResp", 6 /* term */, 6 /* index */, 0 /* commit */))
	ack.From, ack.To = new(uint64(12)), new(uint64(11))
	event.Publish(&f.MessageAccepted, event.PeerMessage{Store: 1, Peer: 11, Envelope: envelope, Raft: ack})
}

func TestReportedIdentity(t *testing.T) {
	t.Parallel()
	expectObjection(t, nil, "", reportsNothing)
	expectObjection(t, checkReport, "region_epoch.conf_ver is 0, want 1",
		reports(func(hb *heartbeat) { hb.Region.RegionEpoch.ConfVer = 0 }))
	expectObjection(t, checkReport, "leader is peer 12, want 11", reports(func(hb *heartbeat) { hb.Leader.Id = 12 }))
	expectObjection(t, checkReport, "term is 7, want 6", reports(func(hb *heartbeat) { hb.Term = 7 }))
	expectObjection(t, checkReport, "cluster_id is 0, want 9",
		receives(&ordealpb.StorePacket{ClusterId: 9}), reportsNothing)
}

func TestReportedDownPeers(t *testing.T) {
	t.Parallel()
	bothDown := func(seconds uint64) action {
		return reports(func(hb *heartbeat) {
			for _, m := range hb.Region.Peers[1:] {
				hb.DownPeers = append(hb.DownPeers, &pdpb.PeerStats{Peer: m, DownSeconds: seconds})
			}
		})
	}
	expectObjection(t, checkReport, "down_peers lacks peer 12", waits(20), reportsNothing, waits(1), reportsNothing)
	expectObjection(t, checkReport, "down_peers includes peer 12", waits(25), bothDown(25), acknowledges, bothDown(25))
	expectObjection(t, checkReport, "down_seconds of peer 12 is 3", waits(25), bothDown(3))
	expectObjection(t, checkReport, "down_peers lacks peer 12, which has been silent for 21",
		hibernatesAsLeader, waits(20), reportsNothing, waits(1), reportsNothing)
}

func TestReportedPendingPeers(t *testing.T) {
	t.Parallel()
	pending := reports(func(hb *heartbeat) { hb.PendingPeers = []*metapb.Peer{peerOn(2, 12)} })
	expectObjection(t, checkReport, "pending_peers includes peer 12", pending, acknowledges, pending)
	expectObjection(t, checkReport, "pending_peers lacks peer 12",
		advances, applies(leftID, compactTo(7)), reportsNothing, waits(11), reportsNothing)
}

func TestReportedTraffic(t *testing.T) {
	t.Parallel()
	interval := func(from, to, keysWritten, bytesWritten, keysRead uint64) action {
		return reports(func(hb *heartbeat) {
			hb.Interval = &pdpb.TimeInterval{StartTimestamp: from, EndTimestamp: to}
			hb.KeysWritten, hb.BytesWritten, hb.KeysRead = keysWritten, bytesWritten, keysRead
		})
	}
	begins := func(f fixture) {
		waits(2)(f)
		interval(0, 2, 0, 0, 0)(f)
		waits(3)(f)
	}
	writes := func(f fixture) {
		event.Publish(&f.Wrote, event.Wrote{Store: 1, Region: leftID, Key: []byte("k"), Value: []byte("value")})
	}
	reads := func(f fixture) {
		get := wire.Wrap(&ordealpb.Response{}, &kvrpcpb.RawGetResponse{})
		event.Publish(&f.ReadServed, event.ReadServed{Store: 1, Region: leftID, Response: get})
	}
	expectObjection(t, nil, "", begins, writes, reads, interval(2, 5, 1, 6, 1))
	expectObjection(t, checkReport, "interval is 2 s to 4 s", begins, interval(2, 4, 0, 0, 0))
	expectObjection(t, checkReport, "keys_written is 2, want 1", begins, writes, interval(2, 5, 2, 6, 0))
	expectObjection(t, checkReport, "bytes_written is 5, want 6", begins, writes, interval(2, 5, 1, 5, 0))
	expectObjection(t, checkReport, "bytes_written is 5, want 0", begins, interval(2, 5, 0, 5, 0))
	expectObjection(t, checkReport, "keys_read is 1", begins, interval(2, 5, 0, 0, 1))
	expectObjection(t, checkReport, "keys_read is 0, want 1", begins, reads, interval(2, 5, 0, 0, 0))
	expectObjection(t, checkReport, "still ends at 2 s", begins, interval(0, 2, 0, 0, 0))
	expectObjection(t, checkReport, "no interval after 3 s",
		waits(1), wakes, waits(2), reportsNothing, waits(1), reportsNothing)
	expectObjection(t, checkReport, "traffic in its last heartbeat is 1", hibernatesAsLeader, interval(0, 1, 1, 0, 0))
}

func TestReportedSize(t *testing.T) {
	t.Parallel()
	holdsTwoPairs := func(f fixture) {
		f.stores[1].Txn = false
		f.pairs.Set("0", pair{size: 5})
		f.pairs.Set("1", pair{size: 5})
		f.recordKeyRange(1, f.replica(1, leftID).region)
	}
	hibernatesWith := func(bytes, keys uint64) action {
		return func(f fixture) {
			reports(func(hb *heartbeat) { hb.ApproximateSize, hb.ApproximateKeys = bytes, keys })(f)
			f.verify(checkReport, f.replica(1, leftID), "hibernated", f.objectToFinalSize(f.replica(1, leftID)))
		}
	}
	expectObjection(t, checkReport, "approximate_size is 9", holdsTwoPairs, hibernatesWith(10, 2), hibernatesWith(9, 2))
	expectObjection(t, checkReport, "want at most 16544", holdsTwoPairs, hibernatesWith(16544, 2), hibernatesWith(16545, 2))
	expectObjection(t, checkReport, "approximate_keys is 1", holdsTwoPairs, hibernatesWith(10, 0), hibernatesWith(10, 1))
}

func TestReportedStore(t *testing.T) {
	t.Parallel()
	reportsStore := func(change func(*pdpb.StoreStats)) action {
		return func(f fixture) {
			stats := &pdpb.StoreStats{StoreId: 1, RegionCount: 3, Capacity: 100, UsedSize: 40, Available: 60}
			change(stats)
			event.Publish(&f.StoreHeartbeatBuilt, event.StoreHeartbeatBuilt{Store: 1, Stats: stats})
		}
	}
	expectObjection(t, nil, "", reportsStore(func(*pdpb.StoreStats) {}))
	expectObjection(t, checkReport, "store_id is 2", reportsStore(func(s *pdpb.StoreStats) { s.StoreId++ }))
	expectObjection(t, checkReport, "region_count is 4", reportsStore(func(s *pdpb.StoreStats) { s.RegionCount++ }))
	expectObjection(t, checkReport, "capacity is 101", reportsStore(func(s *pdpb.StoreStats) { s.Capacity++ }))
	expectObjection(t, checkReport, "available is 61", reportsStore(func(s *pdpb.StoreStats) { s.Available++ }))

	truthful := reportsStore(func(*pdpb.StoreStats) {})
	expectObjection(t, nil, "", hasDisk(40, 1000), truthful)
	expectObjection(t, checkReport, "used_size is 40, want 39", hasDisk(39, 1000), truthful)
	expectObjection(t, checkReport, "available is 60, want 50", hasDisk(40, 50), truthful)
	expectObjection(t, checkReport, "is_busy is true", reportsStore(func(s *pdpb.StoreStats) { s.IsBusy = true }))
	expectObjection(t, checkReport, "is_busy is false", truthful, truthful, truthful, truthful, truthful)
	isAcknowledged := receives(&ordealpb.StorePacket{Pd: wire.Wrap(&ordealpb.PDResponse{}, &pdpb.StoreHeartbeatResponse{})})
	expectObjection(t, nil, "", truthful, truthful, truthful, truthful, isAcknowledged, truthful)
	expectObjection(t, checkReport, "slow_score is 0, want 100", syncsSlowly, findsDiskSlow, truthful)
}

// diskView is a healthy cluster whose disks all have the same usage.
type diskView struct {
	fakeView
	used, free uint64
}

func (v diskView) DiskUsage(world.NodeID) (used, free uint64) { return v.used, v.free }

func (diskView) Machine(world.NodeID) event.Machine {
	return event.Machine{Healthy: true, ResponsiveFor: time.Hour}
}

func hasDisk(used, free uint64) action {
	return func(f fixture) { f.View = diskView{used: used, free: free} }
}

func measuresSpace(free uint64) action {
	return func(f fixture) {
		event.Publish(&f.DiskMeasured, event.DiskMeasured{Store: 1, FreeBytes: free, ReserveBytes: 100})
	}
}

func syncsSlowly(f fixture) {
	event.Publish(&f.SyncCompleted, event.SyncCompleted{Store: 1, Took: time.Second})
}

func findsDiskSlow(f fixture) {
	event.Publish(&f.DiskJudged, event.DiskJudged{Store: 1, SyncMillis: 100, Health: ordealpb.DiskHealth_DISK_SLOW})
}

func TestReportedHealth(t *testing.T) {
	t.Parallel()
	sends := func(m *ordealpb.RaftMessage) action {
		return func(f fixture) {
			m.RegionId, m.FromPeer, m.ToPeer = leftID, peerOn(1, 11), peerOn(2, 12)
			event.Publish(&f.MessageSent, event.PeerMessage{Store: 1, Peer: 11, Envelope: m, Raft: &raft.Message{}})
		}
	}
	isRegistered := func(f fixture) { f.stores[1].health.isRegistered = true }
	expectObjection(t, checkReport, "no sync has taken more than 0s", findsDiskSlow)
	expectObjection(t, checkReport, "free space is 7, want 8", hasDisk(0, 8), measuresSpace(8), measuresSpace(7))
	expectObjection(t, checkReport, "sync_millis is 0, want 100",
		syncsSlowly, findsDiskSlow, sends(&ordealpb.RaftMessage{}))
	expectObjection(t, checkReport, "disk_health is DISK_SOUND",
		syncsSlowly, findsDiskSlow, sends(&ordealpb.RaftMessage{SyncMillis: 100}))
	expectObjection(t, checkReport, "reaches_pd is false",
		isRegistered, sends(&ordealpb.RaftMessage{ReachesPd: true}), sends(&ordealpb.RaftMessage{}))
	low := sends(&ordealpb.RaftMessage{Disk: ordealpb.DiskState_LOW})
	expectObjection(t, checkReport, "disk is LOW, want FULL", measuresSpace(75), low, measuresSpace(74), low)
	expectObjection(t, checkReport, "disk is LOW, want AMPLE", measuresSpace(150), low)
	expectObjection(t, checkReport, "echo is 3, want 0", func(f fixture) {
		event.Publish(&f.AliveSent, event.AliveSent{Store: 1, To: 2, Message: &ordealpb.StoreAlive{StoreId: 1, Echo: 3}})
	})
}

func TestReportedProgress(t *testing.T) {
	t.Parallel()
	reportsLearner := func(progress ...*ordealpb.PeerProgress) action {
		return func(f fixture) {
			r := f.replica(1, leftID)
			r.region.Peers[1].Role = metapb.PeerRole_Learner
			hb := &heartbeat{Region: r.region, Leader: peerOn(1, 11), Term: 6}
			event.Publish(&f.RegionHeartbeatBuilt, event.RegionHeartbeatBuilt{Store: 1, Heartbeat: hb, Progress: progress})
		}
	}
	in := func(phase ordealpb.PeerProgress_Phase, behind uint64) action {
		return reportsLearner(&ordealpb.PeerProgress{PeerId: 12, Phase: phase, EntriesBehind: behind})
	}
	expectObjection(t, checkReport, "peer 12's progress is false", reportsLearner())
	expectObjection(t, checkReport, "never sent a snapshot", in(ordealpb.PeerProgress_SNAPSHOT, 0))
	expectObjection(t, checkReport, "being pending is false", in(ordealpb.PeerProgress_QUEUED, 0))
	expectObjection(t, checkReport, "entries_behind is 1, want 0",
		acknowledges, in(ordealpb.PeerProgress_LOG, 0), in(ordealpb.PeerProgress_LOG, 1))
}

// requireCovered checks that a table names each field of some messages once, and no other.
func requireCovered[R any](t *testing.T, table []comparison[R], messages ...proto.Message) {
	var covered, want []string
	for _, c := range table {
		require.NotEqual(t, c.objectTo == nil, c.exempt == "", "fields %s need a comparison or an exemption", c.fields)
		covered = append(covered, strings.Fields(c.fields)...)
	}
	for _, m := range messages {
		fields := m.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			want = append(want, string(fields.Get(i).Name()))
		}
	}
	require.ElementsMatch(t, want, covered)
}

func TestEveryReportedFieldIsCompared(t *testing.T) {
	t.Parallel()
	requireCovered(t, regionHeartbeatFields, &heartbeat{}, &ordealpb.PeerProgress{})
	requireCovered(t, storeStatsFields, &pdpb.StoreStats{})
	requireCovered(t, raftMessageFields, &ordealpb.RaftMessage{})
	requireCovered(t, storeAliveFields, &ordealpb.StoreAlive{})
}
