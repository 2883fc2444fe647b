package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/gomodule/redigo/redis"

	"ordeal/servers"
)

// clusterClient adds the administration of Redis Cluster.
type clusterClient struct{ *client }

// mastersMin is the number of masters that can elect the successor of one of them.
const mastersMin = 3

// mastersOf returns the number of masters in a cluster of the given size. The other nodes are replicas.
func mastersOf(nodes int) int { return max(min(nodes, mastersMin), nodes/2) }

// initialSlots returns the slots that the master with a zero-based index gets at first.
func initialSlots(index, masters int) servers.SlotRange {
	return servers.SlotRange{First: index * slotCount / masters, Last: (index+1)*slotCount/masters - 1}
}

// addressOf returns the address at which a store serves clients. It performs no I/O.
func addressOf(ctx context.Context, n *servers.Node) (string, error) {
	c, err := n.Dial(ctx)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return c.(clusterClient).addr, nil
}

// server is a connection to a store, with the store's view at the time of connecting.
type server struct {
	*link
	// self is the first element of view.
	self member
	view topology
}

// connect returns a server for n, which the caller must close.
func connect(ctx context.Context, n *servers.Node) (server, error) {
	addr, err := addressOf(ctx, n)
	if err != nil {
		return server{}, err
	}
	l := &link{addr: addr}
	view, err := readTopology(ctx, l)
	if err != nil {
		l.close()
		return server{}, fmt.Errorf("%s: %w", n.Name, err)
	}
	return server{link: l, self: view[0], view: view}, nil
}

// withServers calls f with a server for each of the nodes, in the same order.
func withServers(ctx context.Context, nodes []*servers.Node, f func([]server) error) error {
	var all []server
	defer func() {
		for _, s := range all {
			s.close()
		}
	}()
	for _, n := range nodes {
		s, err := connect(ctx, n)
		if err != nil {
			return err
		}
		all = append(all, s)
	}
	return f(all)
}

// cluster sends a subcommand of CLUSTER, whose reply must be OK.
func (s server) cluster(ctx context.Context, args ...any) error {
	return s.expect(ctx, "OK", append([]any{"CLUSTER"}, args...)...)
}

// errForming is the result of a setup that has done its part, and must wait for the nodes' gossip.
var errForming = errors.New("the nodes have not yet agreed on their roles")

// Setup implements servers.Setup. It forms a cluster from empty nodes, of which the first are masters and
// the others their replicas in turn. Each call takes the steps that have become possible.
func (clusterClient) Setup(ctx context.Context, n *servers.Node) error {
	return withServers(ctx, n.Stores(), func(all []server) error {
		var errs []error
		for i := range all {
			errs = append(errs, join(ctx, all, i))
		}
		return cmp.Or(errs...)
	})
}

// join takes the next step for the server with an index. It returns nil once that server knows the roles
// of all.
func join(ctx context.Context, all []server, index int) error {
	s := all[index]
	masters := mastersOf(len(all))
	if index < masters && len(s.self.slots) == 0 {
		slots := initialSlots(index, masters)
		return cmp.Or(s.cluster(ctx, "ADDSLOTSRANGE", slots.First, slots.Last), errForming)
	}
	var pending error
	for i, other := range all {
		known := s.view.find(other.self.id)
		master := all[i%masters].self.id
		switch {
		case known.id == "":
			host, port := servers.HostPort(other.addr)
			pending = cmp.Or(s.cluster(ctx, "MEET", host, port, other.self.busPort), errForming)
		case i < masters || known.master == master:
		case i == index && s.view.find(master).id != "":
			pending = cmp.Or(s.cluster(ctx, "REPLICATE", master), errForming)
		default:
			pending = cmp.Or(pending, errForming)
		}
	}
	return pending
}

// Ready implements servers.Ready. The node must also know a working master for every slot.
func (c clusterClient) Ready(ctx context.Context, n *servers.Node) error {
	info, err := redis.String(callOnce(ctx, c.addr, "CLUSTER", "INFO"))
	if err != nil {
		return err
	}
	if !strings.Contains(info, "cluster_state:ok") {
		return fmt.Errorf("%s reports that the cluster is down", c.addr)
	}
	return c.client.Ready(ctx, n)
}

// Asked implements servers.Router. A request goes directly to the owner that the client remembers.
func (c clusterClient) Asked() (address string, ok bool) {
	return c.master.first.addr, c.master.first != c.master.home
}

// Redirected implements servers.Redirected.
func (c clusterClient) Redirected() bool { return c.master.last != c.master.home }

// Receiver implements servers.Receiver.
func (c clusterClient) Receiver() string { return c.master.last.addr }

// Sharding implements servers.Shards. Redis replaces no lost replica, so their number may vary.
func (clusterClient) Sharding() servers.Sharding {
	return servers.Sharding{
		Slots:       slotCount,
		SlotOf:      slotOf,
		Roles:       []servers.ShardRole{servers.TransferShard, servers.MoveShard, servers.RepairShards},
		MoveSteps:   []string{"open", "migrate-half", "migrate-rest", "assign"},
		LeadersVote: true,
	}
}

// ListShards implements servers.Shards.
func (c clusterClient) ListShards(ctx context.Context, n *servers.Node) ([]servers.Shard, error) {
	view, err := readTopology(ctx, c.master.home)
	if err != nil {
		return nil, err
	}
	nodes := map[string]*servers.Node{}
	for _, store := range n.Stores() {
		addr, err := addressOf(ctx, store)
		if err != nil {
			return nil, err
		}
		nodes[addr] = store
	}
	return view.shards(nodes), nil
}

// ChangeShard implements servers.Shards. A transfer is a manual failover, in which the master stops its
// clients until the replica has caught up.
func (clusterClient) ChangeShard(ctx context.Context, c servers.ShardChange) error {
	switch c.Role {
	case servers.TransferShard:
		return withServers(ctx, []*servers.Node{c.To}, func(s []server) error { return s[0].cluster(ctx, "FAILOVER") })
	case servers.MoveShard:
		return withServers(ctx, []*servers.Node{c.From, c.To}, func(s []server) error {
			return move{slot: c.Slot, source: s[0], target: s[1]}.advance(ctx, c.Step)
		})
	case servers.RepairShards:
		return withServers(ctx, c.From.Stores(), func(all []server) error { return repair(ctx, all) })
	}
	return fmt.Errorf("redis: %s: %w", c.Role, errors.ErrUnsupported)
}
