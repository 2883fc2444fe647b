package machines

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ordeal/harness"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

// A client waits after an error, so that a down node does not flood the history with failures. The
// pause is a fraction of the time for which its requests have been failing, within bounds.
const (
	errorPause        = 20 * time.Millisecond
	errorPauseMax     = 200 * time.Millisecond
	errorPauseDivisor = 16
)

// client is the workloads.Wrapper around an adapter's Client.
//
// It belongs to one proc. An adapter's calls block on real sockets, so Request makes them outside
// of the scheduler of procs, and the adapter need not know about package world.
type client struct {
	// Client is nil until Dial has succeeded.
	servers.Client
	// connected is set unless Client is nil or closed.
	connected bool
	// pinned is set by Pin.
	pinned  bool
	cluster *Cluster
	// proc is the proc of the workload that makes the requests.
	proc world.Proc
	// faults holds the faults of this client.
	faults *live.Client
	// node is the store that the client dials. It changes only if that store is no member.
	node *servers.Node
	// gateway is the node to which the adapter's client connects. It is usually node.
	gateway *servers.Node
	// failingSince is the time of the first of the current series of errors, or 0.
	failingSince world.Time
}

var _ workloads.Wrapper = (*client)(nil)

// Unwrap implements workloads.Wrapper.
func (c *client) Unwrap() workloads.KV { return c.Client }

// Request implements workloads.Wrapper. It dials if necessary, and calls f with a deadline while
// other procs run. A timeout of 0 selects Config.Timeout. f reports whether a write was
// acknowledged, which decides the moment of a power cut; see backend.PowerCutSyncDelay.
func (c *client) Request(timeout time.Duration, f func(context.Context) (bool, error)) (err error) {
	timeout = cmp.Or(timeout, c.cluster.cfg.Timeout)
	if c.node.IsAbsent() {
		c.Disconnect()
		members := NodesOf(c.cluster.Stores())
		c.node = members[c.node.ID%len(members)]
	}
	harness.Outside(c.proc, func() {
		c.faults.AwaitResume()
		defer c.faults.AwaitResume()
		err = wait.WithTimeout(timeout, func(ctx context.Context) error {
			ctx = live.WithClient(ctx, c.faults)
			if c.faults.Has(world.ClientKill) && c.Client != nil {
				return workloads.NoEffect(live.ErrKilled)
			}
			if !c.connected {
				c.gateway = gatewayOf(c.cluster.cfg.Adapter, c.node)
				conn, err := c.cluster.cfg.Adapter.Dial(ctx, c.node)
				if err != nil {
					return workloads.NoEffect(err)
				}
				c.Client = conn
				c.connected = true
			}
			if p, ok := c.Client.(harness.Pinner); ok && c.pinned {
				p.Pin()
			}
			wrote, err := f(ctx)
			if wrote {
				c.cluster.lastAck.Store(time.Now().UnixNano())
			}
			return err
		})
	})
	if err == nil || errors.Is(err, workloads.ErrUnconfirmed) {
		c.failingSince = 0
		return err
	}
	c.failingSince = cmp.Or(c.failingSince, c.proc.Now())
	pause := c.proc.Now().Sub(c.failingSince) / errorPauseDivisor
	c.proc.Sleep(min(max(errorPause, pause), errorPauseMax))
	return err
}

// HasHashTags implements workloads.HashTags.
func (c *client) HasHashTags() bool { return HasHashTags(c.cluster.cfg.Adapter) }

// HasHashTags reports whether the system computes the slot of a key from its hash tag.
func HasHashTags(a servers.Adapter) bool {
	shards, ok := servers.As[servers.Shards](a)
	if !ok {
		return false
	}
	slotOf := shards.Sharding().SlotOf
	return slotOf != nil && slotOf("{tag}a") == slotOf("tag") && slotOf("{tag}b") == slotOf("tag")
}

// Disconnect closes the adapter's client. The next request dials again.
func (c *client) Disconnect() {
	if c.connected {
		c.connected = false
		harness.Outside(c.proc, c.Close)
	}
}

// Pin implements harness.Pinner.
func (c *client) Pin() { c.pinned = true }

// gatewayOf returns the node to which the clients of a store connect.
func gatewayOf(a servers.Adapter, store *servers.Node) *servers.Node {
	if g, ok := servers.As[servers.Gateways](a); ok {
		return g.Gateway(store)
	}
	return store
}

// SharesGateway reports whether the clients of any of the stores connect to another store.
func SharesGateway(a servers.Adapter, stores []*Machine) bool {
	return slices.ContainsFunc(stores, func(m *Machine) bool {
		gateway := gatewayOf(a, m.Node)
		return gateway.ID != m.ID && gateway.Role == target.RoleStore
	})
}

// askedNode returns the ID of the node that is responsible if the last request of a client has
// failed, or 0 if no single node is. own is the node to which the client connects. c may be nil.
func askedNode(c servers.Client, own *servers.Node) uint64 {
	if r, ok := c.(servers.Router); ok {
		if address, ok := r.Asked(); ok {
			if asked := own.NodeAt(address); asked != nil {
				return uint64(asked.ID)
			}
			return 0
		}
	}
	if _, routes := c.(workloads.LogPositions); routes {
		return 0
	}
	return uint64(own.ID)
}

// Node returns the result of askedNode for the last request.
func (c *client) Node() uint64 { return askedNode(c.Client, c.gateway) }

// Receiver returns the node to which the last request has finally gone, or 0 if that is unknown.
func (c *client) Receiver() uint64 {
	if r, ok := c.Client.(servers.Redirected); !ok || !r.Redirected() {
		return c.Node()
	}
	if r, ok := c.Client.(servers.Receiver); ok {
		if n := c.gateway.NodeAt(r.Receiver()); n != nil {
			return uint64(n.ID)
		}
	}
	return 0
}

// RedirectedToLeader reports whether the system has no shards, and the last request went to another node
// than the client's own. workloads.FinalReads then omits reads that would only be repeated.
func (c *client) RedirectedToLeader() bool {
	r, ok := c.Client.(servers.Redirected)
	return ok && c.cluster.shards == nil && r.Redirected()
}

// Positions implements workloads.LogPositions. Unless the adapter's client reports positions, only
// the node and the revision are known.
func (c *client) Positions() []workloads.LogPosition {
	if own, ok := c.Client.(workloads.LogPositions); ok {
		return own.Positions()
	}
	position := workloads.LogPosition{Store: uint64(c.gateway.ID)}
	if r, ok := c.Client.(servers.Redirected); (ok && r.Redirected()) || c.gateway.Role != target.RoleStore {
		position.Store = 0
	}
	if r, ok := c.Client.(workloads.Revisions); ok {
		position.Revision = r.Revision()
	}
	return []workloads.LogPosition{position}
}

// clientFaults implements target.ClientFaults.
type clientFaults struct {
	cluster *Cluster

	// mu guards clients.
	mu sync.Mutex
	// clients is indexed by live.Client.Index.
	clients []*live.Client
}

// client returns the state of a client. Those of all workloads with the same index share it.
func (s *clientFaults) client(i int) *live.Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.clients) <= i {
		index := len(s.clients)
		attach := func() { s.cluster.links.attach(world.NodeID(network.Client(index))) }
		s.clients = append(s.clients, &live.Client{Index: index, Attach: attach})
	}
	return s.clients[i]
}

// DisturbClient implements target.ClientFaults.
func (s *clientFaults) DisturbClient(i int, f world.ClientFault) error {
	s.client(i).Disturb(f)
	return s.cluster.links.disturbClient(world.NodeID(network.Client(i)), f)
}

// HealClient implements target.ClientFaults.
func (s *clientFaults) HealClient(i int, kind world.ClientFaultKind) (affected uint64) {
	return s.client(i).Heal(kind) + s.cluster.links.healClient(world.NodeID(network.Client(i)), kind)
}

// end releases the clients and the connections that faults still hold at the end of the run.
func (s *clientFaults) end() {
	for _, c := range s.clients {
		c.Heal(world.ClientPause)
		c.Disturb(world.ClientFault{Kind: world.ClientKill})
	}
}
