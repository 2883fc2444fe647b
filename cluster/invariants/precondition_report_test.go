package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/raft"
)

type heartbeat = pdpb.RegionHeartbeatRequest

// reports publishes a heartbeat of the left region without down or pending peers, after changing it.
func reports(change func(*heartbeat)) action {
	return func(f fixture) {
		hb := &heartbeat{Region: region.Clone(f.replica(1, leftID).region), Leader: peerOn(1, 11), Term: 6}
		change(hb)
		event.Publish(&f.RegionHeartbeatBuilt, event.RegionHeartbeatBuilt{Store: 1, Heartbeat: hb})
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
		get := wire.Wrap(&ordealpb.Request{}, &kvrpcpb.RawGetRequest{Key: []byte("0")})
		f.replica(1, leftID).reporting.traffic.recordRead(get)
	}
	expectObjection(t, nil, "", begins, writes, reads, interval(2, 5, 1, 6, 1))
	expectObjection(t, checkReport, "interval is 2 s to 4 s", begins, interval(2, 4, 0, 0, 0))
	expectObjection(t, checkReport, "keys_written is 2, want 1", begins, writes, interval(2, 5, 2, 6, 0))
	expectObjection(t, checkReport, "bytes_written is 5, want at least 6", begins, writes, interval(2, 5, 1, 5, 0))
	expectObjection(t, checkReport, "bytes_written is 5, want 0", begins, interval(2, 5, 0, 5, 0))
	expectObjection(t, checkReport, "keys_read is 1", begins, interval(2, 5, 0, 0, 1))
	expectObjection(t, checkReport, "keys_read is 0, want at least 1", begins, reads, interval(2, 5, 0, 0, 0))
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
}
