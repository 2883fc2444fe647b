package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// servers holds a client of each single node, by address. Administration must not use the cluster
// client, because that could refresh the routes that are under test.
var servers = map[string]*redis.Client{}

func server(addr string) *redis.Client {
	if servers[addr] == nil {
		options := &redis.Options{Addr: addr, MaxRetries: -1, DialerRetries: 1, ContextTimeoutEnabled: true}
		servers[addr] = redis.NewClient(options)
	}
	return servers[addr]
}

// call performs the calls of ordeal.yaml.
func call(ctx context.Context, _ conn, name string, args []string) (any, error) {
	if name == "shards" {
		return listShards(ctx, server(args[0]))
	}
	slot, err := strconv.Atoi(args[0])
	if err != nil {
		return nil, err
	}
	return nil, moveSlot(ctx, name, slot, server(args[1]), server(args[2]))
}

// shard is an item in the standard format of a list of shards.
type shard struct {
	ID       int      `json:"id"`
	Slots    [][2]int `json:"slots"`
	Leader   string   `json:"leader"`
	Replicas []string `json:"replicas"`
}

// slotsPerShard is the number of slots that each of three masters has at first, rounded up.
const slotsPerShard = 5462

// listShards returns the shards as one node knows them. The ID of a shard must survive failovers, so it is
// derived from the place of its widest range of slots.
func listShards(ctx context.Context, node *redis.Client) (shards []*shard, err error) {
	ranges, err := node.ClusterSlots(ctx).Result()
	byLeader := map[string]*shard{}
	widest := map[*shard]int{}
	for _, r := range ranges {
		s := byLeader[r.Nodes[0].Addr]
		if s == nil {
			s = &shard{Leader: r.Nodes[0].Addr}
			for _, replica := range r.Nodes {
				s.Replicas = append(s.Replicas, replica.Addr)
			}
			byLeader[s.Leader] = s
			shards = append(shards, s)
		}
		s.Slots = append(s.Slots, [2]int{r.Start, r.End})
		if r.End-r.Start >= widest[s] {
			widest[s] = r.End - r.Start
			s.ID = 1 + (r.Start+r.End)/2/slotsPerShard
		}
	}
	return shards, err
}

// moveSlot performs a step of the move of a slot.
func moveSlot(ctx context.Context, step string, slot int, source, target *redis.Client) error {
	// mark sets the state of the slot at one node. The state refers to another node by its ID.
	mark := func(at *redis.Client, state string, other *redis.Client) error {
		id, err := other.ClusterMyID(ctx).Result()
		if err != nil {
			return err
		}
		return at.Do(ctx, "CLUSTER", "SETSLOT", slot, state, id).Err()
	}
	switch step {
	case "open":
		if err := mark(target, "IMPORTING", source); err != nil {
			return err
		}
		return mark(source, "MIGRATING", target)
	case "migrate-one":
		_, err := migrate(ctx, slot, 1, source, target)
		return err
	case "migrate-rest":
		for {
			if moved, err := migrate(ctx, slot, migrateKeysMax, source, target); err != nil || !moved {
				return err
			}
		}
	case "assign":
		if err := mark(target, "NODE", target); err != nil {
			return err
		}
		return mark(source, "NODE", target)
	}
	return fmt.Errorf("unknown call %q", step)
}

const (
	// migrateKeysMax bounds the keys of one MIGRATE.
	migrateKeysMax = 1000
	// migrateTimeoutMS is how long the source waits for the target, in milliseconds.
	migrateTimeoutMS = 1000
)

// migrate moves up to limit keys of a slot, and reports whether there were any.
func migrate(ctx context.Context, slot, limit int, source, target *redis.Client) (moved bool, err error) {
	keys, err := source.ClusterGetKeysInSlot(ctx, slot, limit).Result()
	if err != nil || len(keys) == 0 {
		return false, err
	}
	host, port, _ := net.SplitHostPort(target.Options().Addr)
	args := []any{"MIGRATE", host, port, "", 0 /* database */, migrateTimeoutMS, "REPLACE", "KEYS"}
	for _, key := range keys {
		args = append(args, key)
	}
	return true, source.Do(ctx, args...).Err()
}

// requireClosedSlots returns an error if any node is moving a slot.
func requireClosedSlots(ctx context.Context, c conn) error {
	for _, addr := range c.Options().Addrs {
		nodes, err := server(addr).ClusterNodes(ctx).Result()
		if err != nil {
			return err
		}
		if strings.Contains(nodes, "->-") {
			return errors.New("a slot is moving")
		}
	}
	return nil
}
