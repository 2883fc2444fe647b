package steps

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/system/kvclient"
	"ordeal/world"
)

var checkInvalidPlan = state.NewCheck("invalid recovery plan accepted",
	"A store votes only for a recovery plan that it can execute.")

// invalidPlans returns variants of a valid plan that the given store must reject.
func invalidPlans(valid *ordealpb.RecoveryPlan, store uint64) (all []*ordealpb.RecoveryPlan) {
	variant := func() *ordealpb.RecoveryPlan {
		plan := proto.CloneOf(valid)
		all = append(all, plan)
		return plan
	}
	variant().Attempt--
	// Only the store that supplies a region's data can check everything about that region.
	i := slices.IndexFunc(valid.GetRegions(), func(r *ordealpb.RecoveredRegion) bool {
		return r.GetSourceRegionId() != 0 && region.FindPeer(r.GetRegion(), store) != nil
	})
	if i < 0 {
		return all
	}
	variant().EndedRegions = nil
	variant().Regions[i].SourceRegionId += checks.FarFuture

	regionVariant := func() *metapb.Region { return variant().Regions[i].Region }
	regionVariant().Id = 0
	regionVariant().Id = valid.Regions[i].SourceRegionId
	regionVariant().RegionEpoch = nil
	regionVariant().Peers = nil
	regionVariant().Peers[0].Role = metapb.PeerRole_Learner
	empty := regionVariant()
	empty.StartKey = checks.Successor(empty.StartKey)
	empty.EndKey = empty.StartKey

	twin := proto.CloneOf(valid.Regions[i])
	twin.Region.Id += checks.FarFuture
	overlapping := variant()
	overlapping.Regions = append(overlapping.Regions, twin)
	return all
}

// planMutator is the caller of an administrator who sends each store invalid variants of a recovery
// plan before the plan itself.
type planMutator struct {
	kvclient.Caller
	// sent holds the variants by store. Each store receives those of one plan.
	sent map[world.NodeID][]*ordealpb.RecoveryPlan
}

// newPlanMutator returns a planMutator for p, and checks that no store accepts its variants.
func (d *disaster) newPlanMutator(p world.Proc) planMutator {
	m := planMutator{Caller: kvclient.ProcCaller(p), sent: map[world.NodeID][]*ordealpb.RecoveryPlan{}}
	event.On(&d.Observer.Stores.PlanPrepared, func(e event.PlanPrepared) {
		d.CountChecks(checkInvalidPlan, len(m.sent[e.Store]))
		i := slices.IndexFunc(m.sent[e.Store], func(plan *ordealpb.RecoveryPlan) bool {
			return proto.Equal(plan, e.Plan)
		})
		if i >= 0 {
			d.Violate(checkInvalidPlan, "%s voted for variant %d of invalidPlans", phrase.Store(e.Store), i)
		}
	})
	return m
}

// CallStore implements kvclient.Caller.
func (m planMutator) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	req, _ := call.(*ordealpb.AdminRequest)
	if valid := req.GetPrepareRecovery(); valid != nil && m.sent[to.Node] == nil {
		m.sent[to.Node] = invalidPlans(valid, uint64(to.Node))
		for _, plan := range m.sent[to.Node] {
			// The response proves nothing, because a store that has a plan acknowledges any other.
			invalid := wire.Wrap(&ordealpb.AdminRequest{Context: req.GetContext()}, plan)
			if _, err := m.Caller.CallStore(to, invalid, timeout); err != nil {
				return nil, err
			}
		}
	}
	return m.Caller.CallStore(to, call, timeout)
}
