package fault

import (
	"slices"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A fault takes a node down in one of two ways. It stops the node itself, with TakeDown. Or it declares a
// risk, such as an armed failpoint, and the node stops later. The target reports each stop with its cause,
// so the outage belongs to the right fault from its true start. Only Table.start starts a node, and
// never one that a fault keeps down.

// outage is a period in which a node is down because of a fault.
type outage struct {
	owner *Row
	node  world.NodeID
	// keepsDown prevents all starts of the node. Otherwise the next start ends the outage.
	keepsDown bool
	// outlasts is that of the outage's risk.
	outlasts bool
	// announced marks an outage of [Table.RecordStop]. It explains the stop, but allows starts.
	announced bool
	// impairment is nil until the node is down.
	impairment *world.Impairment
}

// Risk is a reason for which a fault may stop nodes.
type Risk struct {
	owner *Row
	// Nodes lists the nodes at risk. It may contain AnyNode.
	Nodes []world.NodeID
	// Causes lists the causes that the fault explains.
	Causes []target.StopCause
	// KeepsDown keeps such a node down until the fault ends.
	KeepsDown bool
	// Once makes the risk explain a single stop.
	Once bool
	// Outlasts keeps the risk and its outages after the end of the fault, whose damage may be repaired
	// much later.
	Outlasts bool
}

// AddRisk declares that the fault may stop some nodes later.
func (s *Scope) AddRisk(r Risk) {
	r.owner = s.row
	tb := r.owner.table
	tb.locked(func() { tb.risks = append(tb.risks, &r) })
}

// RiskData declares that the fault makes the target damage or remove the data of a node. The target stops
// the node for that, and the node may refuse to run until it has been repaired.
func (s *Scope) RiskData(n world.NodeID) {
	nodes := []world.NodeID{n}
	s.AddRisk(Risk{Nodes: nodes, Causes: []target.StopCause{target.StopRequested, target.StopByItself}})
	if target.Has[target.Processes](s.Target) {
		s.AddRisk(Risk{Nodes: nodes, Causes: []target.StopCause{target.StopForRepair}, Outlasts: true})
	}
	s.WatchData(n)
}

// WatchData records a node as damaged whenever it lacks data, in the name of the latest fault that
// has called WatchData for it.
func (s *Scope) WatchData(n world.NodeID) {
	if lacksData := target.TraitsOf(s.Target).LacksData; lacksData != nil {
		damage := Subject{Kind: world.DataDamaged, Node: n}
		s.EndAftereffects(damage)
		s.AddAftereffect(Aftereffect{Subject: damage, Holds: func() bool { return lacksData(n) }})
	}
}

// TakeDown keeps nodes down until the fault ends, or calls BringUp. It calls stop for those that are up,
// if there are any, and returns its results.
func (s *Scope) TakeDown(nodes []world.NodeID, stop func(up []world.NodeID) (Evidence, error)) (e Evidence, err error) {
	row := s.row
	tb := row.table
	for _, n := range nodes {
		unlock := tb.lock(Subject{Kind: world.NodeDown, Node: n}) // waits for a start that is in progress
		tb.locked(func() { tb.outages = append(tb.outages, &outage{owner: row, node: n, keepsDown: true}) })
		unlock()
	}
	// The target reports no stop of a node that is already down, and some targets report none at all.
	noteStops := func() {
		for _, n := range xslices.Difference(nodes, target.UpOnly(s.Target, nodes)) {
			tb.stopped(n, target.StopRequested)
		}
	}
	noteStops()
	up := target.UpOnly(s.Target, nodes)
	if len(up) > 0 {
		e, err = stop(up)
		noteStops()
	}
	down := xslices.Difference(nodes, up)
	return e.Merge(WithEffect("%s already down, and kept so", s.Names(down)).OnlyIf(len(down) > 0)), err
}

// CrashNode cuts the power of one node, as TakeDown does.
func (s *Scope) CrashNode(n world.NodeID) (lost target.LostWrites, err error) {
	_, err = s.TakeDown([]world.NodeID{n}, func([]world.NodeID) (_ Evidence, err error) {
		lost, err = s.Target.Crash(n)
		return Evidence{}, Wrapf(err, "crash %s", s.Name(n))
	})
	return lost, err
}

// PowerCycle cuts the power of a node, and starts it again.
func (s *Scope) PowerCycle(n world.NodeID) (target.LostWrites, error) {
	lost, err := s.CrashNode(n)
	return lost, JoinErrors(err, s.BringUp(n))
}

// BringUp ends the fault's outages of some nodes, and starts those that no other fault keeps down.
func (s *Scope) BringUp(nodes ...world.NodeID) error {
	_, err := s.row.release(func(o *outage) bool { return slices.Contains(nodes, o.node) })
	return err
}

// IsKeptDown reports whether any fault keeps a node down.
func (s *Scope) IsKeptDown(n world.NodeID) bool { return s.row.table.isKeptDown(n) }

func (row *Row) endOutages() (Evidence, error) {
	tb := row.table
	tb.locked(func() {
		tb.risks = xslices.Filter(tb.risks, func(r *Risk) bool { return r.owner != row || r.Outlasts })
	})
	return row.release(func(o *outage) bool { return !o.outlasts || !isListed(tb.target, o.node) })
}

// release ends the matching outages of the fault, and starts their nodes if it can.
func (row *Row) release(match func(*outage) bool) (Evidence, error) {
	tb := row.table
	var own []*outage
	tb.locked(func() { own = xslices.Filter(tb.outages, func(o *outage) bool { return o.owner == row }) })
	own = xslices.Filter(own, match)
	if len(own) == 0 {
		return Evidence{}, nil
	}
	tb.locked(func() {
		for _, o := range own {
			o.keepsDown = false
		}
	})
	// An outage lasts until the start. If the node stays down, that is no longer due to this fault.
	defer tb.locked(func() { tb.dropOutages(func(o *outage) bool { return slices.Contains(own, o) }) })
	return tb.Start(xslices.Map(own, func(o *outage) world.NodeID { return o.node }))
}

// dropOutages ends the matching outages. tb.mu must be held.
func (tb *Table) dropOutages(match func(*outage) bool) {
	for _, o := range xslices.Filter(tb.outages, match) {
		tb.endImpairment(o.impairment)
	}
	tb.outages = slices.DeleteFunc(tb.outages, match)
}

// Start calls start for each node, and lists those that have started. A failure does not prevent the
// others from starting.
func (tb *Table) Start(nodes []world.NodeID) (Evidence, error) {
	var up []world.NodeID
	_, err := ForEachNode(tb.target, nodes, "restart", func(n world.NodeID) error {
		started, err := tb.start(n)
		if started {
			up = append(up, n)
		}
		return err
	})
	return WithoutEffect("%s restarted", target.NamesOf(tb.target, up)).OnlyIf(len(up) > 0), err
}

// start starts a node, unless it is up, has left the target, or is kept down by a fault.
func (tb *Table) start(n world.NodeID) (started bool, err error) {
	defer tb.lock(Subject{Kind: world.NodeDown, Node: n})()
	if tb.isKeptDown(n) || !isListed(tb.target, n) || tb.target.Up(n) {
		return false, nil
	}
	err = tb.target.Restart(n)
	tb.locked(func() {
		tb.failedStarts = xslices.Without(tb.failedStarts, n)
		if err != nil {
			tb.failedStarts = append(tb.failedStarts, n)
		}
	})
	tb.pollNodes()
	if err != nil {
		return false, StartError{err}
	}
	return tb.target.Up(n), nil
}

// StartError is wrapped by the error of a fault, or of nemesis.HealAll, that could not restart a node.
type StartError struct{ error }

func (e StartError) Unwrap() error { return e.error }

// Supervise restarts the nodes that have exited on their own, as an init system would, unless a fault keeps
// them down. The target must implement Processes.
func (tb *Table) Supervise() {
	tb.pollNodes()
	nodes := target.Capability[target.Processes](tb.target).Exited()
	tb.locked(func() { nodes = xslices.SortedSet(slices.Concat(nodes, tb.failedStarts)) })
	_, _ = tb.Start(nodes) // failures are retried
}

// isKeptDown implements NodeWatcher.KeptDown.
func (tb *Table) isKeptDown(n world.NodeID) bool {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return slices.ContainsFunc(tb.outages, func(o *outage) bool { return o.node == n && o.keepsDown })
}

// started implements NodeWatcher.Started.
func (tb *Table) started(n world.NodeID) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.dropOutages(func(o *outage) bool { return o.node == n && o.impairment != nil })
	if tb.watched {
		tb.endPauses(n) // one may have begun just after the stop
	}
}

// stopUnknown is the cause of a stop that the table has only noticed later. Every risk explains it.
const stopUnknown target.StopCause = "unknown"

// stopped implements NodeWatcher.Stopped.
func (tb *Table) stopped(n world.NodeID, cause target.StopCause) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	tb.endPauses(n)
	if cause == target.StopByItself {
		tb.exits++
	}
	isExpected := slices.ContainsFunc(tb.outages, func(o *outage) bool {
		return o.node == n && (o.keepsDown || o.announced)
	})
	mayBeRequested := cause == target.StopRequested || cause == target.StopForRepair || cause == stopUnknown
	if !isExpected || !mayBeRequested {
		tb.blame(n, cause)
	}
	for _, o := range tb.outages {
		if o.node == n && o.impairment == nil {
			o.impairment = o.owner.beginImpairment(Subject{Kind: world.NodeDown, Node: n})
		}
	}
}

// blame gives the outage of a node to the newest risk that explains its cause, if there is one. It prefers
// a risk that keeps the node down. tb.mu must be held.
func (tb *Table) blame(n world.NodeID, cause target.StopCause) {
	risks := xslices.Filter(tb.risks, func(r *Risk) bool {
		isAtRisk := slices.Contains(r.Nodes, n) || slices.Contains(r.Nodes, target.AnyNode)
		return isAtRisk && (slices.Contains(r.Causes, cause) || (cause == stopUnknown && !r.Outlasts))
	})
	if keeping := xslices.Filter(risks, func(r *Risk) bool { return r.KeepsDown }); len(keeping) > 0 {
		risks = keeping
	}
	if len(risks) == 0 {
		return
	}
	r := risks[len(risks)-1]
	if r.Once {
		tb.risks = xslices.Without(tb.risks, r)
	}
	isRepeated := func(o *outage) bool {
		return o.node == n && o.owner == r.owner && o.keepsDown == r.KeepsDown && o.outlasts == r.Outlasts
	}
	if slices.ContainsFunc(tb.outages, isRepeated) {
		return
	}
	// The node has failed to return from any other outage that would allow a start.
	tb.dropOutages(func(o *outage) bool { return o.node == n && !o.keepsDown })
	tb.outages = append(tb.outages, &outage{owner: r.owner, node: n, keepsDown: r.KeepsDown, outlasts: r.Outlasts})
}

// endPauses ends the pauses and the holds of goroutines of a node that has stopped, and each fault that
// has no other effect. tb.mu must be held.
func (tb *Table) endPauses(n world.NodeID) {
	for _, e := range slices.Concat(tb.shared[Subject{Kind: world.NodePaused, Node: n}], tb.shared[HeldGoroutine(n)]) {
		tb.remove(e)
		tb.endImpairment(e.impairment)
		if len(e.owner.effects) == 0 && e.owner.state == rowActive {
			e.owner.end(WithEffect("the pause ended when the node went down"), nil)
		}
	}
}

// pollNodes replaces the events of a target that lacks Traits.WatchNodes.
func (tb *Table) pollNodes() {
	if tb.watched {
		return
	}
	for _, n := range slices.Concat(target.StoresOf(tb.target), target.PDsOf(tb.target)) {
		if tb.target.Up(n) {
			tb.started(n)
		} else {
			tb.stopped(n, stopUnknown)
		}
	}
}

func isListed(t target.Target, id world.NodeID) bool {
	return slices.ContainsFunc(t.Nodes(), func(n target.Node) bool { return n.ID == id })
}
