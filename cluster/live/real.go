// Package live starts and inspects clusters in the real world, for tests and tools. [Real] runs all
// nodes in this process, and [Remote] reaches a cluster of processes through requests.
package live

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"ordeal/cluster"
	"ordeal/internal/kv/engine"
	"ordeal/world/real"
)

// Real is a cluster in the real world that runs entirely in this process. Its nodes communicate
// over loopback sockets and store their data in directories.
//
// Its methods may be called from any goroutine, and from procs unless documented otherwise.
type Real struct{ *Remote }

// NewReal starts a cluster whose nodes store their data in subdirectories of dir: "pd1", "pd2",
// "s1", "s2" and so on. It creates missing directories and resumes from existing data. Subscribers
// of cfg.Store.Events are called on the goroutines of all stores.
func NewReal(cfg cluster.Config, dir string) (*Real, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	w := real.New(real.Config{})
	c := &Real{Remote: newRemote(cfg, w, w.Up)}

	for _, id := range slices.Concat(cfg.PDIDs(), cfg.StoreIDs()) {
		name, _ := cluster.NodeName(id)
		disk := engine.NewDirDisk(filepath.Join(dir, name))
		n := cluster.NewNode(cluster.NodeSpec{ID: id, Disk: disk, Config: cfg.ForNode})
		if err := c.World.AddNode(n); err != nil {
			closeErr := c.Close() // stops the nodes that have started
			return nil, errors.Join(fmt.Errorf("cluster: %w", err), closeErr)
		}
	}
	return c, nil
}
