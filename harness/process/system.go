package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker/txn"
	"ordeal/harness"
	"ordeal/harness/internal/disk"
	"ordeal/harness/internal/network"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// Config specifies how a system is run.
type Config struct {
	// Adapter starts the nodes and connects to them. It is required.
	Adapter Adapter
	// Settings is passed to the adapter in each Node, with the choices of the run's seed.
	Settings Settings
	// upgrade, if not nil, enables the upgrade fault.
	upgrade *upgrade
	// Nodes is the number of data nodes, from 1 to NodesMax.
	Nodes int
	// Network creates the network for a run. The system closes it at the end of that run.
	Network func() (network.Network, error)
	// disks enables disk faults and the loss of unsynced writes. In real time, it requires seccomp.
	disks bool
	// clocks enables clock jumps. In real time, it requires ptrace.
	clocks bool
	// simulation is nil in real time.
	simulation *simulation
	// timeout bounds each client request.
	timeout time.Duration
	// dryRun starts no processes. It is used to list the supported faults.
	dryRun bool
}

// System is a harness.System whose nodes are processes. It implements nemesis.Target, with the
// capabilities of its machines and its adapter.
//
// A System can perform several runs, one after the other. Each Start creates a new network and new
// machines.
type System struct {
	cfg Config
	// net is the network of the current run.
	net network.Network
	// nodes is indexed by ID-1. The first cfg.Nodes are the stores, and the helpers follow.
	nodes []*machine
	// settings is cfg.Settings with the choices of the current run.
	settings Settings
	// links holds the current faults of net.
	links *links
	// resources holds what the adapter keeps for the current run. It is nil before the first run.
	resources *resources
	// leaders is nil unless the adapter implements LeaderReporter.
	leaders *leaderTracker
	// shards is nil unless the adapter implements Shards.
	shards *shardTracker
	// coordinator is nil unless the adapter implements Coordinator.
	coordinator *leaderTracker
	// resizer is nil unless the system has spare nodes.
	resizer *resizer
	// ready is set once all nodes have served for the first time. Faults do not clear it.
	ready atomic.Bool
	// lastAck is the time at which a client last received an acknowledgment of a write, in Unix
	// nanoseconds.
	lastAck atomic.Int64
	// powerLost is set once any node has lost power in this run.
	powerLost atomic.Bool
	// keepsSurvivors postpones the restart of a process that has survived errors of its disk. In half of
	// the runs, it is set until the faults end.
	keepsSurvivors atomic.Bool
	// crashes repeats the crashes that wait for an event.
	crashes *targetedCrashes
	// points arms the failpoints that are compiled into the server.
	points *failpoints
	// states notifies the faults that wait for a state.
	states *states
	// pauses pauses single goroutines, in simulated time.
	pauses *goroutinePauses
	// spawn starts a proc for a fault.
	spawn func(func(world.Proc))
	// data damages files and repairs the affected nodes.
	data *dataFaults
	// clients holds the processes that the adapter has started for its clients.
	clients *clientProcesses
	// rollout is nil unless the run has an upgrade.
	rollout *rollout
	// commands repeats the admin commands that wait for an event.
	commands repeater
	// operations performs the generated operations.
	operations *operations
	// findings holds the results of the checks of operations and views.
	findings *findings
	// outDir is the run's directory, or "".
	outDir string
	// startTimeout is how long the nodes may take to become ready.
	startTimeout time.Duration
	// recoveryLimit is how long a healed system may take to serve again.
	recoveryLimit time.Duration
	// notReady is the latest result of Ready.
	notReady atomic.Pointer[error]
	// unreadySince is the time at which Ready first failed in real time, or nil.
	unreadySince atomic.Pointer[time.Time]
	// ports is the latest result of examinePorts, or nil.
	ports atomic.Pointer[portDiagnosis]
	// unusable maps the name of each workload that CheckSetup has found unusable to the reason.
	unusable sync.Map
	// setupCheckedAt is the time at which the step setupStep began, or 0.
	setupCheckedAt world.Time
	// passedCheck is set if CheckSetup has found no error.
	passedCheck atomic.Bool
	// incompleteCheck is set if CheckSetup has ended early, because the system did not recover.
	incompleteCheck atomic.Bool
	// isSetUp is set once the adapter's Setup has succeeded.
	isSetUp bool
	// watchers counts the goroutines that run watch.
	watchers sync.WaitGroup
}

// New returns a system that has not started.
func New(cfg Config) *System {
	// Stop uses these fields even if Start has failed before setting them.
	s := &System{
		cfg:           cfg,
		startTimeout:  harness.DefaultStartTimeout,
		recoveryLimit: harness.RecoveryTimeout,
		clients:       new(clientProcesses),
		crashes:       new(targetedCrashes),
		data:          new(dataFaults),
		findings:      new(findings),
	}
	s.points = newFailpoints(s)
	s.states = newStates(s)
	s.pauses = newGoroutinePauses(s)
	s.operations = newOperations(s, 0 /* seed */)
	return s
}

var _ interface {
	harness.System
	harness.Ready
	harness.Sized
	harness.Stopper
	harness.Supervised
	harness.Aborter
	harness.Extender
	harness.Documenter
	harness.Circumstantial
	harness.Reporter
	nemesis.Target
} = (*System)(nil)

// survivorsStream separates the choice of System.keepsSurvivors from others of the same seed.
const survivorsStream = 0x737572

// Start implements harness.System. It starts all nodes.
func (s *System) Start(testbed *harness.Testbed) error {
	if testbed.Dir == "" {
		return fmt.Errorf("a system of processes requires Config.Wall: %w", errors.ErrUnsupported)
	}

	// Forget the previous run first, so that Stop does not close its resources again if this start
	// fails.
	s.clients = &clientProcesses{simulation: s.cfg.simulation}
	s.net = nil
	s.nodes = nil
	s.leaders = nil
	s.shards = nil
	s.coordinator = nil
	s.operations = newOperations(s, harness.WorkloadSeed(testbed.Seed, testbed.Workload.Name))
	s.findings = &findings{now: testbed.Now}

	net, err := s.cfg.Network()
	if err != nil {
		return fmt.Errorf("create network: %w", err)
	}
	s.net = net
	s.settings = s.cfg.Settings.choose(testbed.Seed, testbed.Workload.Name)
	s.ready.Store(false)
	s.powerLost.Store(false)
	s.keepsSurvivors.Store(rand.New(rand.NewPCG(testbed.Seed, survivorsStream)).IntN(2) == 0)
	s.outDir = testbed.Out
	s.startTimeout = cmp.Or(testbed.StartTimeout, harness.DefaultStartTimeout)
	s.recoveryLimit = cmp.Or(testbed.RecoveryTimeout, harness.RecoveryTimeout)
	s.isSetUp = false
	s.setupCheckedAt = 0
	s.crashes = &targetedCrashes{sys: s}
	s.points = newFailpoints(s)
	s.states = newStates(s)
	s.pauses = newGoroutinePauses(s)
	s.spawn = testbed.GoFault
	s.data = &dataFaults{sys: s}

	for _, n := range s.planNodes(testbed.Dir) {
		n.Workload = testbed.Workload.Name
		m, err := s.newMachine(n, cmp.Or(testbed.Out, testbed.Dir), testbed.Now)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, m)
	}
	s.rollout = newRollout(s, testbed.Seed, testbed.Workload.Name)
	s.links = newLinks(net, targetNodes(s.nodes))
	s.resources = &resources{links: s.links}
	for _, m := range s.nodes {
		m.resources = s.resources
	}

	if s.resizer, err = newResizer(s); err != nil {
		return harness.Usagef("%w", err)
	}
	if s.shards, err = newShardTracker(s, testbed.Now); err != nil {
		return harness.Usagef("%w", err)
	}
	if err := s.startNodes(); err != nil {
		return err
	}
	s.watchLeaders(testbed.Now)
	s.completeReplacements()
	return nil
}

// startNodes starts all nodes for the first time, and observes Traits.JoinDelay.
func (s *System) startNodes() error {
	var delay time.Duration
	if !s.cfg.dryRun {
		delay = TraitsOf(s.cfg.Adapter).JoinDelay
	}
	for _, m := range slices.Concat(s.services(), s.allStores()) {
		if m.Role == nemesis.RoleStore && m.ID == 2 {
			time.Sleep(delay)
		}
		m.retired = s.cfg.dryRun // a retired machine starts no process
		if err := m.start(); err != nil {
			return err
		}
	}
	return nil
}

// ExampleNodes returns the stores and helpers of a cluster that is never started. They have
// loopback addresses, and their directories do not exist.
func ExampleNodes(a Adapter, stores int, settings Settings) []*Node {
	s := System{
		cfg:      Config{Adapter: a, Nodes: stores},
		settings: settings,
		net:      new(network.NoFaults),
		clients:  new(clientProcesses),
	}
	return s.planNodes("/")
}

// planNodes assigns names and directories to the nodes.
func (s *System) planNodes(dir string) []*Node {
	var all []*Node
	add := func(name string, role nemesis.Role, runsServer bool) {
		all = append(all, &Node{
			ID:         len(all) + 1,
			Name:       name,
			Role:       role,
			Dir:        filepath.Join(dir, name),
			Settings:   s.settings,
			adapter:    s.cfg.Adapter,
			net:        s.net,
			clients:    s.clients,
			member:     new(membership),
			runsServer: runsServer,
		})
	}
	for i := range s.cfg.Nodes {
		add(fmt.Sprintf("n%d", i+1), nemesis.RoleStore, true)
	}
	if h, ok := s.cfg.Adapter.(Helpers); ok {
		for _, helper := range h.Helpers(s.cfg.Nodes) {
			add(helper.Name, helper.Role, helper.RunsServer)
			all[len(all)-1].Service = helper.Service
		}
	}
	for _, n := range all {
		n.All = all
	}
	return all
}

// newMachine creates a node's data directory, its log file in the directory logs, and its backend.
// It starts no process.
func (s *System) newMachine(n *Node, logs string, now func() world.Time) (*machine, error) {
	if err := os.MkdirAll(n.Dir, 0o755); err != nil {
		return nil, err
	}
	w, err := nodelog.Create(filepath.Join(logs, n.Name+".log"), logLinesMax)
	if err != nil {
		return nil, err
	}
	log := &nodeLog{Writer: w, node: n.Name, now: now}
	m := &machine{Node: n, log: log, sys: s, assertions: map[string]uint64{}}
	n.up = m.isUp
	n.past = s.past
	n.note = log.note
	n.poller = new(atomic.Pointer[Client])
	n.changes = new(atomic.Pointer[[]settingChange])
	n.ownID = new(atomic.Pointer[string])
	points := s.points // the next Start replaces the field
	log.onHook = func(report string) { points.handleReport(m, report) }
	states := s.states
	log.onLine = func(line string) { states.observeLine(m, line) }

	if s.cfg.simulation != nil {
		m.backend = &simulatedBackend{simulation: s.cfg.simulation, node: n, log: log}
		return m, nil
	}
	local := &localBackend{id: n.ID, dir: n.Dir, net: s.net, log: log, clocks: s.cfg.clocks}
	m.backend = local
	if s.cfg.disks {
		local.disk, err = disk.New(n.Dir) // the error names the directory
	}
	return m, err
}

// WithClient calls f with a new client of the store n. The client must implement C.
func WithClient[C any](ctx context.Context, a Adapter, n *Node, f func(C) error) error {
	if n.Role != nemesis.RoleStore {
		return fmt.Errorf("%s is a service and has no client", n.Name)
	}
	c, err := a.Dial(ctx, n)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c.(C))
}

// Client implements harness.System. Clients are assigned to stores round-robin.
func (s *System) Client(p world.Proc, i int) workloads.KV {
	c := &client{sys: s, proc: p, node: s.allStores()[i%s.cfg.Nodes].Node}
	// An empty request dials. If that fails, the next request tries again and reports the error.
	_ = c.Request(0, func(context.Context) (bool, error) { return false, nil })
	return c
}

// Isolation implements harness.Isolated.
func (s *System) Isolation() txn.Level {
	if a, ok := As[harness.Isolated](s.cfg.Adapter); ok {
		return a.Isolation()
	}
	return txn.StrictSerializable
}

// lastAckTime returns the time at which a client last received an acknowledgment of a write.
func (s *System) lastAckTime() time.Time { return time.Unix(0, s.lastAck.Load()) }

// Stores returns the members that store data. The system must have started.
func (s *System) Stores() []*Node {
	return xslices.Map(s.stores(), func(m *machine) *Node { return m.Node })
}

// stores returns the machines of the members that store data.
func (s *System) stores() []*machine { return present(s.allStores()) }

// allStores is like stores, but includes the spares.
func (s *System) allStores() []*machine { return s.nodes[:s.cfg.Nodes] }

// services returns the machines of the adapter's helpers.
func (s *System) services() []*machine { return s.nodes[s.cfg.Nodes:] }

// Stop implements harness.Stopper. It kills all nodes.
func (s *System) Stop() error {
	var errs []error
	s.leaders.stop()
	s.coordinator.stop()
	s.shards.stop()
	// Background faults end first, so that they do not act on nodes that are being retired.
	s.operations.close()
	s.clients.stop()
	s.crashes.end()
	s.commands.end()
	s.data.end()
	s.points.Disarm()
	for _, m := range s.nodes {
		m.closePoller()
		if err := m.retire(); err != nil {
			errs = append(errs, err)
		}
	}
	s.watchers.Wait()
	s.resources.close()

	for _, m := range s.nodes {
		if s.outDir != "" && s.cfg.simulation == nil {
			logsDir := filepath.Join(s.outDir, m.Name+harness.LogsSuffix)
			errs = append(errs, copyServerLogs(m.Dir, logsDir))
		}
		errs = append(errs, m.log.Close())
		m.backend.close()
	}
	if s.net != nil {
		errs = append(errs, s.net.Close())
	}
	return errors.Join(errs...)
}
