package harness

import (
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/workloads"
)

// traffic is the state of one workload in a run. A run has a main workload, and may have companions
// that share its cluster and its faults. Each has its own clients, keys and history.
type traffic struct {
	// Load is the workload.
	Load workloads.Workload
	// Keys holds the keys that the clients have used, for the final reads.
	Keys *workloads.KeySet

	// rate replaces Knobs.Rate for the workload's clients.
	rate int
	// limiter enforces rate. It is nil if the rate is unlimited.
	limiter *workloads.RateLimiter
	// recs has one recorder per client. It is empty until the clients start.
	recs []*checker.Recorder
	// transcript records the calls of the clients.
	transcript *workloads.Transcript
	// history merges recs. It is nil until CheckHistory is called.
	history *checker.History
	// abridged is set if the check of history has omitted violations or their counterexamples.
	abridged bool
}

// companionRate is the default number of operations per second of a companion whose clients would
// otherwise run at full speed. That would cost nearly as much as a run of its own.
const companionRate = 100

// Loads returns the main workload followed by the companions. It returns an error if a name is
// unknown, or if two of the workloads cannot share a cluster.
func (c Config) Loads() (loads []workloads.Workload, err error) {
	for _, name := range append([]string{c.Workload}, c.Companions...) {
		load, err := workloads.ByName(name)
		if err != nil {
			return nil, err
		}
		for _, other := range loads {
			if !load.CanShare(other) {
				return nil, fmt.Errorf("workloads %s and %s cannot share a cluster, because they use the same state",
					other.Name, name)
			}
		}
		loads = append(loads, load)
	}
	return loads, nil
}

// prepareTraffic sets the workloads of the run, and the consistency that is checked.
func (s *Session) prepareTraffic() error {
	loads, err := s.Loads()
	if err != nil {
		return err
	}
	s.Load = loads[0]
	for _, load := range loads[1:] {
		s.companions = append(s.companions, &traffic{Load: load, Keys: workloads.NewKeySet()})
	}
	for _, t := range s.allTraffic() {
		t.transcript = workloads.NewTranscript(t.Load.Name, s.Script)
	}
	for _, load := range loads {
		s.Level, err = s.resolveConsistency(load)
		if err != nil {
			return err
		}
	}
	return nil
}

// limitRates creates the rate limiters. A requested rate applies to all workloads together.
func (s *Session) limitRates() {
	total := workloads.NewRateLimiter(s.Knobs.Rate)
	for _, t := range s.allTraffic() {
		t.rate = s.Knobs.Rate
		t.limiter = total
	}
	for _, t := range s.companions {
		if t.rate == 0 && !t.Load.Paced {
			t.rate = companionRate
			t.limiter = workloads.NewRateLimiter(companionRate)
		}
	}
}

// allTraffic returns the main workload followed by the companions.
func (s *Session) allTraffic() []*traffic { return append([]*traffic{&s.traffic}, s.companions...) }

// allRecorders returns the recorders of the clients of all workloads.
func (s *Session) allRecorders() (all []*checker.Recorder) {
	for _, t := range s.allTraffic() {
		all = append(all, t.recs...)
	}
	return all
}

// trafficOf returns the workload whose clients observed a violation. Any other violation, such as a
// crash, belongs to the main workload.
func (s *Session) trafficOf(v checker.Violation) *traffic {
	for _, t := range s.companions {
		if t.Load.Name == v.Workload {
			return t
		}
	}
	return &s.traffic
}

// reported returns the workload whose history the run's report and HistoryFile show. That is the
// first one with a failure of its own, in the order of Failures, or else the main workload.
func (s *Session) reported() *traffic {
	for _, v := range s.Failures() {
		if v.Workload != "" {
			return s.trafficOf(v)
		}
	}
	return &s.traffic
}

// reportedFailures returns Failures without those whose operations are not in the reported history.
// The reasons of the run still list them.
func (s *Session) reportedFailures() []checker.Violation {
	reported := s.reported()
	return slices.DeleteFunc(s.Failures(), func(v checker.Violation) bool {
		return len(v.Ops) > 0 && s.trafficOf(v) != reported
	})
}
