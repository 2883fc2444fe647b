package store

import (
	"bytes"
	"errors"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/system/mvcc"
)

// Old versions are removed from a region when somebody asks its leader for it, a part of the region at a time. The leader
// looks for them, and all replicas remove what it has found. The safe point goes through the log as well: from then on no
// replica serves a transaction that needs what is gone.

// garbageBytesMax is about how many bytes of a region one request looks at.
const garbageBytesMax = 1 << 20

// garbageState is what a peer knows of garbage in its region. Turns are those of the store.
type garbageState struct {
	// safePoint is the timestamp before which versions may be missing.
	safePoint uint64
	// written is the last turn that wrote to the region. began is the turn in which a search from its start on has begun, and
	// found says that it has come across anything that is garbage, or will be. none says that it has ended without.
	written, began uint64
	found, none    bool
	// next is where that search goes on.
	next []byte
}

// clean says whether a search would find nothing, whatever the safe point.
func (g *garbageState) clean() bool { return g.none && g.written < g.began }

// collectGarbage looks for garbage and locks, and proposes to remove the garbage.
//
// The command goes through the log even if it removes nothing: only a leader that nobody has replaced can commit it. So no lock
// is missed that was acknowledged before the request. Later ones belong to transactions that are not committed yet, and whose
// ends stay until another search has found the locks.
func (s *operations) collectGarbage(p *peer, req *request, c *ordealpb.CollectGarbageRequest) error {
	if !s.cfg.Txn {
		return errors.New("only a cluster for transactions has old versions")
	}
	if start := c.GetStartKey(); len(start) > 0 && !mvcc.IsBorder(start) && !mvcc.IsRecord(start) {
		return errors.New("start_key: want the border of a region, or next_key of the last answer")
	}
	if p.applied.Term != p.group.Term() {
		return regionError{region.ServerIsBusy("the new leader has yet to apply what earlier ones have committed")}
	}
	found, next, err := s.findGarbage(p, c)
	if err != nil {
		s.quarantines.readFailed(p, err)
		return regionError{region.ServerIsBusy("the data can't be read")}
	}
	cmd := &ordealpb.Command{Epoch: p.region.GetRegionEpoch(), Admin: &ordealpb.AdminCommand{
		Body: &ordealpb.AdminCommand_CollectGarbage{
			CollectGarbage: &ordealpb.CollectGarbageCommand{SafePoint: c.GetSafePoint(), Ops: found.Ops},
		},
	}}
	answer := &ordealpb.AdminResponse{Regions: []*metapb.Region{p.region}, Locks: found.Locks, NextKey: next}
	if err := s.propose(p, wire.Marshal(cmd), proposal{admin: req, answer: answer}); err != nil {
		return regionError{err}
	}
	return nil
}

// findGarbage looks through a part of the region, unless an earlier search has shown that there is nothing.
func (s *operations) findGarbage(p *peer, c *ordealpb.CollectGarbageRequest) (found mvcc.Garbage, next []byte, err error) {
	from, g := maxKey(c.GetStartKey(), p.region.GetStartKey()), &p.garbage
	if bytes.Equal(from, p.region.GetStartKey()) {
		if g.clean() {
			return found, nil, nil
		}
		g.began, g.found, g.none, g.next = s.turns, false, false, from
	}
	found, next, err = mvcc.FindGarbage(mvcc.Region{
		Snapshot: snapshot{s.eng}, Start: p.region.GetStartKey(), End: p.region.GetEndKey(), BytesMax: garbageBytesMax,
	}, from, c.GetSafePoint(), c.GetLocksUntil())
	if err == nil {
		g.found = g.found || found.Later || len(found.Ops) > 0 || !bytes.Equal(from, g.next)
		g.none, g.next = next == nil && !g.found, next
	}
	return found, next, err
}

// applyGarbage removes what the leader has found.
func (s *applier) applyGarbage(p *peer, epoch *metapb.RegionEpoch, c *ordealpb.CollectGarbageCommand, pr *proposal) {
	if !region.CheckEpoch(epoch, p.region.GetRegionEpoch(), false, true) {
		s.ops.failProposal(p, pr, region.EpochNotMatch(p.region))
		return
	}
	p.garbage.safePoint = max(p.garbage.safePoint, c.GetSafePoint())
	for _, op := range c.GetOps() {
		out, err := s.applyOp(p, op)
		if err != nil {
			s.ops.failProposal(p, pr, region.UndeterminedResult(err.Error()))
			s.quarantines.add(p, p.region, err.Error())
			return
		}
		if out.done {
			s.wrote(p, op)
		}
	}
	if pr != nil {
		s.answerAdmin(p, pr, pr.answer)
	}
}
