package tinykv

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"ordeal/servers"
)

const (
	// replicas is the number of replicas that the scheduler maintains for each region.
	replicas = 3
	// fillerSize is the size in bytes of each value that is written to cause a split.
	fillerSize = 4096
)

var _ servers.Shards = (*client)(nil)

// Sharding implements servers.Shards.
func (*client) Sharding() servers.Sharding {
	return servers.Sharding{
		Replicas: replicas,
		Roles: []servers.ShardRole{
			servers.TransferShard, servers.AddReplica, servers.RemoveReplica, servers.SplitShard,
		},
	}
}

// ListShards implements servers.Shards. It returns the regions as the scheduler knows them.
func (c *client) ListShards(ctx context.Context, n *servers.Node) ([]servers.Shard, error) {
	var response regionsResponse
	if err := c.scheduler.call(ctx, scanRegions, "", &response); err != nil {
		return nil, err
	}
	if len(response.Regions) == 0 {
		return nil, errors.New("scheduler: no region has sent a heartbeat")
	}
	var shards []servers.Shard
	for i, r := range response.Regions {
		shard := servers.Shard{
			ID:    strconv.FormatUint(r.ID, 10),
			Start: r.Start,
			End:   r.End,
			Epoch: []uint64{r.Epoch.ConfVersion, r.Epoch.Version},
		}
		for _, p := range r.Peers {
			replica, err := c.nodeOf(ctx, p.Store, n.All)
			if err != nil {
				return nil, err
			}
			shard.Replicas = append(shard.Replicas, replica)
			if i < len(response.Leaders) && response.Leaders[i] == p {
				shard.Leader = replica
			}
		}
		shards = append(shards, shard)
	}
	return shards, nil
}

// nodeOf returns the node that runs a store. The scheduler allocates the IDs of stores, so only their
// addresses identify them.
func (c *client) nodeOf(ctx context.Context, store uint64, nodes []*servers.Node) (*servers.Node, error) {
	address, err := c.scheduler.addressOf(ctx, store)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(nodes, func(n *servers.Node) bool { return n.Addr(storePort) == address })
	if i < 0 {
		return nil, fmt.Errorf("%w: store %d has the address %q; start it with -addr $HOST:%d",
			servers.ErrMalformedShards, store, address, storePort)
	}
	nodes[i].SetOwnID(strconv.FormatUint(store, 10))
	return nodes[i], nil
}

// CoordinatorLeads implements spec.Coordinated. It reports whether n is a scheduler that considers
// itself the leader.
func (c *client) CoordinatorLeads(ctx context.Context, n *servers.Node) (bool, error) {
	if !isScheduler(n) {
		return false, nil
	}
	address := n.Addr(schedulerPort)
	response, err := c.scheduler.members(ctx, address)
	return response.leaderAddress() == address, err
}

// ChangeShard implements servers.Shards. Except for a split, it returns once the order has been sent
// to the region's leader, in response to a heartbeat.
func (c *client) ChangeShard(ctx context.Context, change servers.ShardChange) error {
	if change.Role == servers.SplitShard {
		return c.fill(ctx, change.Shard, change.Key)
	}
	node := change.To
	if change.Role == servers.RemoveReplica {
		node = change.From
	}
	p, err := proxyOf(node)
	if err != nil {
		return err
	}
	o, err := c.newOrder(ctx, change, node)
	if err != nil {
		return err
	}
	return p.orders.submit(ctx, o)
}

// newOrder returns the order for a change that concerns the replica on a node.
func (c *client) newOrder(ctx context.Context, change servers.ShardChange, node *servers.Node) (order, error) {
	id, err := strconv.ParseUint(change.Shard.ID, 10, 64)
	if err != nil || len(change.Shard.Epoch) == 0 {
		return order{}, fmt.Errorf("shard %q is not a region of the scheduler", change.Shard.ID)
	}
	o := order{role: change.Role, region: id, confVersion: change.Shard.Epoch[0]}
	o.peer.Store, err = c.scheduler.storeAt(ctx, node.Addr(storePort))
	if err != nil || o.role != servers.AddReplica {
		return o, err
	}
	var response idResponse
	err = c.scheduler.call(ctx, allocID, "", &response)
	o.peer.ID = response.ID
	return o, err
}

// fill writes more than the maximum size of a region next to a key, so that the region splits there.
// No workload reads these keys.
func (c *client) fill(ctx context.Context, shard servers.Shard, key string) error {
	prefix := fillerPrefix(shard, key)
	value := strings.Repeat("x", fillerSize)
	for i := range c.regionSize/fillerSize + 1 {
		if err := c.Put(ctx, fmt.Sprintf("%s/%02d", prefix, i), value); err != nil {
			return err
		}
	}
	return nil
}

// fillerPrefix returns the prefix of the keys that fill writes. If possible, they precede key, which
// then moves to the new region.
//
// An earlier split may have made a filler the start or the end of the shard. The prefix therefore
// includes the shard's version, in such a way that later fillers are closer to key.
func fillerPrefix(shard servers.Shard, key string) string {
	version := uint32(shard.Epoch[len(shard.Epoch)-1])
	if last := len(key) - 1; last >= 0 && key[last] > 0 {
		before := fmt.Sprintf("%s%s~fill%08x", key[:last], []byte{key[last] - 1}, version)
		if before >= shard.Start {
			return before
		}
	}
	return fmt.Sprintf("%s fill%08x", key, math.MaxUint32-version)
}
