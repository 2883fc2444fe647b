package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/outside"
	"ordeal/servers/internal/serverlog"
	"ordeal/servers/internal/simulated"
	"ordeal/servers/internal/tuning"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

// Config specifies how the nodes of a system are run.
type Config struct {
	// Adapter starts the nodes and connects to them. It is required.
	Adapter servers.Adapter
	// Settings is passed to the adapter in each Node, with the choices of the run's seed.
	Settings servers.Settings
	// Upgrade, if not nil, enables the upgrade fault.
	Upgrade *Upgrade
	// Nodes is the number of data nodes, from 1 to NodesMax.
	Nodes int
	// Network creates the network for a run. The cluster closes it at the end of that run.
	Network func() (network.Network, error)
	// Disks enables disk faults and the loss of unsynced writes. In real time, it requires seccomp.
	Disks bool
	// Clocks enables clock jumps. In real time, it requires ptrace.
	Clocks bool
	// Simulation is nil in real time.
	Simulation *simulated.Conn
	// Timeout bounds each client request.
	Timeout time.Duration
	// Election, unless it is 0, replaces the adapter's election time as the pace of the faults.
	Election time.Duration
	// RandomPauses is set if the simulation pauses the nodes' goroutines at random.
	RandomPauses bool
	// DryRun starts no processes. It is used to list the supported faults.
	DryRun bool
	// WrapBackend, if not nil, replaces the backend of each node. It is for tests.
	WrapBackend func(backend.Backend, *servers.Node, *serverlog.Log) backend.Backend
}

// ElectionTime returns the election time to which faults and the lengths of runs are relative.
func (c Config) ElectionTime() time.Duration { return cmp.Or(c.Election, ElectionMax(c.Adapter)) }

// Run describes the run for which a cluster is prepared.
type Run struct {
	// Seed chooses the settings of the nodes, together with Workload.
	Seed uint64
	// Workload is the name of the main workload.
	Workload string
	// Dir is an empty directory for the nodes' data.
	Dir string
	// Out is the directory that keeps the nodes' logs, or "".
	Out string
	// StartTimeout and RecoveryTimeout are those of harness.Testbed. 0 selects their defaults.
	StartTimeout, RecoveryTimeout time.Duration
	// Now returns the time on the run's clock. It must be safe for concurrent use.
	Now func() world.Time
	// GoFault starts a proc for a fault.
	GoFault func(func(world.Proc))
	// Record, if not nil, is that of harness.Testbed.
	Record func(world.FaultRecord)
}

// ShardMap is the knowledge of a sharded system on which its cluster depends.
type ShardMap interface {
	target.RegionMap
	// CheckReady returns nil once every key has a shard that can serve it.
	CheckReady() error
	// Capabilities returns the faults of the shards, as capabilities of package target.
	Capabilities() []any
	// Triggers returns the states that changes of the shards make a store reach.
	Triggers() []target.TriggerState
	// PastLeaders returns the leaders of all regions so far, sorted by time.
	PastLeaders() []report.Leader
	// PastHolders returns the regions that have held one of the keys during [from, to].
	PastHolders(keys []string, from, to world.Time) []uint64
	// PastMoves returns the moves of hash slots so far.
	PastMoves() []known.SlotMove
	// AddToReport adds the regions to a page.
	AddToReport(page *report.Data)
}

// Cluster is the set of machines of one run. It implements target.Target, with the capabilities of its
// machines and its adapter. Call Prepare, Start and Stop once each, in that order.
type Cluster struct {
	// Startup decides when the nodes have become ready, and explains why they have not.
	Startup *Startup
	// Supervisor restarts the nodes that exit, and decides which exits fail the run.
	Supervisor *Supervisor
	// Members adds, removes and replaces members.
	Members *Members
	// Reporter describes the run once it has ended.
	Reporter *reporter
	// RunConfig lists the gaps that the user accepts. It must be set before the first call of Aborted.
	RunConfig runs.Config

	cfg Config
	// params is complete once Prepare has been called.
	params Params
	// run is the argument of Prepare.
	run Run
	// state is shared with the nodes as the adapter sees them. It has the network of the run.
	state *live.Run
	// nodes is indexed by ID-1. The first cfg.Nodes are the stores, and the helpers follow.
	nodes []*Machine
	// settings is cfg.Settings with the choices of the run.
	settings servers.Settings
	// links holds the current faults of the network.
	links *links
	// leaders is nil unless the adapter implements servers.LeaderReporter.
	leaders *leaderTracker
	// shards is nil unless SetShards has been called.
	shards ShardMap
	// coordinator is nil unless the adapter implements servers.Coordinator.
	coordinator *leaderTracker
	// resizer is nil unless the system has spare nodes.
	resizer *resizer
	// ready is set once all nodes have served for the first time. Faults do not clear it.
	ready atomic.Bool
	// watcher is the argument of target.Traits.WatchNodes, or nil.
	watcher atomic.Pointer[target.NodeWatcher]
	// lastAck is the time at which a client last received an acknowledgment of a write, in Unix
	// nanoseconds.
	lastAck atomic.Int64
	// clientFaults holds the state of the recorded clients.
	clientFaults *clientFaults
	// crashes repeats the crashes that wait for an event.
	crashes *targetedCrashes
	// failpoints arms the failpoints that are compiled into the server.
	failpoints *failpoints
	// states notifies the faults that wait for a state.
	states *states
	// pauses pauses single goroutines, in simulated time.
	pauses *goroutinePauses
	// processes stops the nodes, damages their files and repairs them.
	processes *processes
	// rollout is nil unless the run has an upgrade.
	rollout *rollout
	// commands repeats the admin commands that wait for an event.
	commands wait.Repeater
	// excuses holds the periods without a fault in which the system need not serve.
	excuses excuseLog
	// outside detects data outside the nodes' directories in real time. In simulated time, the host does.
	outside outside.Files
}

var _ target.Target = (*Cluster)(nil)

// New returns a cluster without machines.
func New(cfg Config) *Cluster {
	s := &Cluster{cfg: cfg, state: new(live.Run)}
	s.params = Params{
		Adapter:        cfg.Adapter,
		Election:       max(ElectionMax(cfg.Adapter), cfg.Election),
		RequestTimeout: cfg.Timeout,
		Simulated:      cfg.Simulation != nil,
		HasUpgrade:     cfg.Upgrade != nil,
	}
	s.state.Clients.Simulation = cfg.Simulation
	s.state.Clients.Milestones = servers.TraitsOf(cfg.Adapter).ClientMilestones
	s.Startup = &Startup{cluster: s}
	s.Supervisor = &Supervisor{cluster: s}
	s.Members = &Members{cluster: s}
	s.Reporter = &reporter{cluster: s}
	s.clientFaults = &clientFaults{cluster: s}
	s.crashes = &targetedCrashes{cluster: s}
	s.failpoints = newFailpoints(s)
	s.states = newStates(s)
	s.pauses = newGoroutinePauses(s)
	s.processes = &processes{cluster: s}
	return s
}

// Prepare creates the network and the machines of a run. It starts no process.
func (s *Cluster) Prepare(run Run) error {
	net, err := s.cfg.Network()
	if err != nil {
		return fmt.Errorf("create network: %w", err)
	}
	s.state.Net = net
	s.run = run
	s.params.StartTimeout = cmp.Or(run.StartTimeout, runs.DefaultStartTimeout)
	s.params.RecoveryLimit = cmp.Or(run.RecoveryTimeout, harness.RecoveryTimeout)
	s.settings = tuning.Choose(s.cfg.Settings, run.Seed, run.Workload)

	for _, n := range servers.PlanNodes(s.cfg.Adapter, s.cfg.Nodes, s.settings, run.Dir, s.state) {
		n.Workload = run.Workload
		m, err := s.newMachine(n)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, m)
	}
	s.rollout = newRollout(s, run.Seed, run.Workload)
	s.links = newLinks(net, targetNodes(s.nodes))
	s.state.Resources = &live.Resources{IsCut: s.links.isCut}
	if s.resizer, err = newResizer(s); err != nil {
		return runs.Usagef("%w", err)
	}
	return nil
}

// HasStrictDisks reports whether the disks of a seed's runs are strict; see disk.New. That holds for half of
// the even seeds and half of the odd ones, because other choices depend on the parity.
func HasStrictDisks(seed uint64) bool { return seed%4 == 1 || seed%4 == 2 }

// newMachine creates a node's data directory, its log and its backend.
func (s *Cluster) newMachine(n *servers.Node) (*Machine, error) {
	if err := os.MkdirAll(n.Dir, 0o755); err != nil {
		return nil, err
	}
	log, err := serverlog.Create(cmp.Or(s.run.Out, s.run.Dir), n.Name, s.run.Now)
	if err != nil {
		return nil, err
	}
	state := s.state.Nodes[n.ID-1]
	m := &Machine{Node: n, state: state, member: &state.Member, log: log, cluster: s, assertions: map[string]uint64{}}
	state.Up = m.IsUp
	state.Note = log.Note
	log.OnHook = func(report string) { s.failpoints.handleReport(m, report) }
	log.Retain = retainEvidence(servers.TraitsOf(s.cfg.Adapter))
	log.OnLine = func(line string) { s.states.observeLine(m, line) }
	if s.run.Record != nil {
		log.OnRecord = func(f world.FaultRecord) {
			f.Nodes = []world.NodeID{world.NodeID(n.ID)}
			s.run.Record(f)
		}
	}

	if s.cfg.Simulation != nil {
		m.backend = s.cfg.Simulation.Backend(n.ID, n.Dir, log)
		return m, nil
	}
	m.backend, err = backend.NewLocal(backend.LocalConfig{
		ID:         n.ID,
		Dir:        n.Dir,
		Net:        s.state.Net,
		Log:        log,
		Disks:      s.cfg.Disks,
		StrictDisk: HasStrictDisks(s.run.Seed),
		Outside:    &s.outside,
		Clocks:     s.cfg.Clocks,
	})
	if err != nil {
		return nil, err
	}
	if s.cfg.WrapBackend != nil {
		m.backend = s.cfg.WrapBackend(m.backend, n, log)
	}
	return m, nil
}

// SetShards makes the cluster that of a sharded system. It must be called before Start.
func (s *Cluster) SetShards(shards ShardMap) { s.shards = shards }

// Start starts all nodes for the first time, and observes Traits.JoinDelay. It does not wait until they
// serve; see Startup.Ready.
func (s *Cluster) Start() error {
	var delay time.Duration
	if !s.cfg.DryRun {
		delay = servers.TraitsOf(s.cfg.Adapter).JoinDelay
	}
	for _, m := range slices.Concat(s.services(), s.AllStores()) {
		if isSecondStore := m.Role == target.RoleStore && m.ID == 2; isSecondStore {
			time.Sleep(delay)
		}
		m.retired = s.cfg.DryRun // a retired machine starts no process
		if err := m.Start(); err != nil {
			return err
		}
	}
	s.watchLeaders(s.run.Now)
	s.Members.completeReplacements()
	return nil
}

// Params returns the facts about the cluster. It must have been prepared.
func (s *Cluster) Params() Params { return s.params }

// WasReady reports whether Startup.Ready has ever succeeded.
func (s *Cluster) WasReady() bool { return s.ready.Load() }

// Machines returns all machines, including spares and helpers, in the order of their IDs. The caller must
// not modify the result.
func (s *Cluster) Machines() []*Machine { return s.nodes }

// Aborted implements harness.Aborter.
func (s *Cluster) Aborted() error {
	return cmp.Or(s.outside.Err(s.RunConfig), s.state.Clients.Aborted())
}

// NoteAction adds an action on a node to its log, and to the steps that a report lists.
func (s *Cluster) NoteAction(n *servers.Node, text string) { s.nodes[n.ID-1].log.NoteAction(text) }

// Client implements harness.System. Clients are assigned to stores round-robin.
func (s *Cluster) Client(p world.Proc, i int) workloads.KV {
	c := &client{cluster: s, proc: p, faults: s.clientFaults.client(i), node: s.AllStores()[i%s.cfg.Nodes].Node}
	// An empty request dials. If that fails, the next request tries again and reports the error.
	_ = c.Request(0, func(context.Context) (bool, error) { return false, nil })
	return c
}

// lastAckTime returns the time at which a client last received an acknowledgment of a write.
func (s *Cluster) lastAckTime() time.Time { return time.Unix(0, s.lastAck.Load()) }

// Stores returns the machines of the members that store data.
func (s *Cluster) Stores() []*Machine { return present(s.AllStores()) }

// Voters is like Stores, but omits the non-voters.
func (s *Cluster) Voters() []*Machine {
	return xslices.Filter(s.Stores(), func(m *Machine) bool { return !m.NonVoter })
}

// AllStores is like Stores, but includes the spares.
func (s *Cluster) AllStores() []*Machine { return s.nodes[:s.cfg.Nodes] }

// services returns the machines of the adapter's helpers.
func (s *Cluster) services() []*Machine { return s.nodes[s.cfg.Nodes:] }

// NodesOf returns the nodes of machines, as an adapter sees them.
func NodesOf(all []*Machine) []*servers.Node {
	return xslices.Map(all, func(m *Machine) *servers.Node { return m.Node })
}

// IDsOf returns the IDs of machines.
func IDsOf(all []*Machine) []world.NodeID {
	return xslices.Map(all, func(m *Machine) world.NodeID { return world.NodeID(m.ID) })
}

// Stop kills all nodes, and releases the resources of the run. It may follow an error of Prepare or Start.
func (s *Cluster) Stop() error {
	var errs []error
	s.watcher.Store(nil) // the nodes do not stop because of a fault
	s.leaders.stop()
	s.coordinator.stop()
	// Background faults end first, so that they do not act on nodes that are being retired.
	s.state.Clients.Stop()
	s.clientFaults.end()
	if stderr := s.state.Clients.Stderr(); s.run.Out != "" && len(stderr) > 0 {
		errs = append(errs, os.WriteFile(filepath.Join(s.run.Out, runs.ClientsFile), secret.Bytes(stderr), 0o644))
	}
	s.crashes.End()
	s.commands.End()
	s.processes.operators.End()
	s.failpoints.end()
	for _, m := range s.nodes {
		if poller := m.state.TakePoller(); poller != nil {
			poller.Close()
		}
		if err := m.retire(); err != nil {
			errs = append(errs, err)
		}
	}
	s.Supervisor.watchers.Wait()
	s.state.Resources.Close()

	for _, m := range s.nodes {
		if s.run.Out != "" && s.cfg.Simulation == nil {
			logsDir := filepath.Join(s.run.Out, m.Name+runs.LogsSuffix)
			errs = append(errs, serverlog.CopyFiles(m.Dir, logsDir))
		}
		errs = append(errs, m.log.Close())
		m.backend.Close()
	}
	if s.state.Net != nil {
		errs = append(errs, s.state.Net.Close())
	}
	return errors.Join(errs...)
}

// Params holds the facts about a cluster that do not change during its run.
type Params struct {
	// Adapter starts the nodes and connects to them.
	Adapter servers.Adapter
	// Election is the result of ElectionMax, from which the limits of checks derive. A measurement is
	// no promise, so Config.Election can only raise it.
	Election time.Duration
	// StartTimeout is how long the nodes may take to become ready.
	StartTimeout time.Duration
	// RecoveryLimit is how long a healed system may take to serve again.
	RecoveryLimit time.Duration
	// RequestTimeout bounds each request of a workload.
	RequestTimeout time.Duration
	// Simulated is set in simulated time.
	Simulated bool
	// HasUpgrade is set if the nodes have a new version.
	HasUpgrade bool
}

// queryTimeout is the timeout for a status query, such as whether a node is the leader.
const queryTimeout = 500 * time.Millisecond

// QueryNode calls an adapter's method for a node, with the timeout of a status query.
func QueryNode[T any](method func(context.Context, *servers.Node) (T, error), n *servers.Node) (T, error) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	return method(ctx, n)
}

// CommandTimeout is the timeout for a command to a node.
const CommandTimeout = 10 * time.Second

// ElectionMax returns the usual maximum time in which the adapter's system recovers from the loss
// of its leader.
func ElectionMax(a servers.Adapter) time.Duration {
	return cmp.Or(servers.TraitsOf(a).ElectionMax, DefaultElectionMax)
}

// DefaultElectionMax is the default of Traits.ElectionMax.
const DefaultElectionMax = 2 * time.Second

// The fault variants to which steps and checks refer, apart from those of operations.
const (
	KillVariant        = "kill/store"
	RestartVariant     = "restart/store"
	PauseVariant       = "pause/node"
	ReconfigureVariant = "restart/reconfigure"
	UpgradeVariant     = "upgrade"
)

// StepTimeout bounds each check and step of a healed system, whose parts have bounds of their own.
const StepTimeout = 15 * time.Minute

// encodingBytes is the room for a client that escapes the one punctuation mark in a padded value.
const encodingBytes = 4

// ValueBytesMax returns the size of the largest value that clients may write to the adapter's system.
func ValueBytesMax(a servers.Adapter) int {
	return cmp.Or(servers.TraitsOf(a).ValueBytesMax, servers.DefaultValueBytesMax) - encodingBytes
}
