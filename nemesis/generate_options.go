package nemesis

import (
	"fmt"
	"slices"
	"time"
)

// Options describes the cluster for which a schedule is generated.
type Options struct {
	// target is the system that the schedule is for. Faults that need a capability it lacks are not
	// generated. Nil means a target with all capabilities of a simulated system and store IDs
	// starting at 1.
	target Target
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
	// PDs is the number of PD members. Zero means one, unless Target has no PD.
	PDs int
	// ErrorPoints lists the failpoints at which operations can fail.
	ErrorPoints []string
	// States lists the states that can trigger faults.
	States []TriggerState
}

// TriggerState is a state that can trigger a fault.
type TriggerState struct {
	// State is the state's name, as in StateWatch.States.
	State string
	// By is the name of the variant that can cause the state, or "" if it occurs in normal
	// operation. If only one form of the variant causes it, By continues as the text of that form does
	// after its verb, as in "conf-change/simple shrink".
	By string
}

// OptionsFor returns the options that describe t in its current state.
func OptionsFor(t Target) Options {
	o := Options{target: t, Clients: len(clientsOf(t)), PDs: len(pdsOf(t)), FullyReplicated: isFullyReplicated(t)}
	o.CrashPoints, o.ErrorPoints = SplitPoints(failpointsOf(t))
	if server, ok := As[ServerStates](t); ok {
		o.States = server.Triggers()
		return o
	}
	for _, s := range statesOf(t) {
		o.States = append(o.States, TriggerState{State: s})
	}
	return o
}

// isFullyReplicated reports whether every store holds every region.
func isFullyReplicated(t Target) bool {
	stores := storesOf(t)
	return !slices.ContainsFunc(regionsOf(t), func(r Region) bool { return len(without(stores, r.stores())) > 0 })
}

// unsupportedReason describes a capability that f needs and the target lacks, or returns "".
func (o Options) unsupportedReason(f Fault) string { return o.missingCapability(needsOf(f)) }

// missingCapability describes the first of needs that the target lacks, or returns "".
func (o Options) missingCapability(needs []requirement) string {
	for _, p := range needs {
		switch {
		case o.target == nil && p.processOnly:
			return fmt.Sprintf("not available here: simulated systems do not support %v", p)
		case o.target != nil && !p.supportedBy(o.target):
			return fmt.Sprintf("not available here: this system does not support %v", p)
		}
	}
	return ""
}

// supports reports whether the target has a capability.
func (o Options) supports(p requirement) bool {
	if o.target == nil {
		return !p.processOnly
	}
	return p.supportedBy(o.target)
}

// hasRole reports whether the target has nodes of a role.
func (o Options) hasRole(role Role) bool { return o.target == nil || len(NodesOf(o.target, role)) > 0 }
