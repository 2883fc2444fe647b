package store

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"time"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A raw cluster keeps no old versions, so its backup reads from views that the stores have opened
// while no region changed: a cut. The stores only hold writes, keep views and describe their replicas.
// The client proves from those descriptions that the views are a cut (system/backup/cut.go), so a hold
// that ends early costs an attempt, and no consistency.

const (
	// cutDelayMax is the time after which a hold that has delayed a write ends, at the next tick.
	cutDelayMax = 700 * time.Millisecond
	// cutHoldMax is the time after which any hold ends.
	cutHoldMax = 10 * time.Second
	// cutIdleMax is the time after which a store closes a view that nobody reads.
	cutIdleMax = 2 * time.Minute
	// cutsMax limits the open views.
	cutsMax = 4
	// cutListMax limits the replicas in a response to LIST.
	cutListMax = 512
)

// cuts serves the steps of cuts.
type cuts struct {
	*shared
	// hold is the request that holds writes until holdEnd, or nil.
	hold    *ordealpb.CutRequest `restart:"volatile"`
	holdEnd world.Time           `restart:"volatile"`
	open    []*cutView           `restart:"volatile"`
}

// cutView is the store's data as of a cut.
type cutView struct {
	id, attempt uint64
	view        *engine.View
	// replicas describes the replicas in the view.
	replicas []*ordealpb.CutResponse_Replica
	lastUsed world.Time
}

// serve responds to a step of a cut.
func (s *cuts) serve(req *request, step *ordealpb.CutRequest) {
	if to := req.body.GetAdmin().GetContext().GetPeer().GetStoreId(); to != s.cfg.StoreID {
		s.ops.replyError(req, nil, region.StoreNotMatch(to, s.cfg.StoreID))
		return
	}
	result, err := s.perform(step)
	resp := &ordealpb.AdminResponse{Cut: result}
	if err != nil {
		resp = &ordealpb.AdminResponse{Error: err.Error()}
	}
	s.ops.reply(req, &ordealpb.Response{Body: &ordealpb.Response_Admin{Admin: resp}})
}

// perform executes a step of a cut.
func (s *cuts) perform(step *ordealpb.CutRequest) (*ordealpb.CutResponse, error) {
	switch {
	case s.cfg.Txn:
		return nil, errors.New("a transactional cluster is read at a timestamp")
	case s.store().IsRejoining():
		return nil, errors.New("the store has yet to confirm that its data is the latest")
	}
	if v := s.find(step.GetId()); v != nil {
		v.lastUsed = s.now
	}
	switch step.GetStep() {
	case ordealpb.CutRequest_HOLD:
		// A hold is never extended, so that no write waits for two.
		if s.hold != nil && s.hold.GetId() != step.GetId() {
			return nil, errors.New("another backup is starting")
		}
		if s.hold == nil {
			s.hold, s.holdEnd = step, s.now.Add(cutHoldMax)
		}
	case ordealpb.CutRequest_OPEN:
		return s.openView(step)
	case ordealpb.CutRequest_RELEASE:
		s.release(step.GetId())
	case ordealpb.CutRequest_PROBE:
		return s.probe(step), nil
	case ordealpb.CutRequest_READ, ordealpb.CutRequest_LIST:
		return s.read(step)
	case ordealpb.CutRequest_CLOSE:
		s.release(step.GetId())
		s.closeViews(func(v *cutView) bool { return v.id == step.GetId() })
	}
	return &ordealpb.CutResponse{}, nil
}

// holds reports whether p must propose no writes, and nothing else that can wait.
func (s *cuts) holds(p *peer) bool {
	return s.hold != nil && p.group.IsLeader() && overlapsCut(p.region, s.hold)
}

// delaysWrites is like holds for a peer with queued writes. It starts the time for which they may wait.
func (s *cuts) delaysWrites(p *peer) bool {
	if !s.holds(p) {
		return false
	}
	s.holdEnd = min(s.holdEnd, s.now.Add(cutDelayMax))
	return true
}

// overlapsCut reports whether a region has keys in the range of a step.
func overlapsCut(r *metapb.Region, step *ordealpb.CutRequest) bool {
	return region.Overlaps(r.GetStartKey(), r.GetEndKey(), step.GetStartKey(), step.GetEndKey())
}

// release ends the hold of a cut, if it has one.
func (s *cuts) release(id uint64) {
	if s.hold == nil || s.hold.GetId() != id {
		return
	}
	s.hold = nil
	for _, p := range s.sortedPeers {
		if len(p.ops) > 0 {
			s.store().markReady(p)
		}
	}
}

// tick ends the holds and the views that their clients have abandoned.
func (s *cuts) tick() {
	if s.now >= s.holdEnd {
		s.release(s.hold.GetId())
	}
	s.closeViews(func(v *cutView) bool { return s.now.Sub(v.lastUsed) > cutIdleMax })
}

// closeViews closes the views for which isDone returns true.
func (s *cuts) closeViews(isDone func(*cutView) bool) {
	for _, v := range xslices.Filter(s.open, isDone) {
		v.view.Close()
	}
	s.open = slices.DeleteFunc(s.open, isDone)
}

// find returns the view of a cut, or nil.
func (s *cuts) find(id uint64) *cutView {
	return xslices.Find(s.open, func(v *cutView) bool { return v.id == id })
}

// openView opens the view of a cut, unless the step repeats an attempt or has been overtaken.
func (s *cuts) openView(step *ordealpb.CutRequest) (*ordealpb.CutResponse, error) {
	v := s.find(step.GetId())
	if v == nil || v.attempt < step.GetAttempt() {
		s.closeViews(func(old *cutView) bool { return old == v })
		if len(s.open) == cutsMax {
			// Interrupted backups must not block the next one. A running one reads all the time.
			idlest := slices.MinFunc(s.open, func(a, b *cutView) int { return int(a.lastUsed.Sub(b.lastUsed)) })
			s.closeViews(func(old *cutView) bool { return old == idlest })
		}
		s.store().commit() // the view must include every applied entry
		v = &cutView{
			id:       step.GetId(),
			attempt:  step.GetAttempt(),
			view:     s.eng.View(),
			replicas: s.describeReplicas(step),
			lastUsed: s.now,
		}
		s.open = append(s.open, v)
	}
	isListed := func(r *ordealpb.CutResponse_Replica) bool {
		return !step.GetBrief() || r.GetFrozen() || r.GetAppliedIndex() < r.GetLastIndex()
	}
	return &ordealpb.CutResponse{Replicas: xslices.Filter(v.replicas, isListed)}, nil
}

// probe describes the logs as they are now. A brief step leaves the result in its view, for LIST.
func (s *cuts) probe(step *ordealpb.CutRequest) *ordealpb.CutResponse {
	if !step.GetBrief() {
		return &ordealpb.CutResponse{Replicas: s.describeReplicas(step)}
	}
	v := s.find(step.GetId())
	if v == nil || v.attempt != step.GetAttempt() {
		return &ordealpb.CutResponse{}
	}
	for _, r := range v.replicas {
		r.LastIndex = math.MaxUint64 // a replica that is gone vouches for nothing
		if p := s.peers[r.GetRegion().GetId()]; p != nil && p.meta.GetId() == r.GetPeerId() && takesPartInCuts(p) {
			r.LastIndex = p.group.LastIndex()
		}
	}
	return &ordealpb.CutResponse{More: true}
}

// takesPartInCuts reports whether p's data and log count for its region.
func takesPartInCuts(p *peer) bool { return p.isMember() && p.quarantine == trusted }

// describeReplicas describes the members of the regions that overlap the range of a step.
func (s *cuts) describeReplicas(step *ordealpb.CutRequest) []*ordealpb.CutResponse_Replica {
	isListed := func(p *peer) bool { return takesPartInCuts(p) && overlapsCut(p.region, step) }
	return xslices.Select(s.sortedPeers, isListed, func(p *peer) *ordealpb.CutResponse_Replica {
		return &ordealpb.CutResponse_Replica{
			Region:       p.region,
			PeerId:       p.meta.GetId(),
			AppliedIndex: p.applied.Index,
			LastIndex:    p.group.LastIndex(),
			Frozen:       p.isMerging(),
		}
	})
}

// read returns a page of the view of a cut: some replicas, or the first pairs of a range within the
// limits of one scan.
func (s *cuts) read(step *ordealpb.CutRequest) (*ordealpb.CutResponse, error) {
	v := s.find(step.GetId())
	if v == nil || v.attempt != step.GetAttempt() {
		return nil, errors.New("the store no longer has the view of this backup")
	}
	if step.GetStep() == ordealpb.CutRequest_LIST {
		rest := v.replicas[min(step.GetOffset(), uint64(len(v.replicas))):]
		return &ordealpb.CutResponse{Replicas: rest[:min(len(rest), cutListMax)], More: len(rest) > cutListMax}, nil
	}
	page := &ordealpb.CutResponse{}
	size := 0
	lo, hi := engine.DataRange(step.GetStartKey(), step.GetEndKey())
	err := v.view.Scan(lo, hi, func(key, value []byte) bool {
		page.Pairs = append(page.Pairs,
			&ordealpb.KeyValue{Key: bytes.Clone(engine.UserKey(key)), Value: bytes.Clone(value)})
		size += len(key) + len(value)
		page.More = size >= s.cfg.ScanBytesMax || len(page.Pairs) >= region.ScanLimitMax
		return !page.More
	})
	return page, err
}
