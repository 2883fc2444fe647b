// Package local runs a cluster on this machine, with one process for each node. It serves
// `ordeal up`, tests and benchmarks.
package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/cluster/live"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The directory of a local cluster holds TopologyFile and, for each node, such as store2:
//
//	store2/      the data directory
//	store2.toml  the settings, which each start overwrites
//	store2.log   the output of the process, to which each start appends
//
// A node is an ordinary `ordeal store` or `ordeal pd` process, so a user can kill it and start it
// again by hand.

const (
	// TopologyFile is the file in a cluster's directory that lists the addresses of its nodes.
	TopologyFile = "cluster.json"
	// nodeCount is the number of PD members, and also of stores.
	nodeCount = 3
	// tick gives an election timeout of 0.5 s to 1 s.
	tick = 50 * time.Millisecond
	// readyTimeout bounds the wait for a cluster to become ready.
	readyTimeout = time.Minute
	// stopTimeout is how long a process may take to stop before it is killed.
	stopTimeout = 10 * time.Second
	// progressInterval is the interval between progress messages while waiting for a cluster.
	progressInterval = 5 * time.Second
	// pollInterval is the pause between two requests to PD while waiting for a cluster.
	pollInterval = 100 * time.Millisecond
)

// Options configures a Cluster.
type Options struct {
	// Dir is the data directory.
	Dir string
	// Host is the loopback address on which the nodes listen. The default is 127.0.0.1.
	Host string
	// Port is the base of the port numbers. Zero selects free ports.
	Port int
	// API is the API that the cluster serves: region.APIRaw or region.APITxn.
	API string
	// Overrides changes tunables of the stores and of PD. [Cluster.Ready] also applies those that
	// are settings of the cluster to an existing cluster.
	Overrides daemon.Overrides
	// Yes lets Overrides remove copies or history from an existing cluster.
	Yes bool
	// Rebuild, if not zero, replaces the data of PD with that of a PD rebuilt from the stores.
	Rebuild pd.Rebuild
	// Program is the path of the binary to run, normally the current one.
	Program string
	// Configure, if not nil, may change the Settings of each node before its first start.
	Configure func(*Node) error
	// Out receives progress messages.
	Out io.Writer
}

// rebuilds reports whether PD is to be rebuilt.
func (o Options) rebuilds() bool { return o.Rebuild != (pd.Rebuild{}) }

// Cluster is a cluster on this machine with three PD members and three stores, each in its own
// process. Processes that exit are not restarted, so users can kill one and watch the cluster
// continue.
type Cluster struct {
	// Topology lists the nodes and their addresses, as written to TopologyFile.
	Topology daemon.Topology
	options  Options
	// replicas is the number of replicas per region. Ready replaces it with the number that PD has.
	replicas atomic.Int64
	// lock is the lock on the cluster's directory, which Stop releases.
	lock io.Closer
	// nodes holds the started nodes, PD members first.
	nodes []*Node
	// degraded is true if a store has lost its data, so that the cluster may need a recovery.
	degraded bool
	// exits receives each node that exits without a call of Stop.
	exits chan *Node
}

// Start starts the processes of a local cluster, whose options must be valid. If o.Dir holds the
// data of an earlier cluster, that cluster is resumed. Start does not wait for the cluster; see
// [Cluster.Ready]. After a success, the caller must call [Cluster.Stop].
func Start(o Options) (*Cluster, error) {
	o.Host = cmp.Or(o.Host, defaultHost)
	for id := range uint64(nodeCount) {
		for _, role := range []daemon.Role{daemon.RolePD, daemon.RoleStore} {
			s := daemon.Settings{Role: role, ID: id + 1, Data: filepath.Join(o.Dir, role.NodeName(id+1))}
			if err := s.CheckDataDir(); err != nil {
				return nil, errors.New(withLocalRemedy(err.Error(), o.Dir, role, s.ID))
			}
		}
	}
	lock, err := daemon.Lock(o.Dir, 0)
	if err != nil {
		return nil, err
	}

	c := &Cluster{options: o, lock: lock, exits: make(chan *Node, 2*nodeCount)}
	if err := c.prepare(); err != nil {
		closeErr := lock.Close()
		return nil, errors.Join(err, closeErr)
	}
	if err := c.startAll(); err != nil {
		stopErr := c.Stop()
		return nil, errors.Join(err, stopErr)
	}
	return c, nil
}

// prepare determines the nodes, their ports and the number of replicas, and writes TopologyFile.
func (c *Cluster) prepare() (err error) {
	o := c.options
	c.Topology, err = choosePorts(o.Host, o.Port)
	if err != nil {
		return err
	}
	// A rebuild gives every member a new directory, so an earlier removal no longer counts.
	if !o.rebuilds() {
		c.Topology.PD = slices.DeleteFunc(c.Topology.PD, func(at daemon.NodeAddrs) bool {
			return daemon.IsRemoved(filepath.Join(o.Dir, daemon.RolePD.NodeName(at.ID)))
		})
	}
	if len(c.Topology.PD) == 0 {
		return fmt.Errorf("all PD members in %s were removed: start their "+
			"replacements with `ordeal pd`, and the stores with `ordeal store`", o.Dir)
	}

	c.replicas.Store(c.firstReplicas())
	if err := c.resume(); err != nil {
		return err
	}
	return c.Topology.Write(filepath.Join(o.Dir, TopologyFile))
}

// startAll starts the PD members and then the stores. It tries all of them, and returns all errors.
func (c *Cluster) startAll() error {
	var errs []error
	for _, at := range c.Topology.PD {
		if c.hasLostData(at.ID) {
			fmt.Fprintf(c.options.Out, "%s has lost its data, so PD runs without it; see `ordeal ctl doctor`\n",
				daemon.RolePD.NodeName(at.ID))
			continue
		}
		err := c.start(daemon.RolePD, at)
		errs = append(errs, err)
	}
	for _, at := range c.Topology.Stores {
		err := c.start(daemon.RoleStore, at)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// start starts a node for the first time, and adds it to the cluster.
func (c *Cluster) start(role daemon.Role, at daemon.NodeAddrs) error {
	n := &Node{
		NodeAddrs: at,
		Role:      role,
		Name:      role.NodeName(at.ID),
		Settings:  c.settings(role, at),
		exits:     c.exits,
	}
	n.Dir = filepath.Join(c.options.Dir, n.Name)
	if c.options.Configure != nil {
		if err := c.options.Configure(n); err != nil {
			return err
		}
	}
	if err := n.Start(c.options.Program); err != nil {
		return err
	}
	c.nodes = append(c.nodes, n)
	return nil
}

// AddStore starts a store with an unused ID. A later Start does not resume that store.
func (c *Cluster) AddStore(id uint64) error {
	at, err := reserveNode(c.options.Host, c.options.Port, daemon.RoleStore, id)
	if err != nil {
		return err
	}
	c.Topology.Stores = append(c.Topology.Stores, at)
	return c.start(daemon.RoleStore, at)
}

// Exits receives each node that exits without a call of Stop, unless Ready or Wait consumes it.
func (c *Cluster) Exits() <-chan *Node { return c.exits }

// Connect returns a handle for requests to the cluster, which the caller must close.
func (c *Cluster) Connect() *live.Remote {
	cfg := cluster.DefaultConfig()
	cfg.Stores = len(c.Topology.Stores)
	cfg.Replicas = int(c.replicas.Load())
	cfg.PDNodes = c.Topology.PDNodes()
	for _, at := range c.Topology.Stores {
		cfg.StoreNodes = append(cfg.StoreNodes, cluster.StoreNode(at.ID))
	}
	return live.NewRemote(cfg, c.Topology.Listen(), func(world.NodeID) bool { return true })
}

// ErrDegraded is wrapped by the error of [Cluster.Ready] for a resumed cluster that is not
// ready. Such a cluster should keep running, because only a running cluster can be recovered.
var ErrDegraded = errors.New("the cluster is running, but not ready")

// Ready waits until PD has stored the cluster's settings and the stores' addresses, and every
// region has all its replicas. It gives up after readyTimeout, when ctx is done, or when a node
// exits, unless that node is a removed PD member.
func (c *Cluster) Ready(ctx context.Context) error {
	if c.degraded {
		c.reportUnapplied(c.options.clusterSettings())
		return fmt.Errorf("%w: a store has lost its data", ErrDegraded)
	}
	ctx, cancel := context.WithCancel(ctx) // so that the goroutine ends with this call
	defer cancel()
	settled := make(chan error, 1)
	go func() { settled <- c.settle(ctx) }()

	for {
		select {
		case err := <-settled:
			resumed := c.Topology.Cluster != 0
			switch {
			case ctx.Err() != nil:
				return ctx.Err()
			case err != nil && resumed:
				return fmt.Errorf("%w after %v: %w", ErrDegraded, readyTimeout, err)
			case err != nil:
				return fmt.Errorf("cluster not ready after %v: %w", readyTimeout, err)
			}
			return c.saveClusterID(ctx)
		case n := <-c.exits:
			if !n.isRemoved() { // a node may exit on learning of an earlier removal
				return fmt.Errorf("%s exited before the cluster was ready: %s", n.Name, n.lastLogLine())
			}
			if n.Role == daemon.RoleStore {
				return fmt.Errorf("%w: %s was %s", ErrDegraded, n.Name, n.describeRemoval())
			}
		}
	}
}

// settle waits up to readyTimeout for the cluster to have its settings and addresses, and to become
// quiescent.
func (c *Cluster) settle(ctx context.Context) error {
	deadline := time.Now().Add(readyTimeout)
	if err := c.retry(ctx, deadline, c.applySettings); err != nil {
		return err
	}
	if err := c.retry(ctx, deadline, c.awaitAddresses); err != nil {
		return err
	}
	return c.retry(ctx, deadline, func(remote *live.Remote) error { return remote.WaitQuiescent(progressInterval) })
}

// awaitAddresses waits up to progressInterval until PD lists no outdated address of a store. A
// resumed cluster may have new ports, and clients use the old ones until the store has registered.
func (c *Cluster) awaitAddresses(remote *live.Remote) error {
	return poll(remote, "await addresses", func(client *kvclient.Client) error {
		listed, err := client.Stores()
		if err != nil {
			return err
		}
		return checkAddresses(c.Topology.Stores, listed)
	})
}

// checkAddresses returns an error if PD lists one of the started stores at another client address.
// It ignores tombstones, which cannot register again.
func checkAddresses(started []daemon.NodeAddrs, listed []*metapb.Store) error {
	for _, s := range listed {
		known := daemon.StoreAddrs(s)
		hasMoved := slices.ContainsFunc(started, func(at daemon.NodeAddrs) bool {
			return at.ID == known.ID && at.Clients != known.Clients
		})
		if hasMoved && s.GetState() != metapb.StoreState_Tombstone {
			return fmt.Errorf("PD still lists %s at %s", daemon.RoleStore.NodeName(known.ID), known.Clients)
		}
	}
	return nil
}

// poll calls attempt with a client until it succeeds or progressInterval has passed, and returns
// its last result.
func poll(remote *live.Remote, name string, attempt func(*kvclient.Client) error) error {
	return remote.Do(cluster.SetupNode, name, func(p world.Proc) error {
		deadline := p.Now().Add(progressInterval)
		for {
			err := attempt(remote.Client(p))
			if err == nil || p.Now() >= deadline {
				return err
			}
			p.Sleep(pollInterval)
		}
	})
}

// retry repeats attempt until it succeeds, the deadline passes or ctx is done. It reports each
// failure, which should take about progressInterval.
func (c *Cluster) retry(ctx context.Context, deadline time.Time, attempt func(*live.Remote) error) error {
	remote := c.Connect()
	defer remote.Close()
	stopClosing := context.AfterFunc(ctx, func() { remote.Close() }) // which interrupts an attempt
	defer stopClosing()
	for {
		err := attempt(remote)
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
		fmt.Fprintf(c.options.Out, "still waiting: %v\n", err)
	}
}

// saveClusterID records the cluster ID in TopologyFile, because another cluster may reuse the ports
// later.
func (c *Cluster) saveClusterID(ctx context.Context) (err error) {
	for _, at := range c.Topology.Stores {
		var reported daemon.Topology
		err = daemon.NewStatusClient(nil).GetJSON(ctx, at.Clients, daemon.TopologyPath, &reported)
		if err == nil {
			c.Topology.Cluster = reported.Cluster
			return c.Topology.Write(filepath.Join(c.options.Dir, TopologyFile))
		}
	}
	return fmt.Errorf("get cluster ID: %w", err)
}

// Stop stops all processes, the stores before PD, and kills those that take too long.
func (c *Cluster) Stop() error {
	var wg sync.WaitGroup
	for _, role := range []daemon.Role{daemon.RoleStore, daemon.RolePD} {
		for _, n := range c.nodes {
			if n.Role == role {
				wg.Go(n.shutDown)
			}
		}
		wg.Wait()
	}
	return c.lock.Close()
}

// Describe writes the name, process ID and address of each node to w.
func (c *Cluster) Describe(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, n := range c.nodes {
		fmt.Fprintf(table, "  %s\tprocess %d\thttp://%s\n", n.Name, n.PID(), n.Clients)
	}
	table.Flush()
}

// PIDs returns the process IDs of the nodes in the order of the Topology, PD members first.
func (c *Cluster) PIDs() []int {
	return xslices.Map(c.nodes, func(n *Node) int { return n.PID() })
}

// Wait reports each process that exits to w, until ctx is done. It does not restart processes.
func (c *Cluster) Wait(ctx context.Context, w io.Writer) {
	for {
		select {
		case <-ctx.Done():
			return
		case n := <-c.exits:
			if n.isRemoved() {
				fmt.Fprintf(w, "%s exited: %s\n", n.Name, n.describeRemoval())
				continue
			}
			if line := n.lastLogLine(); strings.Contains(line, daemon.RemedyIntro) {
				fmt.Fprintf(w, "%s exited: %s\n", n.Name, line)
				continue
			}
			fmt.Fprintf(w, "%s exited: %v. To restart it: ordeal %s\n", n.Name, n.Err, strings.Join(n.args(), " "))
		}
	}
}
