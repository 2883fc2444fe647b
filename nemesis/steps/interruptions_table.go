package steps

import (
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// The step interruptions works through one table: each state of each change, each role in it, each way
// to be absent, and two lengths. To add a state or a way, add a row to changeStates or to absences.

// A Cell is one combination of that table.
type Cell struct {
	// State is a change and one of its states, such as "merge frozen".
	State string
	// Role is one of Roles.
	Role string
	// Absence is a way to be absent, such as "killed".
	Absence string
	// Long is set if the absence outlasts the system's timeouts. It is otherwise brief.
	Long bool
}

// String returns the name of the cell in a summary, such as "merge frozen/leader/killed/long".
func (c Cell) String() string {
	return strings.Join([]string{c.State, c.Role, c.Absence, c.Length()}, "/")
}

// Length returns "brief" or "long".
func (c Cell) Length() string {
	if c.Long {
		return "long"
	}
	return "brief"
}

// The roles of the absent node.
const (
	// leaderRole leads the region when the change begins.
	leaderRole = "leader"
	// targetRole gains the leadership, has its membership changed, leads the target of a merge, or
	// receives the snapshot.
	targetRole = "target"
	// followerRole is any other voter.
	followerRole = "follower"
	// pdRole is PD's leader.
	pdRole = "PD"
)

// Roles lists the roles that a node can have in a change.
var Roles = []string{leaderRole, targetRole, followerRole, pdRole}

// changeState is a state through which a change passes.
type changeState struct {
	// name is Cell.State.
	name string
	// needsOneOf holds an example of each fault that can cause the change.
	needsOneOf []fault.Fault
	// prepare makes the change possible, and sets interruption.partner. It returns the function that begins
	// the change, or nil if the region's state rules it out.
	prepare func(*interruption) (provoke func())
	// triggers lists the names that the state may have in target.StateWatch.
	triggers []string
	// isReported, unless it is nil, recognizes the state among the reports of a simulated store.
	isReported func(target.Change) bool
	// isRequest is set if a server is in the state only until it has answered the request.
	isRequest bool
	// hasNoTarget is set if no node has targetRole.
	hasNoTarget bool
	// hasTasks is set if the leader and the target do the work of the state in background tasks.
	hasTasks bool
}

// Examples of faults, for Injector.CanInject.
var (
	anyDrop        = catalog.MessageDrop{Type: catalog.LogMessages}
	anyKill        = catalog.Kill{Nodes: fault.Store(1)}
	anyAddition    = catalog.ConfChange{Kind: catalog.AddReplica}
	anyRemoval     = catalog.ConfChange{Kind: catalog.RemoveReplica}
	anyLearner     = catalog.Learner{End: catalog.LearnerStays}
	anyJoint       = catalog.JointChange{Swaps: 1}
	anyReplacement = catalog.ReplaceMember{Nodes: fault.Store(1)}

	anyTransfer   = []fault.Fault{catalog.TransferLeader{}}
	anyConfChange = []fault.Fault{anyAddition, anyLearner, anyReplacement}
	anySplit      = []fault.Fault{catalog.Split{}, catalog.BatchSplit{Keys: catalog.BatchSplitMin}}
	anyMerge      = []fault.Fault{catalog.Merge{}}
	anySnapshot   = []fault.Fault{anyDrop, anyAddition, anyLearner, anyReplacement}
)

var changeStates = []changeState{
	{
		name: "transfer begun", needsOneOf: anyTransfer, prepare: (*interruption).prepareTransfer,
		triggers: []string{target.Transfer}, isReported: isProposed(world.LeaderTransfer), isRequest: true,
	},
	{
		name: "transfer voting", needsOneOf: anyTransfer, prepare: (*interruption).prepareTransfer,
		triggers: []string{"vote-unsynced"},
	},
	{
		name: "transfer won", needsOneOf: anyTransfer, prepare: (*interruption).prepareTransfer,
		triggers: []string{target.Elected}, isReported: isDone(world.LeaderTransfer),
	},
	{
		name: "conf change begun", needsOneOf: anyConfChange, prepare: (*interruption).prepareConfChange,
		triggers: []string{
			"adding-replica", "adding-learner", "removing-replica", "changing-voters", target.MemberChange,
		},
		isReported: isProposed(world.MembershipChange), isRequest: true,
	},
	{
		name: "conf change applied", needsOneOf: anyConfChange, prepare: (*interruption).prepareConfChange,
		isReported: isDone(world.MembershipChange),
	},
	{
		name: "conf change joint", needsOneOf: []fault.Fault{anyJoint}, prepare: (*interruption).prepareJoint,
		triggers: []string{"joint"},
	},
	{
		name: "split begun", needsOneOf: anySplit, prepare: (*interruption).prepareSplit, hasNoTarget: true,
		triggers: []string{"splitting", "batch-splitting"}, isReported: isProposed(world.RegionSplit), isRequest: true,
	},
	{
		name: "split applied", needsOneOf: anySplit, prepare: (*interruption).prepareSplit, hasNoTarget: true,
		isReported: isDone(world.RegionSplit),
	},
	{
		name: "merge begun", needsOneOf: anyMerge, prepare: (*interruption).prepareMerge,
		triggers: []string{"merging"}, isReported: isProposed(world.RegionMerge), isRequest: true,
	},
	{
		name: "merge frozen", needsOneOf: anyMerge, prepare: (*interruption).prepareMerge,
		isReported: func(c target.Change) bool { return c.Detail == "merging" },
	},
	{
		name: "merge committing", needsOneOf: anyMerge, prepare: (*interruption).prepareMerge,
		isReported: func(c target.Change) bool { return c.Kind == world.RegionMerge && !c.Proposed && !c.Done },
	},
	{
		name: "merge applied", needsOneOf: anyMerge, prepare: (*interruption).prepareMerge,
		isReported: isDone(world.RegionMerge),
	},
	{
		name: "merge rolled back", needsOneOf: anyMerge, prepare: (*interruption).prepareRollback,
		triggers: []string{"merge-rolled-back"},
	},
	{
		name: "snapshot sending", needsOneOf: anySnapshot, prepare: (*interruption).prepareSnapshot,
		triggers: []string{"snapshot-sending"}, hasTasks: true,
	},
	{
		name: "snapshot receiving", needsOneOf: anySnapshot, prepare: (*interruption).prepareSnapshot,
		triggers: []string{"snapshot-receiving", target.InstallsSnapshot}, hasTasks: true,
	},
	{
		name: "snapshot installed", needsOneOf: anySnapshot, prepare: (*interruption).prepareSnapshot,
		isReported: isInstalled,
	},
}

func isProposed(kind world.ChangeKind) func(target.Change) bool {
	return func(c target.Change) bool { return c.Kind == kind && c.Proposed }
}

func isDone(kind world.ChangeKind) func(target.Change) bool {
	return func(c target.Change) bool { return c.Kind == kind && c.Done }
}

func isInstalled(c target.Change) bool { return c.Kind == world.SnapshotInstall }

// absence is a way in which a node stops taking part.
type absence struct {
	// name is Cell.Absence.
	name string
	// ofStore returns the faults of which one affects a store. election is Injector.Election.
	ofStore func(store fault.Selector, election time.Duration) []fault.Fault
	// ofPD is the fault that affects PD's leader, or nil.
	ofPD fault.Fault
	// holdsTasks is set if the absence holds the node's background tasks instead, in a state that has some.
	holdsTasks bool
}

var pdLeaderSelector = fault.Selector{Kind: fault.SelectPDLeader}

// everyNode is the mask of all stores.
const everyNode = ^uint64(0)

var absences = []absence{
	{
		name:    "killed",
		ofStore: func(s fault.Selector, _ time.Duration) []fault.Fault { return []fault.Fault{catalog.Kill{Nodes: s}} },
		ofPD:    catalog.Kill{Nodes: pdLeaderSelector},
	},
	{
		name: "isolated",
		ofStore: func(s fault.Selector, _ time.Duration) []fault.Fault {
			return []fault.Fault{catalog.Isolate(s),
				catalog.Partition{First: s, Second: fault.Rest, PD: fault.SideOut, Clients: fault.SideBoth}}
		},
		ofPD: catalog.PDPartition(pdLeaderSelector, true /* fromOthers */, everyNode),
	},
	{
		name: "paused",
		ofStore: func(s fault.Selector, _ time.Duration) []fault.Fault {
			return []fault.Fault{catalog.Pause{Nodes: s}}
		},
		ofPD: catalog.Pause{Nodes: pdLeaderSelector},
	},
	{
		name: "cut one way",
		ofStore: func(s fault.Selector, _ time.Duration) []fault.Fault {
			return []fault.Fault{catalog.OneWayCut(s, fault.Rest), catalog.OneWayCut(fault.Rest, s)}
		},
		ofPD: catalog.Partition{First: pdLeaderSelector, Second: fault.Stores(everyNode), OneWay: true,
			PD: fault.SideOut, Clients: fault.SideBoth},
	},
	{
		name: "slow",
		ofStore: func(s fault.Selector, election time.Duration) []fault.Fault {
			slow := world.DiskFault{Slow: (election / 2).Truncate(time.Millisecond)}
			held := catalog.HoldApply{Nodes: s, AllRegions: true}
			return []fault.Fault{held, held, catalog.Disk{Nodes: s, DiskFault: slow}, catalog.DiskStall(s)}
		},
		holdsTasks: true,
	},
}

// faults returns the faults of which one makes a node absent. store is ignored for pdRole.
func (a absence) faults(role string, store world.NodeID, election time.Duration) []fault.Fault {
	if role != pdRole {
		return a.ofStore(fault.Store(store), election)
	}
	if a.ofPD == nil {
		return nil
	}
	return []fault.Fault{a.ofPD}
}

// rolesIn returns the roles in a state that some fault which canInject accepts can make absent.
func (a absence) rolesIn(s changeState, canInject func(fault.Fault) bool) []string {
	return xslices.Filter(Roles, func(role string) bool {
		exists := role != targetRole || !s.hasNoTarget
		return exists && slices.ContainsFunc(a.faults(role, 1, time.Second), canInject)
	})
}

// Cells returns all cells that a system can have, ordered by state, role and absence.
func Cells() (cells []Cell) {
	for _, s := range changeStates {
		for _, role := range Roles {
			for _, a := range absences {
				if slices.Contains(a.rolesIn(s, func(fault.Fault) bool { return true }), role) {
					cell := Cell{State: s.name, Role: role, Absence: a.name}
					long := cell
					long.Long = true
					cells = append(cells, cell, long)
				}
			}
		}
	}
	return cells
}

// tour is an order of the cells that a step can have. Each stretch of it is balanced, so that even a
// short search is thorough: the state changes fastest, then the absence with its length, and then the role.
type tour struct {
	*nemesis.Injector
	states   []changeState
	absences []absence
}

// newTour returns the tour of the cells that the target supports and the step allows.
func newTour(in *nemesis.Injector) tour {
	isPossible := func(s changeState) bool {
		return slices.ContainsFunc(s.needsOneOf, in.CanInject) && canWatch(in, s)
	}
	canAffectStores := func(a absence) bool {
		return slices.ContainsFunc(a.faults(leaderRole, 1, in.Election), in.CanInject)
	}
	return tour{
		Injector: in,
		states:   xslices.Filter(changeStates, isPossible),
		absences: xslices.Filter(absences, canAffectStores),
	}
}

// at returns the cell at a position, with its rows. The tour repeats without end, and must not be empty.
func (t tour) at(position uint64) (Cell, changeState, absence) {
	const lengths = 2
	states, ways := uint64(len(t.states)), uint64(len(t.absences))
	row, pass := position%states, position/states
	// The row shifts the sequence, so that the rounds of one run differ in their absences.
	column, lap := (pass+row)%(lengths*ways), (pass+row)/(lengths*ways)
	s, a := t.states[row], t.absences[column%ways]
	cell := Cell{
		State:   s.name,
		Role:    xslices.Nth(a.rolesIn(s, t.CanInject), lap+column),
		Absence: a.name,
		Long:    (column%ways+column/ways)%lengths == 1,
	}
	return cell, s, a
}

// The types of the other messages that steps drop.
const (
	snapshotMessages  = "snapshot-chunk"
	heartbeatMessages = "MsgHeartbeat"
	operatorMessages  = "region-heartbeat-response"
)
