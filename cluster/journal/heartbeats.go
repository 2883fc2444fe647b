package journal

import (
	"fmt"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/world"
)

// ListenToHeartbeats also logs every region heartbeat, and every command with which PD responds.
// That suits only a short run with few regions. The name function is that of Listen.
func (j *Journal) ListenToHeartbeats(pds *pd.Events, name func(world.NodeID) string) {
	event.On(&pds.RegionHandled, func(e pd.RegionHandled) {
		hb := e.Heartbeat
		epoch := hb.GetRegion().GetRegionEpoch()
		text := fmt.Sprintf("leader=s%d term=%d version=%d conf_ver=%d peers=%s", hb.GetLeader().GetStoreId(),
			hb.GetTerm(), epoch.GetVersion(), epoch.GetConfVer(), formatPeers(hb.GetRegion()))
		if pending := hb.GetPendingPeers(); len(pending) > 0 {
			text += " pending=" + xslices.Join(pending, ",", region.FormatPeer)
		}
		if e.Err != nil {
			text += fmt.Sprintf(" rejected=%q", e.Err)
		}
		j.write(name(e.Member), hb.GetRegion().GetId(), Heartbeat, "%s", text)
	})
	event.On(&pds.Dispatched, func(e pd.Dispatched) {
		if e.Command != nil {
			j.write(name(e.Member), e.Region, Command, "%s", formatCommand(e.Command))
		}
	})
}

// formatCommand describes a command of PD, such as "AddLearnerNode s4:1020(Learner)".
func formatCommand(c *pdpb.RegionHeartbeatResponse) string {
	change := func(c *pdpb.ChangePeer) string {
		return fmt.Sprint(c.GetChangeType(), " ", region.FormatPeer(c.GetPeer()))
	}
	switch {
	case c.GetTransferLeader() != nil:
		return "TransferLeader " + region.FormatPeer(c.GetTransferLeader().GetPeer())
	case c.GetChangePeer() != nil:
		return change(c.GetChangePeer())
	case len(c.GetChangePeerV2().GetChanges()) > 0:
		return xslices.Join(c.GetChangePeerV2().GetChanges(), ", ", change)
	case c.GetChangePeerV2() != nil:
		return "LeaveJoint"
	case c.GetMerge() != nil:
		return fmt.Sprint("Merge into region ", c.GetMerge().GetTarget().GetId())
	}
	return "Split"
}
