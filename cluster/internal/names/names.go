// Package names mentions the keys, regions and operators of the store in violations. A message has
// their exact form, and a headline one that needs no knowledge of the code; see package phrase.
package names

import (
	"fmt"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd/schedule"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// Key mentions the client's key of a boundary or a record, which may be encoded.
func Key(key []byte) phrase.Text { return phrase.Key(decode(key)) }

// KeysOf returns the clients' keys in a region.
func KeysOf(r *metapb.Region) world.KeyRange {
	return world.KeyRange{Start: decode(r.GetStartKey()), End: decode(r.GetEndKey())}
}

// decode returns the client's key if key begins with an encoded one, and otherwise key itself.
func decode(key []byte) string {
	for end := len(key); end > 0; end-- {
		if mvcc.IsEncodedKey(key[:end]) {
			return string(mvcc.Decode(key))
		}
	}
	return string(key)
}

// Describe returns a descriptor in words: region 7 (keys ["a", "m"), version 2, conf_ver 3, on s1,
// s2).
func Describe(r *metapb.Region) string {
	if r == nil {
		return region.Format(r)
	}
	stores := xslices.Join(r.GetPeers(), ", ", func(p *metapb.Peer) string {
		return phrase.Store(p.GetStoreId()).String() + roleSuffixes[p.GetRole()]
	})
	epoch := r.GetRegionEpoch()
	return fmt.Sprintf("%s (keys %s, version %d, conf_ver %d, on %s)",
		phrase.Region(r.GetId()), KeysOf(r), epoch.GetVersion(), epoch.GetConfVer(), stores)
}

// roleSuffixes holds the words after the store of a peer that is no plain voter.
var roleSuffixes = map[metapb.PeerRole]string{
	metapb.PeerRole_Learner:       " as a learner",
	metapb.PeerRole_IncomingVoter: " as an incoming voter",
	metapb.PeerRole_DemotingVoter: " as an outgoing voter",
}

// Region mentions a region with its descriptor.
func Region(r *metapb.Region) phrase.Text { return RegionAs(region.Format(r), r) }

// RegionAs is like Region, with another exact form.
func RegionAs(exact string, r *metapb.Region) phrase.Text {
	return phrase.Mention(exact, phrase.Region(r.GetId()).Objects()).Briefly("%s", Describe(r))
}

// Operator mentions an operator and its region.
func Operator(o *schedule.Operator) phrase.Text {
	return phrase.Format("%s", o).Briefly("%q for %s", o.Kind, phrase.Region(o.Region))
}
