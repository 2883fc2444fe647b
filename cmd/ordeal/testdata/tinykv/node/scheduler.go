package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"

	"google.golang.org/grpc"
)

// replicas is the number of peers that the scheduler keeps for each region.
const replicas = 3

// layout is the state other than the data.
type layout struct {
	LastID uint64
	Stores []store
	// Regions is sorted by key. The first peer of each is its leader.
	Regions []region
}

// record is one entry of the journal. An empty value deletes its key.
type record struct {
	Layout *layout           `json:",omitempty"`
	Values map[string]string `json:",omitempty"`
}

// scheduler holds the state of the whole cluster, and syncs each change before it responds.
type scheduler struct {
	url string
	// mu guards the fields below.
	mu      sync.Mutex
	layout  layout
	values  map[string]string
	journal *os.File
}

// openScheduler reads the journal up to a torn record, and replaces it with one record.
func openScheduler(url string) *scheduler {
	s := &scheduler{url: url, values: map[string]string{}}
	if old, err := os.ReadFile("journal"); !errors.Is(err, os.ErrNotExist) {
		check(err)
		for records := json.NewDecoder(bytes.NewReader(old)); ; {
			var r record
			if records.Decode(&r) != nil {
				break
			}
			s.apply(r)
		}
	}
	var err error
	s.journal, err = os.Create("journal.new")
	check(err)
	s.commit(record{Layout: &s.layout, Values: s.values})
	check(os.Rename("journal.new", "journal"))
	dir, err := os.Open(".")
	check(err)
	check(dir.Sync())
	return s
}

func (s *scheduler) apply(r record) {
	if r.Layout != nil {
		s.layout = *r.Layout
	}
	maps.Copy(s.values, r.Values)
}

func (s *scheduler) commit(r record) {
	check(json.NewEncoder(s.journal).Encode(r))
	check(s.journal.Sync())
	s.apply(r)
}

func (s *scheduler) commitLayout() { s.commit(record{Layout: &s.layout}) }

func (s *scheduler) newID() uint64 {
	s.layout.LastID++
	return s.layout.LastID
}

// handle responds to each request of a call, except to heartbeats. Their orders come from Ordeal's proxy.
func (s *scheduler) handle(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	for {
		var request encoded
		if stream.RecvMsg(&request) != nil {
			return nil
		}
		if method != regionHeartbeat {
			return stream.SendMsg(s.respond(method, request))
		}
	}
}

// decoded returns a request as the given type.
func decoded[T any](request encoded) (message T) {
	check(decode(request, &message))
	return message
}

func (s *scheduler) respond(method string, request encoded) encoded {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch method {
	case getMembers:
		self := member{Name: "scheduler", ID: 1, ClientURLs: []string{s.url}}
		return encode(membersResponse{Header: header{Cluster: 1}, Members: []member{self}, Leader: &self})
	case allocID:
		defer s.commitLayout()
		return encode(idResponse{ID: s.newID()})
	case getAllStores:
		return encode(storesResponse{Stores: s.layout.Stores})
	case getRegion:
		for _, r := range s.layout.Regions {
			if r.contains(decoded[schedulerRequest](request).Key) {
				return encode(regionStatus{Region: r, Leader: r.Peers[0]})
			}
		}
	case scanRegions:
		return encode(s.regionsLedBy(func(peer) bool { return true }))
	case register:
		s.register(decoded[storeRequest](request).Address)
	case checkForSize:
		return encode(s.maintain(decoded[storeRequest](request)))
	case applyOrder:
		s.follow(decoded[heartbeatResponse](request))
	case rawGet, rawPut, rawDelete:
		return encode(s.serve(method, decoded[putRequest](request)))
	}
	return nil
}

func (s *scheduler) regionsLedBy(selects func(leader peer) bool) (led regionsResponse) {
	for _, r := range s.layout.Regions {
		if selects(r.Peers[0]) {
			led.Regions = append(led.Regions, r)
			led.Leaders = append(led.Leaders, r.Peers[0])
		}
	}
	return led
}

// register adds a store unless it is known. The first store gets the first region.
func (s *scheduler) register(address string) {
	if slices.ContainsFunc(s.layout.Stores, func(known store) bool { return known.Address == address }) {
		return
	}
	added := store{ID: s.newID(), Address: address}
	s.layout.Stores = append(s.layout.Stores, added)
	if s.layout.Regions == nil {
		s.layout.Regions = []region{{ID: s.newID(), Epoch: epoch{1, 1}, Peers: []peer{{s.newID(), added.ID}}}}
	}
	s.commitLayout()
}

// regionAt returns the region with the given ID and epoch, or nil.
func (s *scheduler) regionAt(id uint64, e epoch) *region {
	if i := slices.IndexFunc(s.layout.Regions, func(r region) bool { return r.ID == id && r.Epoch == e }); i >= 0 {
		return &s.layout.Regions[i]
	}
	return nil
}

func (s *scheduler) serve(method string, request putRequest) rawResponse {
	switch r := s.regionAt(request.To.Region, request.To.Epoch); {
	case r == nil:
		return rawResponse{RegionError: &regionError{EpochNotMatch: new(struct{})}}
	case r.Peers[0] != request.To.Peer:
		return rawResponse{RegionError: &regionError{NotLeader: &notLeader{Leader: r.Peers[0]}}}
	case method == rawGet:
		return rawResponse{Value: s.values[request.Key]}
	case method == rawDelete:
		request.Value = ""
	}
	s.commit(record{Values: map[string]string{request.Key: request.Value}})
	return rawResponse{}
}

func (s *scheduler) follow(order heartbeatResponse) {
	r := s.regionAt(order.Region, order.Epoch)
	switch {
	case r == nil:
		return
	case order.Transfer != nil:
		i := slices.Index(r.Peers, order.Transfer.Peer)
		r.Peers[0], r.Peers[i] = r.Peers[i], r.Peers[0]
	case order.Change.Remove:
		r.Peers = slices.DeleteFunc(r.Peers, func(p peer) bool { return p == order.Change.Peer })
		r.Epoch.ConfVersion++
	default:
		r.Peers = append(r.Peers, order.Change.Peer)
		r.Epoch.ConfVersion++
	}
	s.commitLayout()
}

// maintain makes one change, if one is due, to each region that a store leads. It returns those regions.
func (s *scheduler) maintain(request storeRequest) regionsResponse {
	isCaller := func(leader peer) bool {
		return slices.Contains(s.layout.Stores, store{ID: leader.Store, Address: request.Address})
	}
	for i, r := range slices.Backward(s.layout.Regions) {
		if isCaller(r.Peers[0]) && (s.restoreReplicas(&s.layout.Regions[i]) || s.split(i, request)) {
			s.commitLayout()
		}
	}
	return s.regionsLedBy(isCaller)
}

// restoreReplicas adds or removes one peer, and reports whether it has.
func (s *scheduler) restoreReplicas(r *region) bool {
	free := slices.IndexFunc(s.layout.Stores, func(candidate store) bool {
		_, has := r.peerOn(candidate.ID)
		return !has
	})
	switch {
	case len(r.Peers) > replicas:
		r.Peers = slices.Delete(r.Peers, 1, 2)
	case len(r.Peers) < replicas && free >= 0:
		r.Peers = append(r.Peers, peer{s.newID(), s.layout.Stores[free].ID})
	default:
		return false
	}
	r.Epoch.ConfVersion++
	return true
}

// split divides a region that exceeds the maximum size, and reports whether it has. As in TinyKV, the
// second part begins with the pair that exceeds the split size, even if that leaves the first part empty.
func (s *scheduler) split(i int, limits storeRequest) bool {
	r := &s.layout.Regions[i]
	var size uint64
	var at string
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		if r.contains(key) && s.values[key] != "" {
			size += uint64(len(key) + len(s.values[key]))
			if size > limits.SplitSize && at == "" {
				at = key
			}
		}
	}
	if size <= limits.MaxSize {
		return false
	}
	r.Epoch.Version++
	second := region{ID: s.newID(), Start: at, End: r.End, Epoch: r.Epoch, Peers: slices.Clone(r.Peers)}
	r.End = at
	s.layout.Regions = slices.Insert(s.layout.Regions, i+1, second)
	return true
}
