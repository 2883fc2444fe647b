package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"ordeal/internal/engine"
	"ordeal/world"
	"ordeal/world/real"
)

const (
	// realTick is the default tick of stores, and of PD's members, in the real world: elections take
	// 0.2 s to 0.4 s.
	realTick = 20 * time.Millisecond
	// realSchedule is how often PD looks for work there.
	realSchedule = 100 * time.Millisecond
	// realSplitBytes keeps a region, which is sent as one message when a replica is made of it, well below
	// real.FrameBytesMaxDefault.
	realSplitBytes = 16 << 20
	// realAdminTimeout bounds one admin call, and each question of a look, to a cluster in the real world.
	realAdminTimeout = 2 * time.Second
)

// Real is a cluster in the real world, all of it in this process: its nodes talk over loopback sockets and keep their
// data in folders.
//
// Its methods may be called from any goroutine, and from procs unless they say otherwise.
type Real struct{ *Remote }

// DefaultRealConfig is three replicas on three stores, with ticks short enough for tests on a busy machine.
func DefaultRealConfig() Config {
	c := DefaultConfig()
	c.Stores = 3
	c.Store.TickInterval = realTick
	c.Store.RegionSplitBytes = realSplitBytes
	c.PD.ScheduleEvery = realSchedule
	c.PD.Tick = realTick
	return c
}

// NewReal boots a cluster with its disks in folders of dir: "pd" (and "pd2", "pd3"), "s1", "s2" and so on, which are
// made if need be. What an earlier cluster left there goes on. The listener of cfg.Store is called on the goroutines of
// all stores; election jitter is the Raft library's own unless cfg.Store sets it.
func NewReal(cfg Config, dir string) (*Real, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	w := real.New(real.Config{})
	c := &Real{Remote: newRemote(cfg, w, w.Up)}
	var nodes []world.Node
	for _, id := range cfg.pdNodes() {
		nodes = append(nodes, cfg.pdNode(id, engine.NewDirDisk(filepath.Join(dir, PDName(id))), pdHooks{}))
	}
	for _, id := range cfg.storeNodes() {
		nodes = append(nodes, cfg.storeNode(id, engine.NewDirDisk(filepath.Join(dir, storeName(id))), storeHooks{}))
	}
	for _, n := range nodes {
		if err := c.World.AddNode(n); err != nil {
			return nil, errors.Join(fmt.Errorf("cluster: %w", err), c.Close())
		}
	}
	return c, nil
}
