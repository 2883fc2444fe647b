package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/pelletier/go-toml/v2"

	"ordeal/cluster"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd"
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
	// localNodeCount is the number of PD members, and also of stores.
	localNodeCount = 3
	// localTick gives an election timeout of 0.5 s to 1 s.
	localTick = 50 * time.Millisecond
	// readyTimeout bounds the wait for a cluster to become ready.
	readyTimeout = time.Minute
	// stopTimeout is how long a process may take to stop before it is killed.
	stopTimeout = 10 * time.Second
	// progressInterval is the interval between progress messages while waiting for a cluster.
	progressInterval = 5 * time.Second
)

// LocalOptions configures a LocalCluster.
type LocalOptions struct {
	// Dir is the data directory.
	Dir string
	// Port is the base of the port numbers. Zero selects free ports.
	Port int
	// API is the API that the cluster serves: region.APIRaw or region.APITxn.
	API string
	// GCLifeTime is how long a transactional cluster retains old versions.
	GCLifeTime time.Duration
	// Merging holds the values of the flags of [RegisterMerging]. Nil means their defaults.
	Merging *pd.Merging
	// Overrides changes tunables of the stores and of PD. It must pass [Overrides.CheckLocal].
	Overrides Overrides
	// Replicas is the number of replicas per region, from 1 to 3. Zero keeps the number of an
	// existing cluster, and otherwise means 3.
	Replicas int
	// Rebuild, if not zero, replaces the data of PD with that of a PD rebuilt from the stores.
	Rebuild pd.Rebuild
	// Program is the path of the binary to run, normally the current one.
	Program string
	// Out receives progress messages.
	Out io.Writer
}

// rebuilds reports whether PD is to be rebuilt.
func (o LocalOptions) rebuilds() bool { return o.Rebuild != (pd.Rebuild{}) }

// LocalCluster is a cluster on this machine with three PD members and three stores, each in its own
// process. Processes that exit are not restarted, so users can kill one and watch the cluster
// continue.
type LocalCluster struct {
	// Topology lists the nodes and their addresses, as written to TopologyFile.
	Topology Topology
	// replicas is the number of replicas per region.
	replicas int
	// lock is the lock on the cluster's directory, which Stop releases.
	lock *os.File
	// processes holds the started processes, PD members first.
	processes []*process
	// degraded is true if a store has lost its data, so that the cluster may need a recovery.
	degraded bool
	// exits receives each process that exits.
	exits chan *process
}

// StartLocal starts the processes of a local cluster. If o.Dir holds the data of an earlier
// cluster, that cluster is resumed. It does not wait for the cluster; see [LocalCluster.Ready].
// After a success, the caller must call [LocalCluster.Stop].
func StartLocal(o LocalOptions) (*LocalCluster, error) {
	for id := range uint64(localNodeCount) {
		for _, role := range []Role{RolePD, Store} {
			if err := checkLocalDataDir(o.Dir, role, id+1); err != nil {
				return nil, err
			}
		}
	}
	lock, err := Lock(o.Dir, 0)
	if err != nil {
		return nil, err
	}

	c := &LocalCluster{lock: lock, exits: make(chan *process, 2*localNodeCount)}
	if err := c.prepare(o); err != nil {
		closeErr := lock.Close()
		return nil, errors.Join(err, closeErr)
	}
	if err := c.startAll(o); err != nil {
		stopErr := c.Stop()
		return nil, errors.Join(err, stopErr)
	}
	return c, nil
}

// prepare determines the nodes, their ports and the number of replicas, and writes TopologyFile.
func (c *LocalCluster) prepare(o LocalOptions) (err error) {
	c.Topology, err = choosePorts(o.Port)
	if err != nil {
		return err
	}
	// A rebuild gives every member a new directory, so an earlier removal no longer counts.
	if !o.rebuilds() {
		c.Topology.PD = slices.DeleteFunc(c.Topology.PD, func(at NodeAddrs) bool {
			return IsRemoved(filepath.Join(o.Dir, RolePD.nodeName(at.ID)))
		})
	}
	if len(c.Topology.PD) == 0 {
		return fmt.Errorf("all PD members in %s were removed: start their "+
			"replacements with `ordeal pd`, and the stores with `ordeal store`", o.Dir)
	}

	var earlier struct{ Replicas int }
	// Errors are ignored: a new cluster has no such file, and the file is about to be replaced.
	text, _ := os.ReadFile(filepath.Join(o.Dir, RolePD.nodeName(c.Topology.PD[0].ID)+".toml"))
	_ = toml.Unmarshal(text, &earlier)
	c.replicas = cmp.Or(o.Replicas, earlier.Replicas, localNodeCount)

	if err := c.resume(o); err != nil {
		return err
	}
	return c.Topology.Write(filepath.Join(o.Dir, TopologyFile))
}

// startAll starts the PD members and then the stores. It tries all of them, and returns all errors.
func (c *LocalCluster) startAll(o LocalOptions) error {
	var errs []error
	for _, at := range c.Topology.PD {
		err := c.start(o, RolePD, at)
		errs = append(errs, err)
	}
	for _, at := range c.Topology.Stores {
		err := c.start(o, Store, at)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// writeSettings writes the settings file of one node, and returns its path.
func (c *LocalCluster) writeSettings(o LocalOptions, role Role, at NodeAddrs) (path string, err error) {
	name := role.nodeName(at.ID)
	peerAddr := func(p NodeAddrs) string { return fmt.Sprintf("%d=%s", p.ID, p.Peers) }
	pdMembers := xslices.Map(c.Topology.PD, peerAddr)
	stores := xslices.Map(c.Topology.Stores, peerAddr)
	clients := xslices.Map(c.Topology.PD, func(p NodeAddrs) string { return p.Clients })
	settings := map[string]any{
		"id":         at.ID,
		"data":       filepath.Join(o.Dir, name),
		"listen":     at.Peers,
		"clients":    at.Clients,
		"pd":         pdMembers,
		"pd-clients": clients,
		"stores":     stores,
		"tick":       localTick.String(),
	}
	if overrides := o.Overrides.forRole(role); len(overrides) > 0 {
		settings[setFlag] = overrides
	}
	if role == Store && o.API != "" {
		settings["api"] = o.API
	}
	if role == RolePD {
		settings["replicas"] = c.replicas
		if c.Topology.Cluster == 0 {
			settings["bootstrap-delay"] = "0s" // resume has found no earlier cluster
		}
		if o.Merging != nil {
			addMergeSettings(settings, *o.Merging)
		}
		if o.rebuilds() {
			settings["rebuild"] = o.Rebuild.String()
		}
		if o.API == region.APITxn {
			settings["gc-life-time"] = o.GCLifeTime.String()
		}
	}

	text, _ := toml.Marshal(settings) // numbers and strings always marshal
	text = append([]byte("# Generated by `ordeal up`, which overwrites this file.\n"), text...)
	path = filepath.Join(o.Dir, name+".toml")
	if err := os.WriteFile(path, text, 0o644); err != nil {
		return "", fmt.Errorf("write settings of %s: %w", name, err)
	}
	return path, nil
}

// start writes the settings of one node, starts its process and adds the process to the cluster.
func (c *LocalCluster) start(o LocalOptions, role Role, at NodeAddrs) error {
	config, err := c.writeSettings(o, role, at)
	if err != nil {
		return err
	}
	name := role.nodeName(at.ID)
	p := &process{
		name:    name,
		role:    role,
		args:    []string{string(role), "-config=" + config},
		addrs:   at,
		logPath: filepath.Join(o.Dir, name+".log"),
		exited:  make(chan struct{}),
	}
	log, err := os.OpenFile(p.logPath, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("open log of %s: %w", p.name, err)
	}
	defer log.Close() // the child has its own descriptor

	p.cmd = exec.Command(o.Program, append(p.args, "-parent")...)
	p.cmd.Stdout = log
	p.cmd.Stderr = log
	// Use a separate process group: Ctrl-C signals the terminal's whole group, but nodes must stop
	// in order.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.stdin, err = p.cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := p.cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.name, err)
	}

	c.processes = append(c.processes, p)
	go func() {
		p.err = p.cmd.Wait()
		close(p.exited)
		c.exits <- p
	}()
	return nil
}

// ErrDegraded is wrapped by the error of [LocalCluster.Ready] for a resumed cluster that is not
// ready. Such a cluster should keep running, because only a running cluster can be recovered.
var ErrDegraded = errors.New("the cluster is running, but not ready")

// Ready waits until every region has all its replicas. It gives up after readyTimeout, when ctx is
// done, or when a node exits, unless that node is a removed PD member.
func (c *LocalCluster) Ready(ctx context.Context, o LocalOptions) error {
	if c.degraded {
		return fmt.Errorf("%w: a store has lost its data", ErrDegraded)
	}
	cfg := cluster.DefaultConfig()
	cfg.Stores = localNodeCount
	cfg.Replicas = c.replicas
	cfg.PDNodes = c.Topology.pdNodes()
	cfg.StoreNodes = xslices.Map(c.Topology.Stores, func(at NodeAddrs) world.NodeID { return StoreNode(at.ID) })
	remote := cluster.NewRemote(cfg, c.Topology.Listen(), func(world.NodeID) bool { return true })
	defer remote.Close()

	// Closing the handle interrupts the wait, so that the goroutine ends with this call.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopClosing := context.AfterFunc(ctx, func() { remote.Close() })
	defer stopClosing()
	settled := make(chan error, 1)
	go func() { settled <- awaitQuiescent(ctx, remote, o.Out) }()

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
			return c.saveClusterID(ctx, o.Dir)
		case p := <-c.exits:
			if !p.isRemoved() { // a node may exit on learning of an earlier removal
				return fmt.Errorf("%s exited before the cluster was ready: %s", p.name, p.lastLogLine())
			}
			if p.isStore() {
				return fmt.Errorf("%w: %s was %s", ErrDegraded, p.name, p.describeRemoval())
			}
		}
	}
}

// awaitQuiescent waits up to readyTimeout for a cluster to become quiescent. Meanwhile, it writes
// the reason for the delay to out, once per progressInterval.
func awaitQuiescent(ctx context.Context, remote *cluster.Remote, out io.Writer) (err error) {
	deadline := time.Now().Add(readyTimeout)
	for time.Now().Before(deadline) {
		err = remote.WaitQuiescent(progressInterval)
		if err == nil || ctx.Err() != nil {
			break
		}
		fmt.Fprintf(out, "still waiting: %v\n", err)
	}
	return err
}

// saveClusterID records the cluster ID in TopologyFile, because another cluster may reuse the ports
// later.
func (c *LocalCluster) saveClusterID(ctx context.Context, dir string) (err error) {
	for _, at := range c.Topology.Stores {
		var reported Topology
		err = NewStatusClient(nil).GetJSON(ctx, at.Clients, TopologyPath, &reported)
		if err == nil {
			c.Topology.Cluster = reported.Cluster
			return c.Topology.Write(filepath.Join(dir, TopologyFile))
		}
	}
	return fmt.Errorf("get cluster ID: %w", err)
}

// Stop stops all processes, the stores before PD, and kills those that take too long.
func (c *LocalCluster) Stop() error {
	var wg sync.WaitGroup
	for _, role := range []Role{Store, RolePD} {
		for _, p := range c.processes {
			if p.role == role {
				wg.Go(p.stop)
			}
		}
		wg.Wait()
	}
	return c.lock.Close()
}

// Describe writes the name, process ID and address of each node to w.
func (c *LocalCluster) Describe(w io.Writer) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, p := range c.processes {
		fmt.Fprintf(table, "  %s\tprocess %d\thttp://%s\n", p.name, p.cmd.Process.Pid, p.addrs.Clients)
	}
	table.Flush()
}

// PIDs returns the process IDs of the nodes in the order of the Topology, PD members first.
func (c *LocalCluster) PIDs() []int {
	return xslices.Map(c.processes, func(p *process) int { return p.cmd.Process.Pid })
}

// Wait reports each process that exits to w, until ctx is done. It does not restart processes.
func (c *LocalCluster) Wait(ctx context.Context, w io.Writer) {
	for {
		select {
		case <-ctx.Done():
			return
		case p := <-c.exits:
			if p.isRemoved() {
				fmt.Fprintf(w, "%s exited: %s\n", p.name, p.describeRemoval())
				continue
			}
			if line := p.lastLogLine(); strings.Contains(line, remedyIntro) {
				fmt.Fprintf(w, "%s exited: %s\n", p.name, line)
				continue
			}
			fmt.Fprintf(w, "%s exited: %v. To restart it: ordeal %s\n", p.name, p.err, strings.Join(p.args, " "))
		}
	}
}
