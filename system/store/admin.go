package store

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
)

// onAdmin handles an admin request.
func (s *operations) onAdmin(p *peer, req request, a *ordealpb.AdminRequest) {
	if a.GetStatus() != nil {
		s.replyAdmin(&req, p, &ordealpb.AdminResponse{Regions: []*metapb.Region{p.region}, Status: p.status()})
		return
	}
	if stage := a.GetStage(); stage != nil {
		if req.local {
			stage = proto.CloneOf(stage)
		}
		progress, err := s.imports.stage(p, stage)
		resp := &ordealpb.AdminResponse{Stage: progress}
		if err != nil {
			resp = &ordealpb.AdminResponse{Error: err.Error()}
		}
		s.replyAdmin(&req, p, resp)
		return
	}
	if !p.group.IsLeader() {
		s.replyError(&req, p, region.NotLeader(p.region.GetId(), p.leader()))
		return
	}
	s.store().publishRequest(p, &req, a.GetContext())
	p.hibernation.noteActivity(s.ticks)
	if !keepsHibernating(p, a.GetCollectGarbage()) {
		s.store().markReady(p)
	}
	err := s.startAdmin(p, &req, a)
	switch err := err.(type) {
	case nil: // startAdmin has responded, or the response follows when the command is applied
	case regionError:
		s.replyError(&req, p, err.err)
	default:
		s.replyAdmin(&req, p, &ordealpb.AdminResponse{Error: err.Error()})
	}
}

// regionError is a retryable error: the request may succeed later or on another store. Any other
// error from an admin request means that the request is invalid.
type regionError struct{ err *errorpb.Error }

func (e regionError) Error() string { return e.err.GetMessage() }

// asError returns a region error as an error, or nil if there is none.
func asError(err *errorpb.Error) error {
	if err == nil {
		return nil
	}
	return regionError{err: err}
}

// startAdmin starts an admin request on the leader. The response is sent when the command is
// applied. If it returns an error, nothing was proposed.
func (s *operations) startAdmin(p *peer, req *request, a *ordealpb.AdminRequest) error {
	if s.cuts.holds(p) {
		return regionError{err: region.ServerIsBusy("a backup is starting")}
	}

	// Parts of the request are copied to the log, where anything unknown would stop every replica.
	a = proto.CloneOf(a)
	if err := wire.DropUnknown(a); err != nil {
		return err
	}

	// Check only the parts of the epoch that the command depends on.
	reshapes := a.GetSplit() != nil || a.GetMerge() != nil
	needsPeers := reshapes || a.GetChangePeer() != nil || a.GetChangePeerV2() != nil || a.GetIngest() != nil
	needsRange := reshapes || a.GetCollectGarbage() != nil || a.GetPutMissing() != nil || a.GetChecksum() != nil
	if !region.CheckEpoch(a.GetContext().GetRegionEpoch(), p.region.GetRegionEpoch(), needsPeers, needsRange) {
		return regionError{err: region.EpochNotMatch(p.region)}
	}

	switch b := a.GetBody().(type) {
	case *ordealpb.AdminRequest_Split:
		return s.splits.startSplit(p, req, b.Split)
	case *ordealpb.AdminRequest_ChangePeer:
		one := &ordealpb.ChangePeerV2Request{Changes: []*ordealpb.ChangePeerRequest{b.ChangePeer}}
		return s.membership.proposeConfChange(p, one, req)
	case *ordealpb.AdminRequest_ChangePeerV2:
		return s.membership.proposeConfChange(p, b.ChangePeerV2, req)
	case *ordealpb.AdminRequest_Merge:
		return s.merges.prepareMerge(p, b.Merge.GetTarget(), req)
	case *ordealpb.AdminRequest_ConsistencyCheck:
		return asError(s.hashes.proposeCheck(p, req))
	case *ordealpb.AdminRequest_CollectGarbage:
		return s.collectGarbage(p, req, b.CollectGarbage)
	case *ordealpb.AdminRequest_PutMissing:
		return s.putMissing(p, req, b.PutMissing.GetPairs())
	case *ordealpb.AdminRequest_Ingest:
		return s.imports.proposeIngest(p, req, b.Ingest)
	case *ordealpb.AdminRequest_Checksum:
		return s.checksum(p, req, b.Checksum)
	case *ordealpb.AdminRequest_TransferLeader:
		if err := s.membership.transferLeader(p, b.TransferLeader.GetPeer()); err != nil {
			return err
		}
		s.replyAdmin(req, p, &ordealpb.AdminResponse{Regions: []*metapb.Region{p.region}})
		return nil
	}
	return errors.New("admin request has no body that this build knows")
}

// adminCommand returns the command for an admin operation. The epoch is nil for an operation that
// is valid in any epoch.
func adminCommand(epoch *metapb.RegionEpoch, body proto.Message) *ordealpb.Command {
	return &ordealpb.Command{Epoch: epoch, Admin: wire.Wrap(&ordealpb.AdminCommand{}, body)}
}

// replyAdmin responds to an admin request, with p's applied position. p must not be nil.
func (s *operations) replyAdmin(req *request, p *peer, resp *ordealpb.AdminResponse) {
	s.reply(req, &ordealpb.Response{Body: &ordealpb.Response_Admin{Admin: resp}, ServedAt: s.logPosition(p)})
}

// status returns this replica's view of its region. Any replica reports it, so it may be stale.
func (p *peer) status() *ordealpb.RegionStatus {
	return &ordealpb.RegionStatus{
		Leader:          p.leader(),
		Term:            p.group.Term(),
		AppliedIndex:    p.applied.Index,
		CommitIndex:     p.group.CommitIndex(),
		TruncatedIndex:  p.group.Truncated().Index,
		ApproximateSize: p.size.bytes,
	}
}
