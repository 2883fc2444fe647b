package ctl

import (
	"fmt"
	"strconv"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
)

// parseID parses the ID of a region, store or member.
func parseID(what, text string) (uint64, error) {
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil || id == 0 {
		return 0, &usageError{fmt.Sprintf("invalid ID %q: want a %s ID as listed by `ordeal ctl %ss`", text, what, what)}
	}
	return id, nil
}

// regionAndStore looks up the region in args[0] and parses the store ID in args[1].
func (s *session) regionAndStore(args []string) (*metapb.Region, uint64, error) {
	id, err := parseID("region", args[0])
	if err != nil {
		return nil, 0, err
	}
	store, err := parseID("store", args[1])
	if err != nil {
		return nil, 0, err
	}
	all, err := s.c.Regions()
	if err != nil {
		return nil, 0, err
	}
	for _, r := range all {
		if r.GetRegion().GetId() == id {
			return r.GetRegion(), store, nil
		}
	}
	return nil, 0, fmt.Errorf("%w: region %d not found", ErrNegative, id)
}

func split(s *session, args []string) error {
	key, err := s.regionKey(args[0])
	if err != nil {
		return err
	}
	parts, err := s.c.Split(key)
	if err != nil {
		return err
	}
	views := make([]regionView, len(parts))
	for i, r := range parts {
		_, leader, err := s.c.LocateRegion(r.GetStartKey())
		if err != nil {
			return err
		}
		views[i] = viewOf(&pdpb.Region{Region: r, Leader: leader})
	}
	return s.showRegions(views)
}

func transferLeader(s *session, args []string) error {
	r, store, err := s.regionAndStore(args)
	if err != nil {
		return err
	}
	to := region.FindPeer(r, store)
	if to == nil {
		return fmt.Errorf("%w: region %d has no replica on store %d", ErrNegative, r.GetId(), store)
	}
	if err := s.c.TransferLeader(r, to); err != nil {
		return err
	}
	return s.printOK()
}

func addPeer(s *session, args []string) error {
	r, store, err := s.regionAndStore(args)
	if err != nil {
		return err
	}
	id, err := s.c.AllocID()
	if err != nil {
		return err
	}
	return s.changePeer(r, pdpb.ConfChangeType_AddNode, &metapb.Peer{Id: id, StoreId: store})
}

func removePeer(s *session, args []string) error {
	r, store, err := s.regionAndStore(args)
	if err != nil {
		return err
	}
	m := region.FindPeer(r, store)
	if m == nil {
		return fmt.Errorf("%w: region %d has no replica on store %d", ErrNegative, r.GetId(), store)
	}
	return s.changePeer(r, pdpb.ConfChangeType_RemoveNode, m)
}

func (s *session) changePeer(r *metapb.Region, how pdpb.ConfChangeType, m *metapb.Peer) error {
	if _, err := s.c.ChangePeer(r, how, m); err != nil {
		return err
	}
	return s.printOK()
}

// startOperator asks PD to start an operator and prints its description.
func (s *session) startOperator(req *ordealpb.OperatorRequest) error {
	what, err := s.c.AddOperator(req)
	if err != nil {
		return err
	}
	return s.print(map[string]string{"operator": what}, func() { fmt.Fprintln(s.Out, "started:", what) })
}

func merge(s *session, args []string) error {
	from, err := parseID("region", args[0])
	if err != nil {
		return err
	}
	into, err := parseID("region", args[1])
	if err != nil {
		return err
	}
	return s.startOperator(&ordealpb.OperatorRequest{RegionId: from, What: &ordealpb.OperatorRequest_MergeInto{MergeInto: into}})
}

func movePeer(s *session, args []string) error {
	r, from, err := s.regionAndStore(args)
	if err != nil {
		return err
	}
	to, err := parseID("store", args[2])
	if err != nil {
		return err
	}
	return s.startOperator(&ordealpb.OperatorRequest{RegionId: r.GetId(), What: &ordealpb.OperatorRequest_Move{
		Move: &ordealpb.PeerMove{FromStore: from, ToStore: to},
	}})
}

func decommission(s *session, args []string) error { return s.removeStore(args[0], false) }

func recommission(s *session, args []string) error { return s.removeStore(args[0], true) }

func (s *session) removeStore(store string, cancel bool) error {
	id, err := parseID("store", store)
	if err != nil {
		return err
	}
	if err := s.c.RemoveStore(id, cancel); err != nil {
		return err
	}
	return s.printOK()
}

func schedulers(s *session, args []string) error {
	req := &ordealpb.PolicyRequest{}
	switch {
	case len(args) == 0:
	case len(args) == 2 && args[0] == "add":
		req.Change = &ordealpb.PolicyRequest_Add{Add: args[1]}
	case len(args) == 2 && args[0] == "remove":
		req.Change = &ordealpb.PolicyRequest_Remove{Remove: args[1]}
	default:
		return &usageError{"usage: ordeal ctl schedulers [add|remove NAME]"}
	}
	policy, err := s.c.Policy(req)
	if err != nil {
		return err
	}
	return s.print(policy.GetSchedulers(), func() {
		for _, name := range policy.GetSchedulers() {
			fmt.Fprintln(s.Out, name)
		}
	})
}
