package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"

	"ordeal/cluster/daemon"
	"ordeal/harness/runs"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
)

// parseID parses the ID of a region, store or member. It returns a usage error unless text is a
// positive decimal number. kind plus "s" must be the subcommand that lists such IDs, because the
// error refers to it.
func parseID(kind, text string) (uint64, error) {
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil || id == 0 {
		return 0, runs.Usagef("invalid ID %q: want a %s ID as listed by `ordeal ctl %ss`", text, kind, kind)
	}
	return id, nil
}

// withRegionAndStore adapts run to a subcommand whose first two arguments are a region, which it
// looks up, and the ID of a store. The result is negative if PD does not list the region. The store
// is not looked up. rest holds the arguments after those two.
func withRegionAndStore(
	run func(inv *invocation, r *metapb.Region, store uint64, rest []string) error,
) func(*invocation, []string) error {
	return func(inv *invocation, args []string) error {
		id, idErr := parseID("region", args[0])
		store, storeErr := parseID("store", args[1])
		if err := cmp.Or(idErr, storeErr); err != nil {
			return err
		}
		all, err := inv.kv.Regions()
		if err != nil {
			return err
		}
		r := xslices.Find(all, func(r *pdpb.Region) bool { return r.GetRegion().GetId() == id })
		if r == nil {
			return negativef("region %d not found", id)
		}
		return run(inv, r.GetRegion(), store, args[2:])
	}
}

// split splits the region that holds a key at that key, and prints the resulting regions.
func split(inv *invocation, args []string) error {
	key, err := inv.regionKey(args[0])
	if err != nil {
		return err
	}
	parts, err := inv.kv.Split(key)
	if err != nil {
		return err
	}

	// The result of a split names no leaders, so each part is looked up.
	views := make([]regionView, len(parts))
	for i, r := range parts {
		_, leader, err := inv.kv.LocateRegion(r.GetStartKey())
		if err != nil {
			return err
		}
		views[i] = viewOf(&pdpb.Region{Region: r, Leader: leader})
	}
	return inv.showRegions(views)
}

// transferLeader asks the leader of r to hand over to its replica on the store.
// The result is negative if r has no replica there.
func transferLeader(inv *invocation, r *metapb.Region, store uint64, _ []string) error {
	to := region.FindPeer(r, store)
	if to == nil {
		return negativef("region %d has no replica on store %d", r.GetId(), store)
	}
	err := inv.kv.TransferLeader(r, to)
	return inv.confirm(err)
}

// addPeer adds a voter on the store, with a new peer ID from PD.
func addPeer(inv *invocation, r *metapb.Region, store uint64, _ []string) error {
	id, err := inv.kv.AllocID()
	if err != nil {
		return err
	}
	_, err = inv.kv.AddVoter(r, &metapb.Peer{Id: id, StoreId: store})
	return inv.confirm(err)
}

// removePeer removes the replica of r on the store. The result is negative if there is none.
func removePeer(inv *invocation, r *metapb.Region, store uint64, _ []string) error {
	peer := region.FindPeer(r, store)
	if peer == nil {
		return negativef("region %d has no replica on store %d", r.GetId(), store)
	}
	if err := inv.confirmPeerRemoval(r, peer); err != nil {
		return err
	}
	_, err := inv.kv.RemovePeer(r, peer)
	return inv.confirm(err)
}

// startOperator asks PD to start an operator and prints its description. It does not wait for the
// operator to finish.
func (inv *invocation) startOperator(req *ordealpb.OperatorRequest) error {
	operator, err := inv.kv.AddOperator(req)
	if err != nil {
		return err
	}
	return inv.print(map[string]string{"operator": operator}, func() { fmt.Fprintln(inv.Out, "started:", operator) })
}

// merge starts an operator that merges the region args[0] into the region args[1].
func merge(inv *invocation, args []string) error {
	from, fromErr := parseID("region", args[0])
	target, targetErr := parseID("region", args[1])
	if err := cmp.Or(fromErr, targetErr); err != nil {
		return err
	}
	return inv.startOperator(&ordealpb.OperatorRequest{
		RegionId: from,
		What:     &ordealpb.OperatorRequest_MergeInto{MergeInto: target},
	})
}

// movePeer starts an operator that moves the replica of r from one store to the store rest[0].
func movePeer(inv *invocation, r *metapb.Region, from uint64, rest []string) error {
	to, err := parseID("store", rest[0])
	if err != nil {
		return err
	}
	return inv.startOperator(&ordealpb.OperatorRequest{
		RegionId: r.GetId(),
		What:     &ordealpb.OperatorRequest_Move{Move: &ordealpb.PeerMove{FromStore: from, ToStore: to}},
	})
}

// schedulers optionally adds, removes or pauses a scheduler of PD, and prints the resulting list.
func schedulers(inv *invocation, args []string) error {
	req := &ordealpb.PolicyRequest{}
	switch {
	case len(args) == 0:
		// A request without a change only reads the policy.
	case len(args) == 2 && args[0] == "add":
		req.Change = &ordealpb.PolicyRequest_Add{Add: args[1]}
	case len(args) == 2 && args[0] == "remove":
		req.Change = &ordealpb.PolicyRequest_Remove{Remove: args[1]}
	case len(args) == 3 && args[0] == "pause":
		d, err := time.ParseDuration(args[2])
		if err != nil || d < 0 {
			return runs.Usagef("invalid duration %q: want one such as 10m, or 0 to resume", args[2])
		}
		pause := &ordealpb.SchedulerPause{Name: args[1], Milliseconds: uint64(d.Milliseconds())}
		req.Change = &ordealpb.PolicyRequest_Pause{Pause: pause}
	default:
		return runs.Usagef("usage: ordeal ctl schedulers [add NAME | remove NAME | pause NAME DURATION]")
	}
	policy, err := inv.kv.Policy(req)
	if err != nil {
		return err
	}
	return inv.print(policy.GetSchedulers(), func() {
		for _, name := range policy.GetSchedulers() {
			fmt.Fprintln(inv.Out, name)
		}
	})
}

// clusterVersion optionally holds or releases the cluster version, and prints the versions of the
// cluster and its nodes.
func clusterVersion(inv *invocation, args []string) error {
	if len(args) > 0 {
		if args[0] != "hold" && args[0] != "release" {
			return runs.Usagef("unknown argument %q; usage: ordeal ctl version [hold|release]", args[0])
		}
		if _, err := inv.kv.HoldVersion(args[0] == "hold"); err != nil {
			return err
		}
	}

	view, err := inv.status.View(inv.ctx, inv.Topology.PD, "")
	if err != nil {
		return err
	}
	if inv.JSON {
		return inv.print(view.Versions, nil)
	}

	fmt.Fprintln(inv.Out, "cluster", formatVersion(view.Versions))
	header := []any{"node", "supports", "runs at"}
	return printTable(inv, view.Versions.Nodes, header, func(v daemon.NodeVersions) []any {
		switch {
		case v.Refused:
			return []any{v.Name, v.Build(), "refused"}
		case v.Knows == 0:
			return []any{v.Name, v.Build(), "unknown"}
		}
		return []any{v.Name, v.Build(), v.Knows}
	})
}

// formatVersion formats the cluster version, and its hold if a node supports a higher one.
func formatVersion(v daemon.VersionsView) string {
	isNewer := func(n daemon.NodeVersions) bool { return n.Supports.Newest > v.Cluster }
	if v.Held && slices.ContainsFunc(v.Nodes, isNewer) {
		return fmt.Sprintf("version %d (held)", v.Cluster)
	}
	return fmt.Sprintf("version %d", v.Cluster)
}

// compactionView is the result of compacting one store.
type compactionView struct {
	// Store is the store's ID.
	Store uint64 `json:"store"`
	daemon.Compaction
}

// compact compacts the given stores, or all of them. It takes one store at a time, so that at most
// one replica of a region is slowed down. A failure does not stop the other stores.
func compact(inv *invocation, args []string) error {
	chosen, err := inv.selectStores(args)
	if err != nil {
		return err
	}

	views := []compactionView{} // JSON shows [] rather than null
	var failures []error
	for _, st := range chosen {
		at := daemon.StoreAddrs(st)
		fmt.Fprintf(inv.Progress, "compacting store %d\n", at.ID)
		result, err := inv.status.Compact(inv.ctx, at.Clients)
		if err != nil {
			failures = append(failures, fmt.Errorf("compact store %d at %s: %w", at.ID, at.Clients, err))
			continue
		}
		views = append(views, compactionView{Store: at.ID, Compaction: result})
	}

	err = printTable(inv, views, []any{"store", "before", "after"}, func(v compactionView) []any {
		return []any{v.Store, humanize.IBytes(v.BeforeBytes), humanize.IBytes(v.AfterBytes)}
	})
	return errors.Join(append(failures, err)...)
}

// selectStores returns the stores with the given IDs, or without IDs, all that were not removed.
// The result is negative if an ID is unknown or belongs to a removed store.
func (inv *invocation) selectStores(ids []string) ([]*metapb.Store, error) {
	all, err := inv.kv.Stores()
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(st *metapb.Store) bool { return st.GetState() == metapb.StoreState_Tombstone })
	if len(ids) == 0 {
		return all, nil
	}

	var chosen []*metapb.Store
	for _, text := range ids {
		id, err := parseID("store", text)
		if err != nil {
			return nil, err
		}
		st := xslices.Find(all, func(st *metapb.Store) bool { return st.GetId() == id })
		if st == nil {
			return nil, negativef("store %d does not exist or was removed", id)
		}
		chosen = append(chosen, st)
	}
	return chosen, nil
}
