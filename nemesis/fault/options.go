package fault

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
)

// Options describes the cluster for which a schedule is generated.
type Options struct {
	// Target is the system that the schedule is for. Faults that need a capability it lacks are not
	// generated. Nil means a target with all capabilities of a simulated system and store IDs
	// starting at 1.
	Target target.Target
	// Clients is the number of clients, for partitions that divide them. Zero selects a default of
	// 8.
	Clients int
	// CrashPoints lists the failpoints at which a node can crash.
	CrashPoints []string
	// BusyRegions lists the indexes of the regions that clients will use. It is meant for clusters
	// so large that random indexes would rarely hit those regions. Half of the faults target a busy
	// region, and half target any region. If the list is empty, region indexes are generated like
	// all other indexes.
	BusyRegions []uint64
	// Regions is the total number of regions. It must be positive if BusyRegions is not empty.
	Regions uint64
	// Election is the time that the cluster needs to elect a leader. Only the faults of steps follow it.
	// Zero selects the target's Pace.
	Election time.Duration
	// Lease is the duration of the leases that clients hold, or 0 if they hold none. Some faults
	// then outlast it.
	Lease time.Duration
	// InterruptionGap is the typical time between two interruptions of clients. Zero selects a default
	// that suits operations of few steps.
	InterruptionGap time.Duration
	// Light selects only independent faults, four times less frequent than usual, for behavior that
	// takes time to develop.
	Light bool
	// LossyStart lets a plan disturb the messages of the system's start, at times heavily.
	LossyStart bool
	// FullyReplicated is true if every store holds every region, so that no replica can be added.
	FullyReplicated bool
	// PDs is the number of PD members. Zero means one, unless the target has no PD.
	PDs int
	// ErrorPoints lists the failpoints at which operations can fail.
	ErrorPoints []string
	// States lists the states that can trigger faults.
	States []target.TriggerState
	// Unchangeable lists the roles whose nodes have no setting that can change. Uniform also lists those
	// whose nodes must all change at once.
	Unchangeable, Uniform []target.Role
}

// OptionsFor returns the options that describe t in its current state.
func OptionsFor(t target.Target) Options {
	o := Options{Target: t, Clients: len(target.ClientsOf(t)), PDs: len(target.PDsOf(t)),
		FullyReplicated: isFullyReplicated(t)}
	o.CrashPoints, o.ErrorPoints = target.SplitPoints(target.FailpointsOf(t))
	o.Unchangeable, o.Uniform = FixedRoles(t)
	if triggers := target.TraitsOf(t).Triggers; triggers != nil {
		o.States = triggers()
		return o
	}
	for _, s := range target.StatesOf(t) {
		o.States = append(o.States, target.TriggerState{State: s})
	}
	return o
}

// FixedRoles returns Options.Unchangeable and Options.Uniform for a target.
func FixedRoles(t target.Target) (unchangeable, uniform []target.Role) {
	roles := []target.Role{target.RoleStore, target.RolePD}
	settings, ok := target.As[target.Reconfigurations](t)
	if !ok {
		return roles, roles
	}
	for _, role := range roles {
		alone, together := settings.Changeable(role)
		if !alone {
			uniform = append(uniform, role)
		}
		if !alone && !together {
			unchangeable = append(unchangeable, role)
		}
	}
	return unchangeable, uniform
}

func isFullyReplicated(t target.Target) bool {
	stores := target.StoresOf(t)
	lacksStore := func(r target.Region) bool { return len(xslices.Difference(stores, r.Stores())) > 0 }
	return !slices.ContainsFunc(target.RegionsOf(t), lacksStore)
}

// UnsupportedReason describes a capability that f needs and the target lacks, or returns "".
func (o Options) UnsupportedReason(f Fault) string { return o.missingCapability(needsOf(f)) }

// missingCapability describes the first of needs that the target lacks, or returns "".
func (o Options) missingCapability(needs []Requirement) string {
	for _, need := range needs {
		switch {
		case o.Target == nil && need.processOnly:
			return fmt.Sprintf("not available here: simulated systems do not support %v", need)
		case o.Target != nil && !need.SupportedBy(o.Target):
			return fmt.Sprintf("not available here: this system does not support %v", need)
		}
	}
	return ""
}

// Supports reports whether the target meets a requirement.
func (o Options) Supports(need Requirement) bool {
	if o.Target == nil {
		return !need.processOnly
	}
	return need.SupportedBy(o.Target)
}

// HasRole reports whether the target has a node with a role.
func (o Options) HasRole(role target.Role) bool {
	return o.Target == nil || len(target.NodesOf(o.Target, role)) > 0
}
