// Package ordealkv is the process adapter for Ordeal's own store. It runs stores and PD members as
// separate processes by re-executing the current binary, or by building another version.
package ordealkv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker/txn"
	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/harness"
	"ordeal/harness/process"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// port is a node's default peer port.
	port = 7451
	// clientsPort is its default client port.
	clientsPort = 7401
	// tick gives an election timeout of 0.2 s to 0.4 s.
	tick = 20 * time.Millisecond
	// downAfter is short enough for stores to be replaced within a run.
	downAfter = 10 * time.Second
	// replicas is the number of replicas per region, and of PD members, if there are that many
	// stores.
	replicas = 3
	// ingestsAllSnapshots is in the environment of every other store. The snapshots of a run are small,
	// so no store would otherwise write one to files. Older builds ignore the variable.
	ingestsAllSnapshots = "ORDEAL_SET=store.snapshot-ingest-bytes=0"
)

// New returns the adapter.
func New() process.Adapter { return &adapter{} }

// adapter holds the state of the current run. Reach resets it.
type adapter struct {
	// mu guards remote, pdMembers and txn.
	mu sync.Mutex
	// remote queries and administers the cluster.
	remote *cluster.Remote
	// pdMembers are the nodes of PD.
	pdMembers []*process.Node
	// txn is true if the cluster serves the transactional API.
	txn bool
	// settled is set once the cluster has been quiescent.
	settled atomic.Bool
	// jointMu guards remote's record of joint configurations, because one fault lists the regions
	// while another changes them.
	jointMu sync.Mutex
	// evictMu likewise guards its record of evictions.
	evictMu sync.Mutex
}

// Helpers implements process.Helpers.
// PD has three members, or one if there are fewer than three stores.
func (*adapter) Helpers(stores int) (all []process.Helper) {
	members := replicas
	if stores < replicas {
		members = 1
	}
	for i := range members {
		all = append(all, process.Helper{Name: fmt.Sprintf("pd%d", i+1), Role: nemesis.RolePD, RunsServer: true})
	}
	return all
}

// idOf returns a node's ID within the cluster. PD members are numbered from cluster.PDNode.
func idOf(n *process.Node) world.NodeID {
	if n.Role == nemesis.RoleStore {
		return world.NodeID(n.ID)
	}
	return cluster.PDNode + world.NodeID(n.ID-len(n.Stores())-1)
}

// Command implements process.Adapter.
func (a *adapter) Command(n *process.Node) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	role := daemon.Store
	id := idOf(n)
	if id >= cluster.PDNode {
		role = daemon.RolePD
		id = id - cluster.PDNode + 1
	}

	var pdMembers, clients, stores []string
	for _, m := range n.All {
		if m.Role == nemesis.RoleStore {
			stores = append(stores, fmt.Sprintf("%d=%s", m.ID, m.Addr(port)))
		} else {
			pdMembers = append(pdMembers, m.Addr(port))
			clients = append(clients, m.Addr(clientsPort))
		}
	}

	args := []string{
		string(role),
		fmt.Sprintf("-id=%d", id),
		"-data=" + n.Dir,
		"-insecure",
		"-tick=" + tick.String(),
		"-listen=" + n.Listen(port),
		"-advertise=" + n.Addr(port),
		"-clients=" + n.Listen(clientsPort),
		"-advertise-clients=" + n.Addr(clientsPort),
		"-pd=" + strings.Join(pdMembers, ","),
		"-pd-clients=" + strings.Join(clients, ","),
		"-stores=" + strings.Join(stores, ","),
	}
	if role == daemon.RolePD {
		args = append(args, fmt.Sprintf("-replicas=%d", min(len(stores), replicas)), "-down-after="+downAfter.String())
	}
	a.mu.Lock()
	if a.txn && role == daemon.Store {
		args = append(args, "-api=txn")
	}
	a.mu.Unlock()
	args = append(args, n.Settings.Args...)
	program := cmp.Or(n.Settings.Bin, self)
	cmd := exec.Command(program, args...)
	if role == daemon.Store && id%2 == 1 {
		cmd.Env = append(cmd.Environ(), ingestsAllSnapshots)
	}
	return cmd, nil
}

// Reach implements process.Native.
func (a *adapter) Reach(nodes []*process.Node, testbed *harness.Testbed) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.remote != nil {
		_ = a.remote.Close() // left over from the previous run
	}

	listen := map[world.NodeID]string{}
	byID := map[world.NodeID]*process.Node{}
	a.pdMembers = nil
	a.txn = testbed.Workload.Transactions
	a.settled.Store(false)
	for _, n := range nodes {
		id := idOf(n)
		listen[id] = n.Addr(port)
		byID[id] = n
		testbed.Reach(id, n.Addr(port))
		if n.Role != nemesis.RoleStore {
			a.pdMembers = append(a.pdMembers, n)
		}
	}

	cfg := cluster.DefaultRealConfig()
	cfg.Stores = len(nodes) - len(a.pdMembers)
	cfg.PDs = len(a.pdMembers)
	cfg.Replicas = min(cfg.Stores, replicas)
	cfg.Store.Txn = a.txn
	a.remote = cluster.NewRemote(cfg, listen, func(id world.NodeID) bool { return byID[id].Up() })
}

// cluster returns the handle to the current run's cluster, or nil before Reach.
func (a *adapter) cluster() *cluster.Remote {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.remote
}

// opTimeout bounds a client operation, including its retries.
const opTimeout = 2 * time.Second

// Client implements process.Native.
func (a *adapter) Client(p world.Proc, _ int) workloads.KV {
	a.mu.Lock()
	defer a.mu.Unlock()
	at := xslices.Map(a.pdMembers, func(n *process.Node) world.Addr { return world.Addr{Node: idOf(n)} })
	c := kvclient.New(p, at, kvclient.Options{OpTimeout: opTimeout})
	if a.txn {
		return cluster.NewTxnKV(c, p.Rand(), true /* mayCrash */, nil /* onStats */)
	}
	return cluster.NewKV(c, nil /* onStats */)
}

// Isolation implements harness.Isolated.
func (*adapter) Isolation() txn.Level { return txn.StrongSnapshotIsolation }

// settleTimeout bounds one wait for the cluster to become quiescent.
const settleTimeout = 300 * time.Millisecond

// Ready implements process.Ready. At first it waits for the cluster to be quiescent and fully
// replicated. A cluster is never quiescent while clients write, so later calls use the node's
// readiness endpoint.
func (a *adapter) Ready(ctx context.Context, n *process.Node) error {
	if !n.Up() {
		return errors.New("node is not running")
	}
	if a.settled.Load() {
		return daemon.NewStatusClient(nil).Ready(ctx, n.Addr(clientsPort))
	}
	if n.ID != 1 {
		return nil // the check on node 1 covers the whole cluster
	}
	if err := a.cluster().WaitQuiescent(settleTimeout); err != nil {
		return err
	}
	a.settled.Store(true)
	return nil
}
