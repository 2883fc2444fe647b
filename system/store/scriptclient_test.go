package store

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/checker"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// call is an outstanding client request.
type call struct {
	id    world.CallID
	to    world.NodeID
	label string
	// ops holds the request's operations in the client history.
	ops []*checker.Op
}

// send sends a request to a store. The response is printed when it arrives.
func (s *script) send(m *machine, label string, req *ordealpb.Request) {
	c := call{id: s.nextCall, to: m.id, label: fmt.Sprintf("s%d %s", m.id, label)}
	if s.clients != nil {
		c.ops = s.clients.recordRequest(req, m.region(req.GetScan().GetContext().GetRegionId()))
	}
	s.calls = append(s.calls, c)
	payload, err := proto.Marshal(req)
	s.must(err)
	m.inbox = append(m.inbox, world.Event{
		Kind:    world.EventRequest,
		From:    world.Addr{Node: 1001},
		Call:    s.nextCall,
		Payload: payload,
	})
	s.nextCall++
}

// onReply prints a store's response to a client.
func (s *script) onReply(r world.Reply) {
	for i, c := range s.calls {
		if c.id != r.Call {
			continue
		}
		s.calls = append(s.calls[:i:i], s.calls[i+1:]...)
		resp := &ordealpb.Response{}
		s.must(proto.Unmarshal(r.Payload, resp))
		if s.clients != nil {
			s.clients.recordResponse(c.ops, resp)
		}
		if next := resp.GetAdmin().GetNextKey(); len(next) > 0 {
			s.resumeKey = next
		}
		s.printf("%s: %s", c.label, formatResponse(resp))
		return
	}
	s.t.Errorf("duplicate or unexpected response to call %d", r.Call)
}

// printPendingCalls prints the current command's outstanding requests.
func (s *script) printPendingCalls(since world.CallID) {
	for _, c := range s.calls {
		if c.id >= since {
			s.printf("%s: no response yet", c.label)
		}
	}
}

// failCalls fails the outstanding requests to a store that crashed.
func (s *script) failCalls(m *machine) {
	kept := s.calls[:0:0]
	for _, c := range s.calls {
		if c.to == m.id {
			s.printf("%s: connection lost", c.label)
		} else {
			kept = append(kept, c)
		}
	}
	s.calls = kept
}

// formatResponse formats a response for script output: its error if it has one, or else its result.
func formatResponse(resp *ordealpb.Response) string {
	errorOr := func(err *errorpb.Error, ok string) string {
		if err == nil {
			return ok
		}
		reason := "no reason"
		err.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
			if f.Message() != nil {
				reason = string(f.Name())
			}
			return true
		})
		return reason + ": " + err.GetMessage()
	}
	pairsOf := func(kvs []*kvrpcpb.KvPair) string {
		var pairs []string
		for _, kv := range kvs {
			pairs = append(pairs, string(kv.GetKey())+"="+string(kv.GetValue()))
		}
		return "[" + strings.Join(pairs, " ") + "]"
	}
	if why := requestError(resp); why != "" {
		return "refused: " + why
	}
	switch b := resp.GetBody().(type) {
	case *ordealpb.Response_BatchPut:
		return errorOr(b.BatchPut.GetRegionError(), "ok")
	case *ordealpb.Response_DeleteRange:
		return errorOr(b.DeleteRange.GetRegionError(), "ok")
	case *ordealpb.Response_BatchGet:
		return errorOr(b.BatchGet.GetRegionError(), pairsOf(b.BatchGet.GetPairs()))
	case *ordealpb.Response_Put:
		return errorOr(b.Put.GetRegionError(), "ok")
	case *ordealpb.Response_Delete:
		return errorOr(b.Delete.GetRegionError(), "ok")
	case *ordealpb.Response_Get:
		if b.Get.GetNotFound() {
			return errorOr(b.Get.GetRegionError(), "not found")
		}
		return errorOr(b.Get.GetRegionError(), string(b.Get.GetValue()))
	case *ordealpb.Response_Cas:
		saw := string(b.Cas.GetPreviousValue())
		if b.Cas.GetPreviousNotExist() {
			saw = "nothing"
		}
		if b.Cas.GetSucceed() {
			return errorOr(b.Cas.GetRegionError(), "done, replaced "+saw)
		}
		return errorOr(b.Cas.GetRegionError(), "not done, saw "+saw)
	case *ordealpb.Response_Scan:
		pairs := pairsOf(b.Scan.GetKvs())
		if resp.GetMore() {
			pairs += ", truncated"
		}
		return errorOr(b.Scan.GetRegionError(), pairs)
	case *ordealpb.Response_Txn:
		inner := wire.Inner(b.Txn)
		result := cmp.Or(formatFields(inner), "ok")
		return errorOr(inner.(interface{ GetRegionError() *errorpb.Error }).GetRegionError(), result)
	case *ordealpb.Response_Admin:
		var regions []string
		for _, r := range b.Admin.GetRegions() {
			regions = append(regions, region.Format(r))
		}
		result := "ok, " + strings.Join(regions, " and ")
		if progress := b.Admin.GetStage(); progress != nil {
			result = fmt.Sprintf("ok, durable: %t", progress.GetDurable())
		}
		for _, lock := range b.Admin.GetLocks() {
			result += ", lock on " + string(lock.GetKey())
		}
		if len(b.Admin.GetNextKey()) > 0 {
			result += ", truncated"
		}
		return errorOr(b.Admin.GetRegionError(), result)
	}
	return "response has no body"
}

// requestError returns the error message for an invalid request, or "".
func requestError(resp *ordealpb.Response) string {
	return resp.GetError() + wire.Rejection(wire.Inner(resp))
}

// sendDataRequest sends a data operation: put K V, mput K V K V..., get K, mget K..., delete K,
// delete-range FROM TO, cas K OLD NEW, cad K OLD, scan FROM TO or rscan FROM TO. OLD may be none,
// and - is the empty key. The options region=ID and v=VERSION override the request's region and
// version, and from=any requests a replica read.
func (s *script) sendDataRequest(m *machine, args []datadriven.CmdArg) {
	var w []string
	var id, version uint64
	replica := false
	for _, a := range args {
		switch {
		case len(a.Vals) == 0 && a.Key == "-":
			w = append(w, "")
		case len(a.Vals) == 0:
			w = append(w, a.Key)
		case a.Key == "region":
			id = s.parseUint(a.Vals[0])
		case a.Key == "from":
			replica = a.Vals[0] == "any"
		case a.Key == "v":
			version = s.parseUint(a.Vals[0])
		}
	}
	ctx := s.context(m, id, []byte(w[1]))
	ctx.ReplicaRead = replica
	if version != 0 {
		ctx.RegionEpoch = proto.CloneOf(ctx.GetRegionEpoch())
		ctx.RegionEpoch.Version = version
	}
	key := []byte(w[1])
	req := &ordealpb.Request{}
	label := strings.Join(w, " ")
	switch w[0] {
	case "put":
		req.Body = &ordealpb.Request_Put{Put: &kvrpcpb.RawPutRequest{Context: ctx, Key: key, Value: []byte(w[2])}}
	case "get":
		req.Body = &ordealpb.Request_Get{Get: &kvrpcpb.RawGetRequest{Context: ctx, Key: key}}
	case "delete":
		req.Body = &ordealpb.Request_Delete{Delete: &kvrpcpb.RawDeleteRequest{Context: ctx, Key: key}}
	case "scan":
		req.Body = &ordealpb.Request_Scan{
			Scan: &kvrpcpb.RawScanRequest{Context: ctx, StartKey: key, EndKey: []byte(w[2]), Limit: 100},
		}
	case "rscan": // rscan FROM TO: descending, FROM is exclusive
		scan := &kvrpcpb.RawScanRequest{Context: ctx, StartKey: key, EndKey: []byte(w[2]), Limit: 100, Reverse: true}
		req.Body = &ordealpb.Request_Scan{Scan: scan}
	case "mget":
		get := &kvrpcpb.RawBatchGetRequest{Context: ctx}
		for _, k := range w[1:] {
			get.Keys = append(get.Keys, []byte(k))
		}
		req.Body = &ordealpb.Request_BatchGet{BatchGet: get}
	case "mput":
		put := &kvrpcpb.RawBatchPutRequest{Context: ctx}
		for i := 1; i+1 < len(w); i += 2 {
			put.Pairs = append(put.Pairs, &kvrpcpb.KvPair{Key: []byte(w[i]), Value: []byte(w[i+1])})
		}
		req.Body = &ordealpb.Request_BatchPut{BatchPut: put}
	case "delete-range":
		req.Body = &ordealpb.Request_DeleteRange{DeleteRange: &kvrpcpb.RawDeleteRangeRequest{
			Context:  ctx,
			StartKey: key,
			EndKey:   []byte(w[2]),
		}}
	case "cas", "cad":
		c := &kvrpcpb.RawCASRequest{Context: ctx, Key: key, Delete: w[0] == "cad"}
		c.PreviousNotExist = w[2] == "none"
		if !c.GetPreviousNotExist() {
			c.PreviousValue = []byte(w[2])
		}
		if !c.GetDelete() {
			c.Value = []byte(w[3])
		}
		req.Body = &ordealpb.Request_Cas{Cas: c}
	default:
		s.t.Fatalf("unknown operation %s", w[0])
	}
	s.send(m, label, req)
}

// context returns a request context based on store m's view of the region.
func (s *script) context(m *machine, id uint64, key []byte) *kvrpcpb.Context {
	for _, v := range m.node.Peers() {
		if v.Region.GetId() == id || (id == 0 && v.Initialized && region.Contains(v.Region, key)) {
			return &kvrpcpb.Context{
				RegionId:    v.Region.GetId(),
				RegionEpoch: v.Region.GetRegionEpoch(),
				Peer:        &metapb.Peer{Id: v.Peer, StoreId: uint64(m.id)},
			}
		}
	}
	return &kvrpcpb.Context{RegionId: id, Peer: &metapb.Peer{StoreId: uint64(m.id)}, RegionEpoch: &metapb.RegionEpoch{}}
}

// admin sends an admin request to the store given by on=, or to the region's leader.
func (s *script) admin(d *datadriven.TestData) {
	var id uint64
	d.ScanArgs(s.t, "region", &id)
	m, view := s.leader(d, id)
	ctx := s.context(m, id, nil)
	a := &ordealpb.AdminRequest{Context: ctx}
	label := d.Cmd
	switch d.Cmd {
	case "split":
		c := &ordealpb.SplitRequest{RightDerive: d.HasArg("right")}
		for _, arg := range d.CmdArgs {
			if arg.Key == "key" {
				for _, key := range arg.Vals {
					c.SplitKeys = append(c.SplitKeys, s.boundary(key))
				}
				label = "split at " + strings.Join(arg.Vals, " ")
			}
		}
		a.Body = &ordealpb.AdminRequest_Split{Split: c}
		if d.HasArg("by-pd") {
			s.sendPDCommand(m.id, &pdpb.RegionHeartbeatResponse{
				RegionId:    view.Region.GetId(),
				RegionEpoch: view.Region.GetRegionEpoch(),
				SplitRegion: &pdpb.SplitRegion{Keys: c.SplitKeys},
			})
			return
		}
	case "merge":
		var into uint64
		d.ScanArgs(s.t, "into", &into)
		_, target := s.leader(&datadriven.TestData{}, into)
		if d.HasArg("seen-by") {
			var by string
			d.ScanArgs(s.t, "seen-by", &by)
			target = s.view(s.machine(s.node(by)), into)
		}
		a.Body = &ordealpb.AdminRequest_Merge{Merge: &ordealpb.MergeRequest{Target: target.Region}}
		label = fmt.Sprintf("merge region %d into %d", id, into)
	case "check":
		a.Body = &ordealpb.AdminRequest_ConsistencyCheck{ConsistencyCheck: &ordealpb.ConsistencyCheckRequest{}}
	case "transfer":
		var to string
		d.ScanArgs(s.t, "to", &to)
		peer := region.FindPeer(view.Region, uint64(s.node(to)))
		a.Body = &ordealpb.AdminRequest_TransferLeader{TransferLeader: &ordealpb.TransferLeaderRequest{Peer: peer}}
		label = "transfer to " + to
	case "change":
		c, what := s.parseConfChange(d, view.Region)
		label = what
		if d.HasArg("by-pd") {
			s.sendConfChange(m.id, view.Region, c)
			return
		}
		a.Body = &ordealpb.AdminRequest_ChangePeerV2{ChangePeerV2: c}
		if len(c.GetChanges()) == 1 && !c.GetExplicitLeave() {
			a.Body = &ordealpb.AdminRequest_ChangePeer{ChangePeer: c.GetChanges()[0]}
		}
	}
	s.send(m, label, &ordealpb.Request{Body: &ordealpb.Request_Admin{Admin: a}})
}

// boundary returns the region boundary just before a key.
func (s *script) boundary(key string) []byte {
	if s.cfg.Txn {
		return mvcc.Encode([]byte(key))
	}
	return []byte(key)
}

// parseConfChange parses any of add=sN, add-learner=sN (which also demotes) and remove=sN. peer=ID overrides
// the peer ID. explicit keeps the region in the joint configuration, and an empty change leaves it.
func (s *script) parseConfChange(d *datadriven.TestData, r *metapb.Region) (*ordealpb.ChangePeerV2Request, string) {
	kinds := map[string]pdpb.ConfChangeType{
		"add":         pdpb.ConfChangeType_AddNode,
		"add-learner": pdpb.ConfChangeType_AddLearnerNode,
		"remove":      pdpb.ConfChangeType_RemoveNode,
	}
	c := &ordealpb.ChangePeerV2Request{ExplicitLeave: d.HasArg("explicit")}
	var what []string
	for _, a := range d.CmdArgs {
		kind, ok := kinds[a.Key]
		if !ok {
			continue
		}
		peer := &metapb.Peer{StoreId: uint64(s.node(a.Vals[0]))}
		on := region.FindPeer(r, peer.GetStoreId())
		switch {
		case d.HasArg("peer"):
			d.ScanArgs(s.t, "peer", &peer.Id)
		case on != nil:
			peer.Id = on.GetId()
		default:
			peer.Id = s.pd.allocID()
		}
		c.Changes = append(c.Changes, &ordealpb.ChangePeerRequest{ChangeType: kind, Peer: peer})
		what = append(what, a.Key+" "+a.Vals[0])
	}
	if len(what) == 0 {
		return c, "leave"
	}
	return c, strings.Join(what, " ")
}

// view returns a store's view of a region.
func (s *script) view(m *machine, id uint64) *event.Peer {
	for _, v := range m.node.Peers() {
		if v.Region.GetId() == id {
			return &v
		}
	}
	s.t.Fatalf("s%d has no region %d", m.id, id)
	return nil
}

// leader returns the region's leader with the highest term among the running stores.
func (s *script) leader(d *datadriven.TestData, id uint64) (*machine, *event.Peer) {
	on := ""
	d.MaybeScanArgs(s.t, "on", &on)
	where, best := s.findLeader(id, on)
	if best == nil {
		d.Fatalf(s.t, "region %d has no leader", id)
	}
	return where, best
}

// findLeader returns the store and peer of a region's leader, or of the store named by on. Both are nil
// if there is none.
func (s *script) findLeader(id uint64, on string) (where *machine, best *event.Peer) {
	for _, m := range s.machines {
		if m.down || (on != "" && s.node(on) != m.id) {
			continue
		}
		for _, v := range m.node.Peers() {
			if v.Region.GetId() == id && (on != "" || v.Leader) && (best == nil || v.Term > best.Term) {
				best = &v
				where = m
			}
		}
	}
	return where, best
}
