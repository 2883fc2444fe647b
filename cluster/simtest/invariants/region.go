package invariants

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

var checkEpoch = newCheck("region epoch regressed", "The epoch of a region never regresses.")

var checkRange = newCheck("different ranges at the same region version",
	"All replicas of a region agree on its range at each version, and a new range has a new version.")

var checkMembers = newCheck("different memberships at the same conf_ver",
	"All replicas of a region agree on its members at each conf_ver.")

// versionsMax is the number of recent ranges and memberships that are remembered per region.
const versionsMax = 256

// keyRange is [start, end); an empty end is the end of the key space.
type keyRange struct {
	start string
	end   string
}

// contains reports whether key lies in the range.
func (r keyRange) contains(key string) bool { return key >= r.start && (r.end == "" || key < r.end) }

// overlaps reports whether two ranges overlap.
func (r keyRange) overlaps(o keyRange) bool {
	return (o.end == "" || r.start < o.end) && (r.end == "" || o.start < r.end)
}

func (r keyRange) String() string {
	end := "end"
	if r.end != "" {
		end = checker.KeyName(r.end)
	}
	return fmt.Sprintf("[%s, %s)", checker.KeyName(r.start), end)
}

// mention returns the range as a text that mentions its keys.
func (r keyRange) mention() phrase.Text {
	return phrase.Mention(r.String(), world.Objects{Ranges: []world.KeyRange{{Start: r.start, End: r.end}}})
}

// keysOf returns the key range of a region.
func keysOf(r *metapb.Region) keyRange {
	return keyRange{start: string(r.GetStartKey()), end: string(r.GetEndKey())}
}

// RegionPeer is a voter or learner of a region.
type RegionPeer struct {
	// ID is the peer ID.
	ID uint64
	// Votes is true for a voter.
	Votes bool
}

// String returns the peer's ID, followed by "(learner)" if it is not a voter.
func (p RegionPeer) String() string {
	if p.Votes {
		return fmt.Sprint(p.ID)
	}
	return fmt.Sprintf("%d(learner)", p.ID)
}

// countVoters returns the number of voters among peers.
func countVoters(peers []RegionPeer) int {
	return xslices.Count(peers, func(p RegionPeer) bool { return p.Votes })
}

// watchRegions checks each descriptor that a store adopts. The version counts splits and merges,
// and conf_ver counts membership changes, so each must identify one range or one set of peers.
func watchRegions(ob *Observer) {
	event.On(&ob.RegionChanged, func(e event.RegionChanged) {
		if isInitialized(e.Region) {
			ob.compareRegion(e.Store, e.Region)
		}
	})
}

// compareRegion compares a region with this store's previous state, and with the state of other
// stores at the same epoch. The first store to report a version or a conf_ver defines the expected
// range or members.
func (ob *Observer) compareRegion(store world.NodeID, desc *metapb.Region) {
	id := desc.GetId()
	next := epochOf(desc)
	keys := keysOf(desc)
	r := ob.region(id)
	p := ob.peer(store, id)

	ob.countCheck(checkEpoch)
	if next.Before(p.epoch) {
		ob.fail(checkEpoch,
			untimedEvent("%s had %s at epoch (%s)", phrase.Store(store), phrase.Region(id), p.epoch),
			ob.eventNow("the store now has the region at epoch (%s)", next))
	}

	ob.countCheck(checkRange)
	firstKeys, since := r.ranges.put(next.Version, keys, versionsMax, ob.clock())
	if firstKeys != keys {
		ob.fail(checkRange,
			eventAt(since, "%s had range %s at version %d", phrase.Region(id), firstKeys, next.Version),
			ob.eventNow("%s has range %s at the same version", phrase.Store(store), keys))
	}

	members := xslices.Map(desc.GetPeers(), func(m *metapb.Peer) RegionPeer {
		return RegionPeer{ID: m.GetId(), Votes: region.IsVoter(m)}
	})
	slices.SortFunc(members, func(a, b RegionPeer) int { return cmp.Compare(a.ID, b.ID) })
	ob.countCheck(checkMembers)
	firstMembers, since := r.members.put(next.ConfVer, members, versionsMax, ob.clock())
	if !slices.Equal(firstMembers, members) {
		ob.fail(checkMembers,
			eventAt(since, "%s had peers %v at conf_ver %d", phrase.Region(id), firstMembers, next.ConfVer),
			ob.eventNow("%s has peers %v at the same conf_ver", phrase.Store(store), members))
	}
}
