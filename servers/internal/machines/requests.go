package machines

import (
	"context"
	"sync"
	"time"

	"ordeal/nemesis/target"
	"ordeal/servers/internal/live"
	"ordeal/world"
)

// postponeTimeout is the time within which an adapter's call must postpone its announcement. The
// request otherwise counts as sent.
const postponeTimeout = time.Millisecond

// Request runs a call of the adapter, and notifies the faults that wait for state whenever the call has
// sent its request; see servers.PostponeAnnouncement. roles names the nodes that take part. Unless the
// request changes a region, the store that receives it replaces roles.Store.
func (s *Cluster) Request(
	ctx context.Context, state string, roles target.Match, call func(context.Context) error,
) error {
	announcer := &live.Announcer{Announce: func(receiver int) {
		seen := roles
		if id := world.NodeID(receiver); id != 0 && seen.Region == 0 && s.node(id).Role == target.RoleStore {
			seen.Store = id
		}
		s.states.observeMatch(state, seen)
	}}
	announceByDefault := sync.OnceFunc(func() {
		if !announcer.Postponed.Load() {
			announcer.Announce(0 /* receiver */)
		}
	})
	timer := time.AfterFunc(postponeTimeout, announceByDefault)
	defer timer.Stop()
	err := call(live.WithAnnouncer(ctx, announcer))
	announceByDefault()
	return err
}

// rolesOf returns the roles in a request to receiver that concerns peer.
func rolesOf(receiver, peer *Machine) target.Match {
	return target.Match{Store: world.NodeID(receiver.ID), Peer: world.NodeID(peer.ID)}
}
