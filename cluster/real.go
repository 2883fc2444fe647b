package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"ordeal/cluster/internal/view"
	"ordeal/internal/engine"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/real"
)

const (
	// realTick is the default tick of real stores and PD members. It gives an election timeout of
	// 0.2 s to 0.4 s.
	realTick = 20 * time.Millisecond
	// realScheduleInterval is the scheduling interval of a real PD.
	realScheduleInterval = 100 * time.Millisecond
	// realSplitBytes is the size at which the regions of a real cluster split.
	realSplitBytes = 16 << 20
)

// Real is a cluster in the real world that runs entirely in this process. Its nodes communicate
// over loopback sockets and store their data in directories.
//
// Its methods may be called from any goroutine, and from procs unless documented otherwise.
type Real struct{ *Remote }

// DefaultRealConfig returns a configuration with three stores and three replicas, and with ticks
// short enough for tests on a busy machine.
func DefaultRealConfig() Config {
	c := DefaultConfig()
	c.Stores = 3
	c.Store.TickInterval = realTick
	c.Store.RegionSplitBytes = realSplitBytes
	c.PD.ScheduleEvery = realScheduleInterval
	c.PD.Tick = realTick
	return c
}

// NewReal starts a cluster whose nodes store their data in subdirectories of dir: "pd1", "pd2",
// "s1", "s2" and so on. It creates missing directories and resumes from existing data. Subscribers
// of cfg.Store.Events are called on the goroutines of all stores. Unless cfg.Store sets the
// election jitter, the Raft library's own is used.
func NewReal(cfg Config, dir string) (*Real, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	w := real.New(real.Config{})
	c := &Real{Remote: newRemote(cfg, w, w.Up)}

	var nodes []world.Node
	for _, id := range cfg.PDIDs() {
		disk := engine.NewDirDisk(filepath.Join(dir, PDName(id)))
		nodes = append(nodes, NewPDNode(cfg, id, disk, pd.New))
	}
	for _, id := range cfg.StoreIDs() {
		disk := engine.NewDirDisk(filepath.Join(dir, view.StoreName(id)))
		nodes = append(nodes, NewStoreNode(cfg, id, disk, store.New))
	}

	for _, n := range nodes {
		if err := c.World.AddNode(n); err != nil {
			closeErr := c.Close() // stops the nodes that have started
			return nil, errors.Join(fmt.Errorf("cluster: %w", err), closeErr)
		}
	}
	return c, nil
}
