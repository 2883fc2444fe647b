// Package pdtest provides helpers for PD tests. It parses regions from the one-line format in which
// they are printed, so that scripts and tables use the same notation for input and output.
package pdtest

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
)

// regionLine matches a line such as "r1001 [a,m) v2 c3 {s1:1002,s2:1003} leader=1". Its groups are
// the ID, start key, end key, version, conf version, peers and attributes.
var regionLine = regexp.MustCompile(`^r(\d+) \[([^,]*),([^)]*)\) v(\d+) c(\d+) \{([^}]*)\}(.*)$`)

// Region parses the output of core.RegionInfo.String. Keys that need escaping are not supported. A
// malformed number in a peer or an attribute is read as 0, and an unknown role as a voter.
func Region(line string) (*core.RegionInfo, error) {
	m := regionLine.FindStringSubmatch(strings.TrimSpace(line))
	if m == nil {
		return nil, fmt.Errorf("invalid region %q (example: r1001 [a,m) v2 c3 {s1:1002,s2:1003} leader=1)", line)
	}
	r := &core.RegionInfo{Region: &metapb.Region{
		Id:          number(m[1]),
		StartKey:    []byte(m[2]),
		EndKey:      []byte(m[3]),
		RegionEpoch: &metapb.RegionEpoch{Version: number(m[4]), ConfVer: number(m[5])},
	}}
	for peer := range strings.SplitSeq(m[6], ",") {
		if peer == "" {
			continue
		}
		store, id, ok := strings.Cut(strings.TrimPrefix(peer, "s"), ":")
		if !ok {
			return nil, fmt.Errorf("invalid peer %q (example: s1:1002)", peer)
		}
		id, role, _ := strings.Cut(id, "(")
		r.Region.Peers = append(r.Region.Peers, &metapb.Peer{
			Id:      number(id),
			StoreId: number(store),
			Role:    metapb.PeerRole(metapb.PeerRole_value[strings.TrimSuffix(role, ")")]),
		})
	}
	for _, attr := range strings.Fields(m[7]) {
		if err := set(r, attr); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// set applies one name=value attribute to r, whose peers must already be parsed. The values of
// leader, pending and down are store IDs, not peer IDs.
func set(r *core.RegionInfo, attr string) error {
	name, value, _ := strings.Cut(attr, "=")
	switch name {
	case "leader":
		r.Leader = peerOn(r, value)
	case "term":
		r.Term = number(value)
	case "size":
		r.ApproximateSize = number(value)
	case "keys":
		r.ApproximateKeys = number(value)
	case "read":
		r.Load.ReadBytes = number(value)
	case "write":
		r.Load.WriteBytes = number(value)
	case "pending":
		for store := range strings.SplitSeq(value, ",") {
			r.Pending = append(r.Pending, peerOn(r, store))
		}
	case "down":
		for store := range strings.SplitSeq(value, ",") {
			r.Down = append(r.Down, &pdpb.PeerStats{Peer: peerOn(r, store)})
		}
	default:
		return fmt.Errorf("unknown attribute %q (valid: leader, term, size, keys, read, write, pending, down)", attr)
	}
	return nil
}

// missingPeerID is the ID of a peer that is not part of its region.
const missingPeerID = 9999

// peerOn returns r's peer on a store. If there is none, it fabricates one, so that tests can send
// invalid input.
func peerOn(r *core.RegionInfo, store string) *metapb.Peer {
	if p := region.FindPeer(r.Region, number(store)); p != nil {
		return p
	}
	return &metapb.Peer{Id: missingPeerID, StoreId: number(store)}
}

// number parses a decimal number. It returns 0 for malformed input.
func number(s string) uint64 {
	n, _ := strconv.ParseUint(s, 10, 64)
	return n
}

// MustRegion is like Region but panics on error.
func MustRegion(line string) *core.RegionInfo {
	r, err := Region(line)
	if err != nil {
		panic(err)
	}
	return r
}

// Store returns the metadata of a store with the given ID and its default address.
func Store(id uint64) *metapb.Store {
	return &metapb.Store{Id: id, Address: fmt.Sprintf("%d/0", id)}
}

// FormatCommand formats the command in a heartbeat response on one line. A response without a
// command is shown as "nothing".
func FormatCommand(cmd *pdpb.RegionHeartbeatResponse) string {
	desc := "nothing"
	switch {
	case cmd.GetChangePeer() != nil:
		desc = cmd.GetChangePeer().GetChangeType().String() + " " + region.FormatPeer(cmd.GetChangePeer().GetPeer())
	case cmd.GetChangePeerV2() != nil && len(cmd.GetChangePeerV2().GetChanges()) == 0:
		desc = "leave joint"
	case cmd.GetChangePeerV2() != nil:
		parts := xslices.Map(cmd.GetChangePeerV2().GetChanges(), func(c *pdpb.ChangePeer) string {
			return c.GetChangeType().String() + " " + region.FormatPeer(c.GetPeer())
		})
		desc = strings.Join(parts, " with ")
	case cmd.GetMerge() != nil:
		desc = "Merge into " + region.Format(cmd.GetMerge().GetTarget())
	case cmd.GetSplitRegion() != nil:
		desc = "Split " + cmd.GetSplitRegion().GetPolicy().String()
	case cmd.GetTransferLeader() != nil:
		desc = "TransferLeader " + region.FormatPeer(cmd.GetTransferLeader().GetPeer())
	}
	return fmt.Sprintf("r%d v%d c%d to %s: %s", cmd.GetRegionId(), cmd.GetRegionEpoch().GetVersion(),
		cmd.GetRegionEpoch().GetConfVer(), region.FormatPeer(cmd.GetTargetPeer()), desc)
}
