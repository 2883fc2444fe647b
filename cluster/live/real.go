// Package live starts and inspects clusters in the real world, for tests and tools. [Real] runs all
// nodes in this process, and [Remote] reaches a cluster of processes through requests.
package live

import (
	"errors"
	"fmt"
	"path/filepath"

	"ordeal/cluster"
	"ordeal/internal/engine"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/real"
)

// Real is a cluster in the real world that runs entirely in this process. Its nodes communicate
// over loopback sockets and store their data in directories.
//
// Its methods may be called from any goroutine, and from procs unless documented otherwise.
type Real struct{ *Remote }

// NewReal starts a cluster whose nodes store their data in subdirectories of dir: "pd1", "pd2",
// "s1", "s2" and so on. It creates missing directories and resumes from existing data. Subscribers
// of cfg.Store.Events are called on the goroutines of all stores. Unless cfg.Store sets the
// election jitter, the Raft library's own is used.
func NewReal(cfg cluster.Config, dir string) (*Real, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	w := real.New(real.Config{})
	c := &Real{Remote: newRemote(cfg, w, w.Up)}

	var nodes []world.Node
	for _, id := range cfg.PDIDs() {
		disk := engine.NewDirDisk(filepath.Join(dir, cluster.PDName(id)))
		nodes = append(nodes, cluster.NewPDNode(cfg, id, disk, pd.New))
	}
	for _, id := range cfg.StoreIDs() {
		disk := engine.NewDirDisk(filepath.Join(dir, cluster.StoreName(id)))
		nodes = append(nodes, cluster.NewStoreNode(cfg, id, disk, store.New))
	}

	for _, n := range nodes {
		if err := c.World.AddNode(n); err != nil {
			closeErr := c.Close() // stops the nodes that have started
			return nil, errors.Join(fmt.Errorf("cluster: %w", err), closeErr)
		}
	}
	return c, nil
}
