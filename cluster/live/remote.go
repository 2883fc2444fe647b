package live

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/admin"
	"ordeal/cluster/internal/setup"
	"ordeal/cluster/internal/view"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/real"
)

// realAdminTimeout bounds one admin or status request to a real cluster.
const realAdminTimeout = 2 * time.Second

// Remote is a handle to a real cluster that is accessible only through requests. All its knowledge
// of the cluster comes from the responses of the stores and PD.
//
// Its methods may be called from any goroutine, and from procs unless documented otherwise.
type Remote struct {
	// Admin provides the nemesis capabilities that need only a client.
	*admin.Admin
	// World runs the procs that query the cluster. In a [Real], it also runs the nodes.
	World *real.World
	// cfg describes the cluster. Its set of nodes never changes.
	cfg cluster.Config
	// isUp reports whether a node is running.
	isUp func(world.NodeID) bool

	// closing is closed by Close, which releases the callers of Do.
	closing chan struct{}
	// closeOnce guards the closing of that channel.
	closeOnce sync.Once

	// mu guards lastViews.
	mu sync.Mutex
	// lastViews is the result of the last successful poll.
	lastViews []view.Store
}

// NewRemote connects to a cluster whose nodes are other processes. The listen map holds the nodes'
// peer addresses, and up reports whether a node is running.
func NewRemote(cfg cluster.Config, listen map[world.NodeID]string, up func(world.NodeID) bool) *Remote {
	return newRemote(cfg, real.New(real.Config{Listen: listen}), up)
}

// newRemote returns a handle whose procs run in w. Close shuts w down.
func newRemote(cfg cluster.Config, w *real.World, up func(world.NodeID) bool) *Remote {
	c := &Remote{World: w, cfg: cfg, isUp: up, closing: make(chan struct{})}
	c.Admin = admin.New(admin.Config{
		FindRegion: c.region,
		PDMembers:  cfg.PDAddrs,
		Timeout:    realAdminTimeout,
		Txn:        cfg.Store.Txn,
	})
	return c
}

// errClosed is returned by operations on a closed cluster.
var errClosed = errors.New("cluster is closed")

// Start waits until the cluster is bootstrapped, split at the configured keys and fully replicated.
// It must not be called from a proc.
func (c *Remote) Start() error {
	split := func(p world.Proc) error { return c.splitAt(p, c.cfg.SplitKeys, false /* batched */) }
	if err := c.Do(cluster.SetupNode, "setup", split); err != nil {
		return err
	}
	if err := c.WaitQuiescent(setup.Timeout); err != nil {
		return setup.NotReady(err)
	}
	return nil
}

// SplitRegion splits one region at many sorted keys, in batches. It must not be called from a proc.
func (c *Remote) SplitRegion(keys [][]byte) error {
	return c.Do(cluster.SetupNode, "split", func(p world.Proc) error { return c.splitAt(p, keys, true /* batched */) })
}

// splitAt calls setup.SplitAt with the time limit for the configured split keys.
func (c *Remote) splitAt(p world.Proc, keys [][]byte, batched bool) error {
	limit := setup.SplitLimit(len(c.cfg.SplitKeys), batched)
	return setup.SplitAt(p, c.cfg.PDAddrs(), keys, batched, limit)
}

// Do runs f as a proc, waits for it and returns its error. If the cluster is closed first, Do
// returns an error, and f may keep running until its next blocking call.
func (c *Remote) Do(node world.NodeID, name string, f func(world.Proc) error) error {
	ended := make(chan error, 1)
	c.World.Go(node, name, func(p world.Proc) {
		// The deferred send also runs if the proc is terminated inside f.
		err := fmt.Errorf("proc %s on node %d was terminated", name, node)
		defer func() { ended <- err }()
		err = f(p)
	})
	select {
	case err := <-ended:
		return err
	case <-c.closing:
		return errClosed
	}
}

// Client returns a client of the cluster.
func (c *Remote) Client(p world.Proc) *kvclient.Client {
	return kvclient.New(p, c.cfg.PDAddrs(), c.cfg.Client)
}

// WaitQuiescent waits up to limit for the cluster to become quiescent. If it does not, the error
// gives the reason that the last poll found. A quiescent cluster has no gap in its key space, and
// every region has a leader and the configured number of responsive replicas, which agree on the
// descriptor and applied index. The cluster is polled at least once, even if limit is 0.
func (c *Remote) WaitQuiescent(limit time.Duration) error {
	return c.Do(cluster.ProbeNode, "settle", func(p world.Proc) error {
		deadline := p.Now().Add(limit)
		for {
			err := c.checkQuiescent(p)
			if err == nil || p.Now() >= deadline {
				return err
			}
			p.Sleep(setup.PollInterval)
		}
	})
}

// Close stops all nodes and procs, waits for them, and closes the disks without losing data. It
// must not be called from a proc. Close is idempotent.
func (c *Remote) Close() error {
	c.closeOnce.Do(func() { close(c.closing) })
	return c.World.Shutdown()
}
