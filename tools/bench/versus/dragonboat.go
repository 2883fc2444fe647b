package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/cockroachdb/pebble/v2"
	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/statemachine"

	"ordeal/cluster/daemon/local"
)

const (
	dragonboatHosts = 3
	// dragonboatTickMs and dragonboatElectionTicks equal the defaults of the store.
	dragonboatTickMs        = 100
	dragonboatElectionTicks = 10
)

// dragonboatRow is the only load that is compared with Dragonboat.
var dragonboatRow = row{call: put, clients: 256, data: manyRegions}

// dragonboatCluster runs three hosts of Dragonboat in this process, each with a replica of every shard. It is its
// own client, which calls the leader's host directly, as that library intends.
type dragonboatCluster struct {
	// cluster and client are nil. They stand for the methods that dragonboatRow does not need.
	cluster
	client
	dir  string
	data *dataSet
	// hosts is indexed by the ID of a replica, minus 1, and so are their databases.
	hosts     []*dragonboat.NodeHost
	databases []*pebble.DB
}

func (c *dragonboatCluster) start(context.Context) (err error) {
	for _, name := range []string{"raft", "rsm", "transport", "dragonboat", "logdb", "config", "raftpb", "settings"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
	members := map[uint64]string{}
	for id := uint64(1); id <= dragonboatHosts && err == nil; id++ {
		members[id], err = local.ReservePort(0)
	}
	for id := uint64(1); id <= dragonboatHosts && err == nil; id++ {
		err = c.startHost(id, members)
	}
	return err
}

// startHost starts one of the members.
func (c *dragonboatCluster) startHost(id uint64, members map[uint64]string) error {
	dir := filepath.Join(c.dir, fmt.Sprint(id))
	database, err := openDiskMap(filepath.Join(dir, "data"))
	if err != nil {
		return err
	}
	c.databases = append(c.databases, database)
	expert := config.GetDefaultExpertConfig()
	expert.Engine.ExecShards, expert.LogDB.Shards = 1, 1 // the fastest setting on two cores
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir:    filepath.Join(dir, "log"),
		RTTMillisecond: dragonboatTickMs,
		RaftAddress:    members[id],
		Expert:         expert,
	})
	if err != nil {
		return err
	}
	c.hosts = append(c.hosts, host)

	newMap := func(shard, _ uint64) statemachine.IOnDiskStateMachine { return &diskMap{db: database, shard: shard} }
	for shard := 1; shard <= c.data.regions && err == nil; shard++ {
		err = host.StartOnDiskReplica(members, false /* join */, newMap, config.Config{
			ReplicaID:    id,
			ShardID:      uint64(shard),
			ElectionRTT:  dragonboatElectionTicks,
			HeartbeatRTT: 1,
			CheckQuorum:  true,
			PreVote:      true,
		})
	}
	return err
}

// prepare waits until every shard has a leader.
func (c *dragonboatCluster) prepare(ctx context.Context) (err error) {
	for i := 0; i < c.data.keys && err == nil; i += c.data.keys / c.data.regions {
		err = retry(ctx, func(ctx context.Context) error { return c.put(ctx, key(i), c.data.value(i)) })
	}
	return err
}

func (c *dragonboatCluster) connect(context.Context, library) (client, error) { return c, nil }

func (*dragonboatCluster) checkRegions(context.Context) error { return nil }

func (*dragonboatCluster) pids() []int { return nil }

func (c *dragonboatCluster) kill() {
	for _, host := range c.hosts {
		host.Close()
	}
	for _, database := range c.databases {
		_ = database.Close() // the measurements are over
	}
	c.hosts, c.databases = nil, nil
}

func (c *dragonboatCluster) put(ctx context.Context, key, value []byte) error {
	index, err := strconv.Atoi(string(key[len(keyPrefix):]))
	if err != nil {
		return err
	}
	shard := uint64(1 + index*c.data.regions/c.data.keys)
	leader, _, isKnown, err := c.hosts[0].GetLeaderID(shard)
	if err != nil || !isKnown {
		return errors.Join(err, fmt.Errorf("shard %d has no leader", shard))
	}
	ctx, cancel := context.WithTimeout(ctx, retryTimeout) // the library demands a deadline
	defer cancel()
	host := c.hosts[leader-1]
	_, err = host.SyncPropose(ctx, host.GetNoOPSession(shard), encodePut(key, value))
	return err
}

// putAll writes one key at a time. It only fills the cluster.
func (c *dragonboatCluster) putAll(ctx context.Context, keys, values [][]byte) (err error) {
	for i := 0; i < len(keys) && err == nil; i++ {
		err = c.put(ctx, keys[i], values[i])
	}
	return err
}
