package store

import (
	"strconv"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/world"
)

// fakePD is a minimal PD for scripts. It stores the newest heartbeats and allocates increasing IDs,
// but does no scheduling.
type fakePD struct {
	// next is the next ID to allocate. Loops over the IDs below next visit regions in a
	// deterministic order.
	next         uint64
	bootstrapped bool
	// regions holds the newest known descriptor of each region, by ID.
	regions map[uint64]*metapb.Region
	// sizes holds the region sizes reported by leaders.
	sizes map[uint64]uint64
	// refused holds the stores whose bootstrap was rejected. Such a store looks up the first region
	// next, and that lookup is not printed.
	refused map[world.NodeID]bool
	// verbose enables printing of rejected bootstraps.
	verbose bool
	// forcedIDs holds the IDs to allocate next.
	forcedIDs []uint64
	// dropKind is the kind of response to drop, or empty for none. See pdCommand for the kinds.
	dropKind string
	// dropAll drops every response of dropKind instead of only the next one.
	dropAll bool
	// timestamps counts the allocated timestamps. It is the logical part of the last one.
	timestamps int64
}

// fakePDMillis is the physical part of all timestamps of a fakePD.
const fakePDMillis = 1000

func (f *fakePD) allocID() uint64 {
	if len(f.forcedIDs) > 0 {
		id := f.forcedIDs[0]
		f.forcedIDs = f.forcedIDs[1:]
		return id
	}
	f.next++
	return f.next - 1
}

// update stores a region descriptor unless a newer one is already known. It removes the regions
// that the descriptor supersedes.
func (f *fakePD) update(r *metapb.Region) {
	if old := f.regions[r.GetId()]; old != nil && !region.IsEpochStale(old.GetRegionEpoch(), r.GetRegionEpoch()) {
		return
	}
	for id := range f.next {
		o := f.regions[id]
		overlaps := o != nil && region.Overlaps(o.GetStartKey(), o.GetEndKey(), r.GetStartKey(), r.GetEndKey())
		if !overlaps || id == r.GetId() {
			continue
		}
		if o.GetRegionEpoch().GetVersion() > r.GetRegionEpoch().GetVersion() {
			return
		}
		delete(f.regions, id)
	}
	f.regions[r.GetId()] = region.Clone(r)
}

// regionOf returns the region that contains key, or nil.
func (f *fakePD) regionOf(key []byte) *metapb.Region {
	for id := range f.next {
		if r := f.regions[id]; r != nil && region.Contains(r, key) {
			return r
		}
	}
	return nil
}

// handlePDRequest handles a store's request to PD.
func (s *script) handlePDRequest(from world.NodeID, payload []byte) {
	req := &ordealpb.PDRequest{}
	s.must(proto.Unmarshal(payload, req))
	f := &s.pd
	resp := &ordealpb.PDResponse{Id: req.GetId()}
	kind := ""
	switch b := req.GetBody().(type) {
	case *ordealpb.PDRequest_PutStore:
		kind = "register"
		resp.Body = &ordealpb.PDResponse_PutStore{PutStore: &pdpb.PutStoreResponse{}}
	case *ordealpb.PDRequest_StoreHeartbeat:
		kind = "store"
		resp.Body = &ordealpb.PDResponse_StoreHeartbeat{StoreHeartbeat: &pdpb.StoreHeartbeatResponse{}}
	case *ordealpb.PDRequest_Bootstrap:
		kind = "bootstrap"
		h := &pdpb.ResponseHeader{}
		if f.bootstrapped {
			h.Error = &pdpb.Error{Type: pdpb.ErrorType_ALREADY_BOOTSTRAPPED, Message: "cluster is already bootstrapped"}
			f.refused[from] = true
			if f.verbose {
				s.printf("PD rejects the first region of s%d", from)
			}
		} else {
			f.bootstrapped = true
			f.update(b.Bootstrap.GetRegion())
			s.printf("PD accepts the first region of s%d", from)
		}
		resp.Body = &ordealpb.PDResponse_Bootstrap{Bootstrap: &pdpb.BootstrapResponse{Header: h}}
	case *ordealpb.PDRequest_GetRegionById:
		kind = "region"
		id := b.GetRegionById.GetRegionId()
		if !f.refused[from] {
			s.printf("s%d queries PD for region %d", from, id)
		}
		delete(f.refused, from)
		resp.Body = &ordealpb.PDResponse_GetRegionById{GetRegionById: &pdpb.GetRegionResponse{Region: f.regions[id]}}
	case *ordealpb.PDRequest_GetRegion:
		kind = "region"
		key := b.GetRegion.GetRegionKey()
		s.printf("s%d queries PD for the region of key %q", from, key)
		resp.Body = &ordealpb.PDResponse_GetRegion{GetRegion: &pdpb.GetRegionResponse{Region: f.regionOf(key)}}
	case *ordealpb.PDRequest_AskBatchSplit:
		kind = "split"
		split := &pdpb.AskBatchSplitResponse{}
		for range b.AskBatchSplit.GetSplitCount() {
			ids := &pdpb.SplitID{NewRegionId: f.allocID()}
			for range b.AskBatchSplit.GetRegion().GetPeers() {
				ids.NewPeerIds = append(ids.NewPeerIds, f.allocID())
			}
			split.Ids = append(split.Ids, ids)
		}
		resp.Body = &ordealpb.PDResponse_AskBatchSplit{AskBatchSplit: split}
	case *ordealpb.PDRequest_Tso:
		kind = "timestamp"
		f.timestamps++
		ts := &pdpb.Timestamp{Physical: fakePDMillis, Logical: f.timestamps}
		resp.Body = &ordealpb.PDResponse_Tso{Tso: &pdpb.TsoResponse{Count: 1, Timestamp: ts}}
	case *ordealpb.PDRequest_RegionHeartbeat:
		s.messageCounts["report to PD"]++
		f.update(b.RegionHeartbeat.GetRegion())
		f.sizes[b.RegionHeartbeat.GetRegion().GetId()] = b.RegionHeartbeat.GetApproximateSize()
		return
	default:
		return
	}
	if f.dropKind == kind {
		s.printf("(PD's response to s%d is lost)", from)
		if !f.dropAll {
			f.dropKind = ""
		}
		return
	}
	s.deliver(pdNode, from, &ordealpb.StorePacket{Pd: resp})
}

// pdCommand implements the "pd" command, whose arguments are applied in order:
//
//	lose=KIND      drop the next response of that kind
//	lose-all=KIND  drop all responses of that kind
//	lose-none      stop dropping responses
//	ids=(ID,...)   allocate these IDs next
//	rebuilt        notify the stores that PD was rebuilt, so that they report all regions
//	knows          print the regions known to PD
//	sizes          print the region sizes reported to PD
//
// KIND is register, store (a heartbeat), bootstrap, region (a lookup by ID or key), split or timestamp.
func (s *script) pdCommand(d *datadriven.TestData) {
	for _, a := range d.CmdArgs {
		switch a.Key {
		case "lose", "lose-all":
			s.pd.dropKind = a.Vals[0]
			s.pd.dropAll = a.Key == "lose-all"
		case "lose-none":
			s.pd.dropKind = ""
		case "ids":
			for _, v := range a.Vals {
				id, err := strconv.ParseUint(v, 10, 64)
				s.must(err)
				s.pd.forcedIDs = append(s.pd.forcedIDs, id)
			}
		case "rebuilt":
			checkpoint := &ordealpb.PDCheckpoint{RebuiltAt: s.pd.allocID()}
			for _, m := range s.machines {
				s.deliver(pdNode, m.id, &ordealpb.StorePacket{Pd: &ordealpb.PDResponse{Checkpoint: checkpoint}})
			}
		case "sizes":
			for id := range s.pd.next {
				if size, ok := s.pd.sizes[id]; ok {
					s.printf("PD has size of r%d: %d B", id, size)
				}
			}
		case "knows":
			for id := range s.pd.next {
				if r := s.pd.regions[id]; r != nil {
					s.printf("%s", region.Format(r))
				}
			}
		default:
			d.Fatalf(s.t, "pd: unknown argument %s", a.Key)
		}
	}
}

// sendConfChange sends a membership change from PD to a leader, as a heartbeat response.
func (s *script) sendConfChange(to world.NodeID, r *metapb.Region, c *ordealpb.ChangePeerV2Request) {
	resp := &pdpb.RegionHeartbeatResponse{RegionId: r.GetId(), RegionEpoch: r.GetRegionEpoch()}
	var changes []*pdpb.ChangePeer
	for _, change := range c.GetChanges() {
		changes = append(changes, &pdpb.ChangePeer{Peer: change.GetPeer(), ChangeType: change.GetChangeType()})
	}
	if len(changes) == 1 {
		resp.ChangePeer = changes[0]
	} else {
		resp.ChangePeerV2 = &pdpb.ChangePeerV2{Changes: changes}
	}
	s.sendPDCommand(to, resp)
}

// sendPDCommand sends a region heartbeat response from PD to a store.
func (s *script) sendPDCommand(to world.NodeID, resp *pdpb.RegionHeartbeatResponse) {
	s.deliver(pdNode, to, &ordealpb.StorePacket{Pd: &ordealpb.PDResponse{
		Body: &ordealpb.PDResponse_RegionHeartbeat{RegionHeartbeat: resp},
	}})
}
