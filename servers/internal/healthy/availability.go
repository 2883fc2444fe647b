package healthy

import (
	"ordeal/checker/availability"
	"ordeal/harness"
	"ordeal/servers"
	"ordeal/world"
)

const (
	// A healthy majority must serve within failoverElections election times, which allows for split votes,
	// and failoverRequests timeouts of the requests that wait for the old leader.
	failoverElections = 4
	failoverRequests  = 2
)

// undeclaredElection is the advice for a system that has not failed over, and does not declare that it does.
const undeclaredElection = "To make this a failure, declare the server's `election` in its file; " +
	"if the server does not promise a failover, add `failover: false`"

// Availability implements harness.Extension.Availability.
func (s *Suite) Availability() harness.Availability {
	return harness.Availability{
		Promise:   s.promise(),
		Advice:    undeclaredElection,
		Excuses:   s.cluster.Excuses(),
		Histories: s.unserved,
	}
}

// promise returns the claims of the system. Without a declared election time, its only limit is that
// of a recovery.
func (s *Suite) promise() availability.Promise {
	p := availability.Promise{
		Limit:     failoverElections*s.params.Election + failoverRequests*s.params.RequestTimeout,
		Recovery:  s.params.RecoveryLimit,
		Timeout:   s.params.RequestTimeout,
		Tolerates: isSlightlySlowDisk,
	}
	traits := servers.TraitsOf(s.params.Adapter)
	if traits.ElectionMax == 0 {
		p.Limit = max(p.Limit, p.Recovery)
		p.Failover = availability.Undeclared
	}
	if traits.NoFailover {
		p.Failover = availability.NoFailover
	}
	return p
}

// isSlightlySlowDisk reports whether an impairment is a disk of the step partial-healing, whose delays
// leave requests enough time; see syncsPerRequest.
func isSlightlySlowDisk(f world.FaultRecord, i world.Impairment) bool {
	return i.Kind == world.DiskImpaired && f.StepName == harness.PartialHealingStep.Name
}
