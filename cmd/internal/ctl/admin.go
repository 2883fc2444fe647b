package ctl

import (
	"cmp"
	"fmt"
	"strconv"

	"ordeal/harness"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
)

// parseID parses the ID of a region, store or member.
func parseID(what, text string) (uint64, error) {
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil || id == 0 {
		return 0, harness.Usagef("invalid ID %q: want a %s ID as listed by `ordeal ctl %ss`", text, what, what)
	}
	return id, nil
}

// withRegionAndStore adapts run to a subcommand whose first two arguments are a region, which it
// looks up, and the ID of a store.
func withRegionAndStore(run func(s *session, r *metapb.Region, store uint64, rest []string) error) func(*session, []string) error {
	return func(s *session, args []string) error {
		id, idErr := parseID("region", args[0])
		store, storeErr := parseID("store", args[1])
		if err := cmp.Or(idErr, storeErr); err != nil {
			return err
		}
		all, err := s.c.Regions()
		if err != nil {
			return err
		}
		if r := xslices.Find(all, func(r *pdpb.Region) bool { return r.GetRegion().GetId() == id }); r != nil {
			return run(s, r.GetRegion(), store, args[2:])
		}
		return fmt.Errorf("%w: region %d not found", ErrNegative, id)
	}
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

func transferLeader(s *session, r *metapb.Region, store uint64, _ []string) error {
	to := region.FindPeer(r, store)
	if to == nil {
		return fmt.Errorf("%w: region %d has no replica on store %d", ErrNegative, r.GetId(), store)
	}
	return s.confirm(s.c.TransferLeader(r, to))
}

func addPeer(s *session, r *metapb.Region, store uint64, _ []string) error {
	id, err := s.c.AllocID()
	if err != nil {
		return err
	}
	return s.changePeer(r, pdpb.ConfChangeType_AddNode, &metapb.Peer{Id: id, StoreId: store})
}

func removePeer(s *session, r *metapb.Region, store uint64, _ []string) error {
	m := region.FindPeer(r, store)
	if m == nil {
		return fmt.Errorf("%w: region %d has no replica on store %d", ErrNegative, r.GetId(), store)
	}
	return s.changePeer(r, pdpb.ConfChangeType_RemoveNode, m)
}

func (s *session) changePeer(r *metapb.Region, how pdpb.ConfChangeType, m *metapb.Peer) error {
	_, err := s.c.ChangePeer(r, how, m)
	return s.confirm(err)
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
	from, fromErr := parseID("region", args[0])
	into, intoErr := parseID("region", args[1])
	if err := cmp.Or(fromErr, intoErr); err != nil {
		return err
	}
	return s.startOperator(&ordealpb.OperatorRequest{RegionId: from, What: &ordealpb.OperatorRequest_MergeInto{MergeInto: into}})
}

func movePeer(s *session, r *metapb.Region, from uint64, rest []string) error {
	to, err := parseID("store", rest[0])
	if err != nil {
		return err
	}
	return s.startOperator(&ordealpb.OperatorRequest{RegionId: r.GetId(), What: &ordealpb.OperatorRequest_Move{
		Move: &ordealpb.PeerMove{FromStore: from, ToStore: to},
	}})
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
		return harness.Usagef("usage: ordeal ctl schedulers [add|remove NAME]")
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
