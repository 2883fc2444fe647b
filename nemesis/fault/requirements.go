package fault

import "ordeal/nemesis/target"

// Requirement is a feature that a fault requires of a target, beyond crashing and restarting nodes.
type Requirement struct {
	// Description completes the sentence "this system does not support ...".
	Description string
	// SupportedBy reports whether a target, which is not nil, has the capability.
	SupportedBy func(target.Target) bool
	// processOnly is true if only real processes have the capability.
	processOnly bool
}

// Requires returns the requirement that a target implements the interface P.
func Requires[P any](description string) Requirement {
	return Requirement{Description: description, SupportedBy: target.Has[P]}
}

// RequiresTrait returns the requirement that the traits of a target satisfy holds.
func RequiresTrait(description string, holds func(target.Traits) bool) Requirement {
	supportedBy := func(t target.Target) bool { return holds(target.TraitsOf(t)) }
	return Requirement{Description: description, SupportedBy: supportedBy}
}

// ProcessOnly marks a capability as unavailable in simulated systems.
func ProcessOnly(r Requirement) Requirement {
	r.processOnly = true
	return r
}

func (r Requirement) String() string { return r.Description }

// The capabilities that selectors, conditions and the dice require.
var (
	NeedFailpoints = Requires[target.FailpointControl]("failpoints")
	NeedRegions    = Requires[target.RegionMap]("region lookup")
	needPDLeader   = Requires[target.PDLeaders]("leader detection in a service")
	NeedProcesses  = ProcessOnly(Requires[target.Processes]("killing and stopping processes"))
	NeedPD         = Requirement{
		Description: "PD faults",
		SupportedBy: func(t target.Target) bool { return len(target.PDsOf(t)) > 0 },
	}
	NeedLeader = Requirement{
		Description: "leader detection",
		SupportedBy: func(t target.Target) bool {
			return target.Has[target.Leaders](t) || target.Has[target.RegionMap](t)
		},
	}
)

// Missing describes a capability that f needs and t lacks. It returns "" if t has them all.
func Missing(f Fault, t target.Target) string { return Options{Target: t}.UnsupportedReason(f) }

// NeedClientCalls is met by a target that can hold the calls of its clients.
var NeedClientCalls = Requires[target.Internals]("holding the calls of clients")
