package healthy

import (
	"cmp"

	"ordeal/checker/availability"
	"ordeal/harness"
	"ordeal/servers"
)

// The limit of an outage is generous on purpose. Raft's elections are random, so each election time
// less would multiply the false accusations. The check therefore misses a bug that only delays a
// failover.

const (
	// A healthy majority must serve within failoverElections election times, which allows for split votes,
	// and failoverRequests timeouts of the requests that wait for the old leader.
	failoverElections = 4
	failoverRequests  = 2
	// syncsPerRequest divides the shorter of the two to give the delay of a slow disk. A leader may
	// keep its role with such a disk, so requests must still have time to succeed.
	syncsPerRequest = 16
	// negligibleDivisor divides it to give a delay that even the requests in a queue survive.
	negligibleDivisor = 128
)

// undeclaredElection is the advice for a system that has not failed over, and does not declare that it does.
const undeclaredElection = "To make this a failure, declare the server's `election` in its file; " +
	"if the server does not promise a failover, add `failover: false`"

// Availability implements harness.Extension.Availability.
func (s *Suite) Availability() harness.Availability {
	return harness.Availability{
		Promise:      s.promise(),
		Advice:       undeclaredElection,
		LeaderAdvice: "; if the server has a leader, declare `leader` in its file",
		Excuses:      s.cluster.Excuses(),
		Histories:    s.unserved,
	}
}

// promise returns the claims of the system. Without a declared election time, its only limit is that
// of a recovery.
func (s *Suite) promise() availability.Promise {
	timeout := min(cmp.Or(s.params.RequestTimeout, s.params.Election), s.params.Election)
	p := availability.Promise{
		Limit:      failoverElections*s.params.Election + failoverRequests*s.params.RequestTimeout,
		Recovery:   s.params.RecoveryLimit,
		Timeout:    s.params.RequestTimeout,
		Negligible: timeout / negligibleDivisor,
		SyncDelay:  timeout / syncsPerRequest,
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
