package target

import (
	"slices"
	"time"

	"ordeal/world"
)

// Target is a system under test: a set of nodes that can be crashed and restarted.
//
// Everything else is an optional capability, expressed as a small interface such as [Links],
// [Pauses], [Disks], [WallClocks], [Leaders] or [Members], and discovered with [As]. Faults that
// need a capability which the target lacks are not generated for it; if a schedule contains one, it
// is skipped and the reason is recorded.
//
// Methods that take a Proc may block, up to a timeout chosen by the target. All others return
// immediately.
type Target interface {
	// Nodes returns all nodes, whether up or down, in ascending ID order. It omits nodes that are
	// permanently lost.
	Nodes() []Node
	// Up reports whether a node is running.
	Up(n world.NodeID) bool
	// Crash cuts a node's power and returns the writes that were lost.
	Crash(n world.NodeID) (LostWrites, error)
	// Restart starts a node that has crashed.
	Restart(n world.NodeID) error
}

// Node is a machine, or a process, of a target.
type Node struct {
	// ID is unique within the target. It is not 0, which stands for an unknown node or AnyNode.
	ID world.NodeID
	// Name is what all texts call the node. The default is like s2, pd1 or c0. A target that stops listing
	// some nodes keeps their names with a method NameOf(world.NodeID) string, which must name every node.
	Name string
	Role Role
	// Service, if not "", is what texts call the nodes with RolePD as a whole, instead of "PD".
	Service string
	// NonVoter is set for a store that never votes or leads. A RegionMap uses Peer.Learner instead.
	NonVoter bool
}

// Role is the function of a node.
type Role uint8

// The node roles.
const (
	// RoleStore is for nodes that store data.
	RoleStore Role = iota
	// RolePD is for nodes that decide the placement of data.
	RolePD
	// RoleClient is for nodes that only send requests. They are never crashed, but may be
	// partitioned.
	RoleClient
)

// LostWrites counts the writes that were not durable when a node lost power. The zero value means
// unknown.
type LostWrites struct {
	Count uint64
	// Unit is the unit, in the singular, such as "commit".
	Unit string
	// File names the file that held the writes, if the target has only one that can lose any.
	File string
	// Delay is the time from the call until the last node lost power. A target may wait for a
	// moment at which writes are at risk.
	Delay time.Duration
}

// AnyNode selects whichever node reaches a failpoint first.
const AnyNode world.NodeID = 0

// As returns t's implementation of the capability P, an interface such as [Links]. Like errors.As,
// it checks t itself and then the values that t wraps, using an Unwrap() Target or Unwrap() []any
// method. A wrapper can thus add capabilities or override them.
func As[P any](t Target) (impl P, ok bool) { return find[P](t) }

// With returns t with additional capabilities. [As] searches the parts in order, and t last.
func With(t Target, parts ...any) Target { return extendedTarget{t, append(slices.Clip(parts), t)} }

// extendedTarget is the result of With. The methods of Target always come from the original target.
type extendedTarget struct {
	Target
	parts []any
}

// Unwrap returns the values that [As] searches.
func (e extendedTarget) Unwrap() []any { return e.parts }

// find searches part and then, depth first, the values that it wraps.
func find[P any](part any) (impl P, ok bool) {
	if impl, ok := part.(P); ok {
		return impl, true
	}
	switch w := part.(type) {
	case interface{ Unwrap() Target }:
		return find[P](w.Unwrap())
	case interface{ Unwrap() []any }:
		for _, part := range w.Unwrap() {
			if impl, ok := find[P](part); ok {
				return impl, true
			}
		}
	}
	return impl, false
}

// NodesOf returns the nodes with the given role in ascending order.
func NodesOf(t Target, role Role) (ids []world.NodeID) {
	for _, n := range t.Nodes() {
		if n.Role == role {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// VotersOf returns the stores that are not marked with Node.NonVoter, in ascending order.
func VotersOf(t Target) (ids []world.NodeID) {
	for _, n := range t.Nodes() {
		if n.Role == RoleStore && !n.NonVoter {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Traits holds the facts about a target that need no capability of their own. The zero value describes a
// simple simulated system.
type Traits struct {
	// Election is the usual upper bound on the time from losing a leader to serving again. Every system
	// of real processes sets it. If it exceeds 300 ms, gaps, downtimes and fault durations are scaled up
	// to match. Its size never affects the choice of faults.
	Election time.Duration
	// RequestTimeout is the time after which clients give up, or 0 if it is unknown.
	RequestTimeout time.Duration
	// RandomPauses is set if the goroutines of the nodes pause at random.
	RandomPauses bool
	// Go, if not nil, starts a proc. The target is then concurrent: several procs may call it at once.
	Go func(func(world.Proc))
	// ManyRuns is set in simulated time. Runs are cheap, so no fault needs to be part of each one.
	ManyRuns bool
	// StorageFaults is set if Disks also supports the faults Full, Low, Unreadable and NoDescriptors.
	StorageFaults bool
	// DelayPatterns is set if Disks also supports the patterns Every, Burst, Ramp and HeavyTail.
	DelayPatterns bool
	// Disasters is set if an operator can recover the cluster after the loss of a majority.
	Disasters bool
	// ServerFailpoints is set if the failpoints are those of a real server. Any of these can crash or delay
	// a node, whatever its name. They stay armed across restarts, and a node that crashes at one restarts
	// immediately.
	ServerFailpoints bool
	// Triggers is set by the StateWatch of a real server. It returns each state except AnyState, once for
	// each fault that may cause it.
	Triggers func() []TriggerState
	// KeysBetween is set by a RegionMap whose boundaries are not the keys that clients use. It returns the
	// range of the clients' keys between two boundaries.
	KeysBetween func(start, end []byte) world.KeyRange
	// WatchNodes is set by a target that reports when its nodes start and stop. It is called once, before
	// the first fault. Without it, a node that stops by itself is noticed only when some fault ends.
	WatchNodes func(*NodeWatcher)
	// WatchLeaders is set by a concurrent target with a single group that reports its elections. It calls
	// notify for the current leader and for each later one, in a proc of Go.
	WatchLeaders func(notify func(leader world.NodeID))
	// KnownLeader returns the only node of a role that can lead now, or 0 if that is unknown. It
	// does not apply to the stores of a RegionMap. It is called often, and must neither block nor
	// affect the system.
	KnownLeader func(Role) world.NodeID
	// LeadersVote is set if each region also needs a majority of the leaders of all regions.
	LeadersVote bool
	// LacksData is set by a target whose nodes can lose data. It reports whether the damage that a fault
	// has done to a node awaits its repair, which for a lost node is always so. It is called often, also
	// for nodes that have left, and must neither block nor affect the system.
	LacksData func(world.NodeID) bool
}

// Described is implemented by a target, or by any of its parts, that has [Traits].
type Described interface {
	// SetTraits sets the fields that the part knows, and leaves the others alone.
	SetTraits(*Traits)
}

// TraitsOf returns the traits of a target, which may be nil. As in [As], a wrapper takes precedence over
// what it wraps.
func TraitsOf(t Target) (traits Traits) {
	collectTraits(t, &traits)
	return traits
}

// collectTraits visits the parts in the reverse order of find.
func collectTraits(part any, traits *Traits) {
	switch w := part.(type) {
	case interface{ Unwrap() Target }:
		collectTraits(w.Unwrap(), traits)
	case interface{ Unwrap() []any }:
		for _, part := range slices.Backward(w.Unwrap()) {
			collectTraits(part, traits)
		}
	}
	if d, ok := part.(Described); ok {
		d.SetTraits(traits)
	}
}

// NodeWatcher receives the reports of Traits.WatchNodes. Its functions are safe for concurrent use,
// and never call the target.
type NodeWatcher struct {
	// Started reports that a node has started.
	Started func(n world.NodeID)
	// Stopped reports that a node has stopped, or has failed to start.
	Stopped func(n world.NodeID, cause StopCause)
	// Disturbed reports that a running node has just been disturbed for some time, as by an admin
	// command that the target has sent for an armed fault. Any other time of waiting for the event
	// of such a fault excuses nothing.
	Disturbed func(n world.NodeID, length time.Duration)
	// KeptDown reports whether a fault keeps a node down. The target must then not start it by itself.
	KeptDown func(n world.NodeID) bool
}

// StopCause is the reason why a node has stopped.
type StopCause string

// The causes of a stop, apart from those of [StopAtFailpoint].
const (
	// StopRequested is a call of the target, such as Crash.
	StopRequested StopCause = "request"
	// StopByItself is an exit or a failed start, for example after an error of the disk.
	StopByItself StopCause = "exit"
	// StopAtEvent is a crash of [TargetedCrashes].
	StopAtEvent StopCause = "event"
	// StopAtFileError follows the failure of a single file operation, or provokes one.
	StopAtFileError StopCause = "file error"
	// StopForRepair is any stop of a node whose data is damaged, or that is being replaced.
	StopForRepair StopCause = "repair"
	// StopOfSurvivor is a stop by [Processes.RestartSurvivors].
	StopOfSurvivor StopCause = "survivor"
)

// StopAtFailpoint returns the cause of a crash at a failpoint.
func StopAtFailpoint(point string) StopCause { return StopCause("failpoint " + point) }
