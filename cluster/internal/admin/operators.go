package admin

import (
	"fmt"
	"time"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Order implements target.PDOperators.
func (a *Admin) Order(p world.Proc, o target.OperatorRequest) (string, error) {
	req := &ordealpb.OperatorRequest{RegionId: o.Region}
	switch o.Kind {
	case target.OperatorTransferLeader:
		req.What = &ordealpb.OperatorRequest_LeadFrom{LeadFrom: uint64(o.To)}
	case target.OperatorMovePeer:
		move := &ordealpb.PeerMove{FromStore: uint64(o.From), ToStore: uint64(o.To)}
		req.What = &ordealpb.OperatorRequest_Move{Move: move}
	case target.OperatorSplit:
		req.What = &ordealpb.OperatorRequest_Split{Split: true}
	case target.OperatorMerge:
		req.What = &ordealpb.OperatorRequest_MergeInto{MergeInto: o.Into}
	case target.OperatorScatter:
		req.What = &ordealpb.OperatorRequest_Scatter{Scatter: true}
	case target.OperatorCancel:
		req.What = &ordealpb.OperatorRequest_Cancel{Cancel: true}
	}
	return a.AdminClient(p).AddOperator(req)
}

// EvictLeaders implements target.PDOperators.
func (a *Admin) EvictLeaders(p world.Proc, n world.NodeID) error {
	add := &ordealpb.PolicyRequest_Add{Add: evictSchedulerName(n)}
	_, err := a.AdminClient(p).Policy(&ordealpb.PolicyRequest{Change: add})
	return err
}

// evictPause is how long a scheduler is paused before it is removed.
const evictPause = time.Minute

// AllowLeaders implements target.PDOperators. It pauses the scheduler before removing it, as a
// cautious operator would.
func (a *Admin) AllowLeaders(p world.Proc, n world.NodeID) error {
	name := evictSchedulerName(n)
	cl := a.AdminClient(p)
	pause := &ordealpb.SchedulerPause{Name: name, Milliseconds: uint64(evictPause / time.Millisecond)}
	// The pause fails if the scheduler does not exist, which is harmless.
	_, _ = cl.Policy(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Pause{Pause: pause}})
	remove := &ordealpb.PolicyRequest_Remove{Remove: name}
	_, err := cl.Policy(&ordealpb.PolicyRequest{Change: remove})
	return err
}

// evictSchedulerName returns the name of the scheduler that evicts leaders from store n.
func evictSchedulerName(n world.NodeID) string { return fmt.Sprintf("evict-leader-%d", n) }
