package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	db "github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/client"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/statemachine"

	"ordeal/cluster/daemon/local"
)

// dragonboat runs three NodeHosts of Dragonboat v4 in this process.
type dragonboat struct {
	// dir has a subdirectory for each host.
	dir string
	// sc determines the number of shards, the timeouts and whether shards quiesce.
	sc scenario
	// addrs maps each replica ID to its host's Raft address. It is the membership of every shard.
	addrs map[uint64]string
	// hosts is indexed by replica ID, 1 to 3. A stopped host is nil.
	hosts [stores + 1]atomic.Pointer[dragonHost]
	// leaders holds the replica ID of each region's last known leader.
	leaders []atomic.Uint64
}

// dragonHost is one NodeHost with the database of its state machines.
type dragonHost struct {
	// host runs a replica of every shard.
	host *db.NodeHost
	// data is shared by the state machines of those replicas.
	data *pebble.DB
	// sessions is indexed by region.
	sessions []*client.Session
}

// Start implements side. It also sets Dragonboat's process-wide loggers to the critical level.
func (d *dragonboat) Start(dir string, sc scenario) error {
	for _, name := range []string{"raft", "rsm", "transport", "grpc", "dragonboat", "logdb", "config", "raftpb",
		"utils", "tests", "settings"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}

	d.dir = dir
	d.sc = sc
	d.addrs = map[uint64]string{}
	d.leaders = make([]atomic.Uint64, sc.Regions)
	addrs, err := freeAddrs(stores)
	if err != nil {
		return err
	}
	for i, addr := range addrs {
		d.addrs[uint64(i+1)] = addr
	}

	if err := startStores(d); err != nil {
		return err
	}
	return balance(d.transferLeaders)
}

// Restart starts a host with a replica of every shard. It also serves for the first start.
func (d *dragonboat) Restart(id uint64) error {
	dir := filepath.Join(d.dir, fmt.Sprint(id))
	data, err := openDiskMap(filepath.Join(dir, "data"))
	if err != nil {
		return err
	}
	expert := config.GetDefaultExpertConfig()
	// One log and one worker per host was the fastest setting on two cores.
	expert.Engine.ExecShards = 1
	expert.LogDB.Shards = 1
	host, err := db.NewNodeHost(config.NodeHostConfig{
		NodeHostDir:    filepath.Join(dir, "log"),
		RTTMillisecond: uint64(tick / time.Millisecond),
		RaftAddress:    d.addrs[id],
		Expert:         expert,
	})
	if err != nil {
		closeErr := data.Close()
		return errors.Join(fmt.Errorf("host %d: %w", id, err), closeErr)
	}
	h := &dragonHost{host: host, data: data, sessions: make([]*client.Session, d.sc.Regions)}
	// The host is recorded before its shards start, so that Close stops it if one of them fails.
	d.hosts[id].Store(h)

	newStateMachine := func(shard, _ uint64) statemachine.IOnDiskStateMachine {
		return &diskMap{db: data, shard: shard}
	}
	for region := range d.sc.Regions {
		shard := shardID(region)
		h.sessions[region] = host.GetNoOPSession(shard)
		cfg := config.Config{
			ReplicaID:    id,
			ShardID:      shard,
			ElectionRTT:  electionTicks,
			HeartbeatRTT: 1,
			CheckQuorum:  true,
			PreVote:      true,
			Quiesce:      d.sc.Hibernate,
		}
		if err := host.StartOnDiskReplica(d.addrs, false /* join */, newStateMachine, cfg); err != nil {
			return fmt.Errorf("host %d: start shard %d: %w", id, shard, err)
		}
	}
	return nil
}

// shardID returns the ID of the shard that holds a region. IDs start at 1.
func shardID(region int) uint64 { return uint64(region) + 1 }

// transferLeaders starts a transfer for each misplaced leader. It returns the number of regions
// whose leader is misplaced or unknown.
func (d *dragonboat) transferLeaders() (missing int, _ error) {
	for region := range d.sc.Regions {
		leader := d.Leader(region)
		if leader == wantedLeader(region) {
			continue
		}
		missing++
		if leader != 0 {
			// The host may be busy. The next poll shows whether the transfer happened.
			_ = d.hosts[leader].Load().host.RequestLeaderTransfer(shardID(region), wantedLeader(region))
		}
	}
	return missing, nil
}

// Leader queries the hosts for the leader of a region and caches it. It returns 0 if no host
// reports a leader. If the hosts disagree, the highest term wins.
func (d *dragonboat) Leader(region int) uint64 {
	var best, bestTerm uint64
	for id := range d.hosts {
		h := d.hosts[id].Load()
		if h == nil {
			continue
		}
		leader, term, ok, err := h.host.GetLeaderID(shardID(region))
		if err != nil || !ok || leader == 0 {
			continue
		}
		// A follower keeps reporting a stopped leader until its election timeout.
		running := d.hosts[leader].Load() != nil
		if running && term >= bestTerm {
			best = leader
			bestTerm = term
		}
	}
	d.leaders[region].Store(best)
	return best
}

// RunClient implements side. All clients share d, which calls the hosts directly.
func (d *dragonboat) RunClient(_ int, f func(conn) error) error { return f(d) }

// Servers implements side.
func (*dragonboat) Servers() []int { return nil }

// Stop implements library, and panics if the store is not running. It closes the host before the
// database, which the host's state machines use.
func (d *dragonboat) Stop(store uint64) error {
	h := d.hosts[store].Swap(nil)
	h.host.Close()
	return h.data.Close()
}

// Close implements side. It stops the hosts that are still running.
func (d *dragonboat) Close() error {
	var errs []error
	for id := range d.hosts {
		if d.hosts[id].Load() != nil {
			err := d.Stop(uint64(id))
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// withLeader calls f on the host of the region's leader in this process, which is Dragonboat's
// intended use. If f fails, it refreshes the cached leader.
//
// It makes one attempt, bounded by the scenario's timeout.
func (d *dragonboat) withLeader(region int, f func(context.Context, *dragonHost) error) error {
	leader := d.leaders[region].Load()
	if leader == 0 {
		leader = d.Leader(region)
	}
	// Index 0 is never set, so an unknown leader yields nil too.
	h := d.hosts[leader].Load()
	if h == nil {
		d.Leader(region)
		return errors.New("no leader is known")
	}

	ctx, cancel := context.WithTimeout(context.Background(), d.sc.timeout())
	defer cancel()
	err := f(ctx, h)
	if err != nil {
		d.Leader(region)
	}
	return err
}

// Put implements conn. It proposes the write, and waits until it is applied.
func (d *dragonboat) Put(region int, key, value []byte) error {
	cmd := encodePut(key, value)
	return d.withLeader(region, func(ctx context.Context, h *dragonHost) error {
		_, err := h.host.SyncPropose(ctx, h.sessions[region], cmd)
		return err
	})
}

// Get implements conn with a linearizable read on the leader's host. An absent key is an error; see
// diskMap.Lookup.
func (d *dragonboat) Get(region int, key []byte) (value []byte, err error) {
	err = d.withLeader(region, func(ctx context.Context, h *dragonHost) error {
		v, err := h.host.SyncRead(ctx, shardID(region), key)
		if err != nil {
			return err
		}
		value, _ = v.([]byte)
		return nil
	})
	return value, err
}

// freeAddrs returns n unused local addresses.
func freeAddrs(n int) ([]string, error) {
	var addrs []string
	for range n {
		addr, err := local.ReservePort(0)
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}
