package harness

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// progressInterval is the interval between two polls while a run waits.
const progressInterval = 100 * time.Millisecond

// environment is the world in which a run takes place, in simulated or real time. It owns the
// clock, the procs and the system's nodes.
type environment struct {
	scheduler
	// sim is the simulated world, or nil in real time.
	sim *sim.World
	// nodes holds the nodes on which the procs of the harness run.
	nodes NodeIDs
	// testbed is the system's view of the environment.
	testbed *Testbed
	// target receives the faults. It is nil until the system has started.
	target target.Target
	// table holds the injected faults and their effects. It is nil until the system has started.
	table *fault.Table
	// procClients injects the faults of single clients in a simulated world of actors, and is
	// otherwise nil.
	procClients *procClients
	// stallMeter is nil in simulated time, and until the system has started.
	stallMeter *stallMeter
	// inspector is nil unless a simulated world performs Config.Inspection.
	inspector *actorInspector
	// cutAt is Config.CutAt, or the time that the run has chosen for runs.CutAtFailure.
	cutAt world.Time
	// eventsMax and bytesMax are the totals of a simulated world at which its run is cut. They are 0
	// until a Monitor has reported a violation.
	eventsMax, bytesMax uint64
	// onPoll is called at each step of waitWhile.
	onPoll func()
	// close releases the world.
	close func() error
}

// openEnvironment creates the environment of a run, without any nodes of the system.
func openEnvironment(c Config, params Parameters, load workloads.Workload) (*environment, error) {
	e := &environment{nodes: params.NodeIDs, cutAt: c.CutAt, onPoll: func() {}}
	var err error
	if c.Wall {
		err = e.openWall(c.Seed, c.DataDir)
	} else {
		err = e.openSimulation(c, params.World)
	}
	if err != nil {
		return nil, err
	}
	e.testbed.Seed = c.Seed
	e.testbed.Out = c.Out
	e.testbed.Events = c.EventsPath()
	e.testbed.Workload = load
	e.testbed.StartTimeout = c.StartLimit()
	e.testbed.RecoveryTimeout = c.recoveryLimit()
	return e, nil
}

// openSimulation creates the simulated world.
func (e *environment) openSimulation(c Config, cfg sim.Config) error {
	closeTrace := func() error { return nil }
	if c.Trace != "" {
		f, err := os.Create(c.Trace)
		if err != nil {
			return runs.Usagef("trace: %w", err)
		}
		trace := bufio.NewWriter(f)
		cfg.OnEvent = func(event sim.TraceEvent) { fmt.Fprintln(trace, event) } // Flush reports write errors
		closeTrace = func() error { return errors.Join(trace.Flush(), f.Close()) }
	}
	e.sim = sim.New(cfg)
	e.scheduler = simScheduler{e.sim}
	// Clients are nodes of the target, so that partitions can separate them from the servers.
	e.testbed = &Testbed{now: e.sim.Now, sim: &simTarget{World: e.sim}}
	if c.Inspection != nil {
		e.inspect(c.Inspection, c.System)
	}
	for i := range c.Clients {
		e.testbed.sim.add(target.Node{
			ID:   defaultNodeIDs.FirstClient + world.NodeID(i),
			Name: fmt.Sprintf("c%d", i),
			Role: target.RoleClient,
		})
	}
	e.close = func() error {
		// Errors of simulated disks do not matter, since nothing reads them again.
		defer e.sim.Close()
		return closeTrace()
	}
	return nil
}

// start starts the system, and determines the target of the faults.
func (e *environment) start(system System) error {
	if err := system.Start(e.testbed); err != nil {
		return err
	}
	own, hasOwnNodes := system.(target.Target)
	switch {
	case e.testbed.target != nil:
		e.target = e.testbed.target
	case hasOwnNodes:
		e.target = own
	default:
		e.target = target.With(e.testbed.sim, system) // the system's capabilities take precedence
	}
	spawn := func(f func(world.Proc)) {
		e.GoBlocking(e.nodes.Nemesis, "undo", f)
	}
	if e.sim != nil {
		e.procClients = &procClients{spawn: spawn}
		e.target = target.With(e.target, e.procClients)
	} else if isSimulated := target.TraitsOf(e.target).ManyRuns; !isSimulated {
		e.measureStalls()
	}
	e.table = fault.NewTable(e.target, e.Now)
	e.table.Go = spawn
	e.table.WatchNodes()
	return nil
}

// clientProc returns the proc through which a client makes its calls.
func (e *environment) clientProc(p world.Proc, client int) world.Proc {
	if e.procClients == nil {
		return p
	}
	return faultyProc{Proc: p, all: e.procClients, client: client}
}

// awaitReady polls a system until it is ready, and then returns nil. Otherwise it returns the last
// error, either at once if that is Permanent or after limit.
func (e *environment) awaitReady(system Ready, limit time.Duration) error {
	err := errors.New("no response yet")
	e.GoBlocking(e.nodes.Helper, "ready", func(p world.Proc) {
		for retry := true; retry; {
			result := system.Ready(p)
			e.Locked(func() { err = result })
			retry = result != nil && !IsPermanent(result)
			if retry {
				p.Sleep(progressInterval)
			}
		}
	})
	decided := e.waitWhile(func() bool { return err != nil && !IsPermanent(err) }, limit)
	if decided {
		return err
	}
	return fmt.Errorf("not ready after %v: %w", limit, err)
}

// waitWhile advances time while cond holds, for at most limit. It reports whether cond stopped
// holding. The harness must advance time only through waitWhile, which also calls onPoll.
func (e *environment) waitWhile(cond func() bool, limit time.Duration) bool {
	end := e.Now().Add(limit)
	for {
		e.onPoll()
		nextPoll := min(end, e.Now().Add(progressInterval))
		done := e.runUntilCut(cond, nextPoll)
		if done {
			return true
		}
		if e.Now() >= end {
			return false
		}
	}
}

// await runs f in a proc that may block, and waits for at most limit. Only the function that f
// returns may access the state of the run. It is called even after the limit, unless the run has
// ended.
func (e *environment) await(name string, limit time.Duration, f func(world.Proc) (record func())) {
	done := false
	e.GoBlocking(e.nodes.Helper, name, func(p world.Proc) {
		record := f(p)
		e.Locked(func() {
			done = true
			record()
		})
	})
	e.waitWhile(func() bool { return !done }, limit)
}

// noResultWithin returns the result of a check whose proc has not returned in time.
func noResultWithin(limit time.Duration) error { return fmt.Errorf("no result within %v", limit) }

// serverNodes returns the nodes of the system without its clients, and those that have left it
// after one of the faults disturbed them.
func (e *environment) serverNodes(faults []world.FaultRecord) []report.Node {
	if e.target == nil {
		return nil
	}
	ids := xslices.Map(e.target.Nodes(), func(n target.Node) world.NodeID { return n.ID })
	for _, f := range faults {
		ids = append(ids, f.Nodes...)
	}
	clients := target.NodesOf(e.target, target.RoleClient)
	return xslices.Select(xslices.SortedSet(ids),
		func(id world.NodeID) bool { return id != 0 && !slices.Contains(clients, id) },
		func(id world.NodeID) report.Node { return report.Node{ID: id, Name: e.nodeName(id)} })
}

// nodeName returns the name by which all texts of the run call a node.
func (e *environment) nodeName(id world.NodeID) string { return target.NameOf(e.target, id) }
