package region

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/xslices"
)

// FindPeer returns r's peer on a store, or nil. A region has at most one peer on each store.
func FindPeer(r *metapb.Region, storeID uint64) *metapb.Peer {
	return xslices.Find(r.GetPeers(), func(p *metapb.Peer) bool { return p.GetStoreId() == storeID })
}

// FindPeerByID returns r's peer with the given ID, or nil.
func FindPeerByID(r *metapb.Region, peerID uint64) *metapb.Peer {
	return xslices.Find(r.GetPeers(), func(p *metapb.Peer) bool { return p.GetId() == peerID })
}

// RemovePeer removes the peer on a store from r and returns it, or nil if there is none. It
// preserves the order of the other peers. The caller must increment the epoch.
func RemovePeer(r *metapb.Region, storeID uint64) *metapb.Peer {
	p := FindPeer(r, storeID)
	if p != nil {
		r.Peers = slices.DeleteFunc(r.GetPeers(), func(q *metapb.Peer) bool { return q == p })
	}
	return p
}

// IsJoint reports whether r is in a joint configuration, in which decisions need a majority of both
// the old and the new voters. Such a region always has an incoming or demoting voter.
func IsJoint(r *metapb.Region) bool {
	return slices.ContainsFunc(r.GetPeers(), func(p *metapb.Peer) bool {
		return p.GetRole() == metapb.PeerRole_IncomingVoter || p.GetRole() == metapb.PeerRole_DemotingVoter
	})
}

// IsVoter reports whether p is a voter or, in a joint configuration, will be one after the
// configuration is left.
func IsVoter(p *metapb.Peer) bool {
	return p.GetRole() == metapb.PeerRole_Voter || p.GetRole() == metapb.PeerRole_IncomingVoter
}

// CountVoters returns the number of voters in r, including incoming but not demoting voters.
func CountVoters(r *metapb.Region) int {
	return xslices.Count(r.GetPeers(), IsVoter)
}

// NeedsDemotion reports whether one of so many voters must become a learner before it is removed. A
// removed peer destroys itself, perhaps before the other followers know that the removal is committed.
// If the leader then fails, four voters have lost half of their votes. A learner still votes, and so
// does the removed one of two voters.
func NeedsDemotion(voters int) bool { return voters > 2 && voters%2 == 0 }

// Clone returns a deep copy of r, or nil if r is nil.
func Clone(r *metapb.Region) *metapb.Region { return proto.CloneOf(r) }

// Format returns a compact description of a region for logs, errors and golden files, such as
//
//	r1001 [a,m) v2 c3 {s1:1002,s2:1003,s3:1004(Learner)}
//
// Peers are listed in order and formatted by [FormatPeer], and keys by [FormatKey].
func Format(r *metapb.Region) string {
	if r == nil {
		return "no region"
	}
	peers := xslices.Map(r.GetPeers(), FormatPeer)
	e := r.GetRegionEpoch()
	return fmt.Sprintf("r%d [%s,%s) v%d c%d {%s}", r.GetId(), FormatKey(r.GetStartKey()), FormatKey(r.GetEndKey()),
		e.GetVersion(), e.GetConfVer(), strings.Join(peers, ","))
}

// FormatPeer formats a peer as s<store>:<id>, followed by its role in parentheses unless it is
// Voter.
func FormatPeer(p *metapb.Peer) string {
	if p == nil {
		return "no peer"
	}
	role := ""
	if p.GetRole() != metapb.PeerRole_Voter {
		role = "(" + p.GetRole().String() + ")"
	}
	return fmt.Sprintf("s%d:%d%s", p.GetStoreId(), p.GetId(), role)
}

// formatKeyMax is the maximum number of key bytes that FormatKey prints.
const formatKeyMax = 64

// FormatKey formats a key for display. It quotes keys that contain anything other than letters,
// digits and _-./: and truncates keys after formatKeyMax bytes, appending the full length.
func FormatKey(key []byte) string {
	shown := key
	cut := ""
	if len(key) > formatKeyMax {
		shown = key[:formatKeyMax]
		cut = fmt.Sprintf("..(%d B)", len(key))
	}
	if slices.ContainsFunc(shown, needsQuoting) {
		return strconv.QuoteToASCII(string(shown)) + cut
	}
	return string(shown) + cut
}

func needsQuoting(c byte) bool {
	isAlphanumeric := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9')
	return !isAlphanumeric && !strings.ContainsRune("_-./:", rune(c))
}
