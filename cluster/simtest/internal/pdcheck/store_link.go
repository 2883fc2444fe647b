package pdcheck

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// checkpointRounds is the interval between the messages that name the stores' checkpoint.
const checkpointRounds = 10

// storeLink carries the messages between the mock stores and PD. It checks that PD sends nothing
// that is of no use to a store, since such traffic grows with the number of regions.
type storeLink struct {
	// report receives the violations.
	report func(*checker.Violation)
	// checkpoint is the index of the last checkpoint that PD has sent, or 0.
	checkpoint uint64
	// commands holds the commands that PD has sent in this round.
	commands []*pdpb.RegionHeartbeatResponse
}

// beginRound returns the messages that carry the requests of a round.
func (l *storeLink) beginRound(round int, requests []proto.Message) (messages []world.Event) {
	l.commands = nil
	for i, body := range requests {
		req := wire.Wrap(&ordealpb.PDRequest{}, body)
		req.PeerProgress = mockProgress(req.GetRegionHeartbeat(), round)
		if i == 0 && round%checkpointRounds == 0 {
			req.Checkpoint = &ordealpb.PDCheckpoint{Index: l.checkpoint}
		}
		store := cmp.Or(
			req.GetRegionHeartbeat().GetLeader().GetStoreId(),
			req.GetStoreHeartbeat().GetStats().GetStoreId(),
		)
		from := world.Addr{Node: cmp.Or(world.NodeID(store), adminNode)}
		messages = append(messages, world.Event{Kind: world.EventMessage, From: from, Payload: wire.Marshal(req)})
	}
	return messages
}

// mockProgress returns the reports that accompany a mock heartbeat, which may be nil. Depending on
// its ID, a pending peer has no report, as with an old store, a snapshot that is queued, stuck,
// advancing or starting over, or a lag in the log that shrinks and grows again.
func mockProgress(hb *pdpb.RegionHeartbeatRequest, round int) (reports []*ordealpb.PeerProgress) {
	for _, p := range hb.GetPendingPeers() {
		if slices.ContainsFunc(reports, func(r *ordealpb.PeerProgress) bool { return r.GetPeerId() == p.GetId() }) {
			continue
		}
		report := &ordealpb.PeerProgress{PeerId: p.GetId(), Phase: ordealpb.PeerProgress_SNAPSHOT}
		switch p.GetId() % 7 {
		case 0:
			continue
		case 1:
			report.Phase = ordealpb.PeerProgress_QUEUED
		case 2:
			report.SnapshotBytes = 1
		case 3:
			report.SnapshotBytes = uint64(round)
		case 4:
			report.SnapshotBytes = uint64(1 + round%2)
		case 5:
			report.SnapshotBytes = uint64(round % 3)
		default:
			report.Phase = ordealpb.PeerProgress_LOG
			report.EntriesBehind = uint64(3 - round%8/2)
		}
		reports = append(reports, report)
	}
	return reports
}

// receive checks and records the outputs of a step of PD.
func (l *storeLink) receive(out *world.Effects) {
	for _, send := range out.Sends {
		l.onResponse(wire.MustDecode[ordealpb.StorePacket](send.Payload).GetPd())
	}
}

// onResponse checks and records one message from PD.
func (l *storeLink) onResponse(resp *ordealpb.PDResponse) {
	if c := resp.GetCheckpoint(); c != nil {
		if c.GetIndex() == l.checkpoint {
			l.report(Traffic.Violation("PD sent a store the checkpoint that it already has"))
		}
		l.checkpoint = c.GetIndex()
	}

	cmd := resp.GetRegionHeartbeat()
	switch {
	case cmd.GetTargetPeer() != nil:
		l.commands = append(l.commands, cmd)
	case cmd != nil && cmd.GetRegionId() == 0:
		l.report(Traffic.Violation("PD responded to a region heartbeat without a command"))
	}
}
