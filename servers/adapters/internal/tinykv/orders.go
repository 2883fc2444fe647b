package tinykv

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"ordeal/servers"
)

// order is a leader transfer or a change of peers that awaits a heartbeat of its region.
type order struct {
	role   servers.ShardRole
	region uint64
	// confVersion identifies the peers for which the order was chosen.
	confVersion uint64
	// peer is the new leader, the new peer or the one to remove. Only a new peer has its ID set.
	peer peer
}

// responseTo returns the response that gives the order to the sender of a heartbeat. It returns an
// error if the order does not suit the region's peers, because the scheduler would never send it.
func (o order) responseTo(heartbeat regionStatus) (heartbeatResponse, error) {
	r := heartbeat.Region
	response := heartbeatResponse{Header: heartbeat.Header, Region: r.ID, Epoch: r.Epoch, Leader: heartbeat.Leader}
	existing, exists := r.peerOn(o.peer.Store)
	switch {
	case r.Epoch.ConfVersion != o.confVersion:
		return response, errors.New("the region's peers have changed")
	case o.role == servers.AddReplica && !exists:
		response.Change = &peerChange{Peer: o.peer}
	case o.role == servers.RemoveReplica && exists && len(r.Peers) > 1:
		response.Change = &peerChange{Peer: existing, Remove: true}
	case o.role == servers.TransferShard && exists:
		response.Transfer = &transfer{Peer: existing}
	default:
		return response, fmt.Errorf("%s on store %d does not suit the peers %v", o.role, o.peer.Store, r.Peers)
	}
	return response, nil
}

// orders holds the orders that await a heartbeat. It is safe for concurrent use.
type orders struct {
	// mu guards pending.
	mu sync.Mutex
	// pending has one entry for each call of submit that is waiting, the oldest first.
	pending []*pendingOrder
}

// pendingOrder is an order, and the way to its caller.
type pendingOrder struct {
	order
	// result receives one value, and has the capacity for it.
	result chan error
}

// submit waits until the order has been sent. It withdraws the order when ctx ends.
func (q *orders) submit(ctx context.Context, o order) error {
	mine := &pendingOrder{order: o, result: make(chan error, 1)}
	q.mu.Lock()
	q.pending = append(q.pending, mine)
	q.mu.Unlock()
	select {
	case err := <-mine.result:
		return err
	case <-ctx.Done():
		q.take(func(p *pendingOrder) bool { return p == mine })
		return fmt.Errorf("wait for a heartbeat of region %d: %w", o.region, ctx.Err())
	}
}

// take removes and returns the oldest order for which match returns true, or nil.
func (q *orders) take(match func(*pendingOrder) bool) *pendingOrder {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.IndexFunc(q.pending, match)
	if i < 0 {
		return nil
	}
	found := q.pending[i]
	q.pending = slices.Delete(q.pending, i, i+1)
	return found
}

// deliver calls send with an order for the region of a heartbeat, if there is one. A leader that has
// missed a change of peers gets none.
func (q *orders) deliver(heartbeat regionStatus, send func(encoded) error) {
	o := q.take(func(p *pendingOrder) bool {
		return p.region == heartbeat.Region.ID && p.confVersion <= heartbeat.Region.Epoch.ConfVersion
	})
	if o == nil {
		return
	}
	response, err := o.responseTo(heartbeat)
	if err == nil {
		err = send(encode(response))
	}
	o.result <- err
}
