package apiclient

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// describeRequest describes a request to a peer, starting with a verb.
func describeRequest(to event.Peer, req *ordealpb.AdminRequest) phrase.Text {
	target := phrase.Region(to.Region.GetId())
	if epoch := req.GetContext().GetRegionEpoch(); !proto.Equal(epoch, to.Region.GetRegionEpoch()) {
		target = phrase.Format("%s (at the old %s)", target, describeEpoch(epoch))
	}
	receiver := phrase.Store(to.Store)
	if !to.Leader {
		receiver = phrase.Format("%s, a follower,", receiver)
	}
	return phrase.Format("requests from %s %s", receiver, describeBody(target, wire.Inner(req)))
}

// describeBody describes the body of a request for the target region, as a noun phrase.
func describeBody(target phrase.Text, body proto.Message) phrase.Text {
	switch b := body.(type) {
	case *ordealpb.SplitRequest:
		return phrase.Format("a split of %s at [%s]", target, xslices.Join(b.GetSplitKeys(), ", ", region.FormatKey))
	case *ordealpb.MergeRequest:
		into := b.GetTarget()
		return phrase.Format("a merge of %s into %s (%s)",
			target, phrase.Region(into.GetId()), describeEpoch(into.GetRegionEpoch()))
	case *ordealpb.ChangePeerRequest:
		return phrase.Format("a conf change of %s: %s", target, describeChange(b))
	case *ordealpb.ChangePeerV2Request:
		if len(b.GetChanges()) == 0 {
			return phrase.Format("the end of the joint configuration of %s", target)
		}
		changes := phrase.Join(xslices.Map(b.GetChanges(), describeChange), ", ")
		if b.GetExplicitLeave() {
			changes = phrase.Format("%s, and stay joint", changes)
		}
		return phrase.Format("a joint conf change of %s: %s", target, changes)
	case *ordealpb.TransferLeaderRequest:
		return phrase.Format("a leader transfer of %s to %s", target, phrase.Store(b.GetPeer().GetStoreId()))
	case *ordealpb.ConsistencyCheckRequest:
		return phrase.Format("a consistency check of %s", target)
	}
	return phrase.Format("a garbage collection of %s", target)
}

// changeVerbs names the types of membership changes.
var changeVerbs = map[pdpb.ConfChangeType]string{
	pdpb.ConfChangeType_AddNode:        "add voter",
	pdpb.ConfChangeType_AddLearnerNode: "add learner",
	pdpb.ConfChangeType_RemoveNode:     "remove peer",
}

// describeChange describes one membership change, as in "add voter 1005 on store 2".
func describeChange(c *ordealpb.ChangePeerRequest) phrase.Text {
	peer := c.GetPeer()
	if peer.GetStoreId() >= farFuture {
		return phrase.Format("%s on an unknown store", changeVerbs[c.GetChangeType()])
	}
	return phrase.Format("%s %d on %s", changeVerbs[c.GetChangeType()], peer.GetId(), phrase.Store(peer.GetStoreId()))
}

// describeEpoch formats an epoch.
func describeEpoch(e *metapb.RegionEpoch) string {
	return fmt.Sprintf("conf_ver %d, version %d", e.GetConfVer(), e.GetVersion())
}
