package workloads

// domain is a part of a system's state that a workload needs for itself. Each domain has its own
// keys, so workloads of different domains can run on one cluster and be checked separately.
type domain int

const (
	// The zero value holds the keys of a grid.
	_ domain = iota
	// historyDomain holds the past revisions. A compaction affects all keys, and would take away the
	// revisions that another workload is about to read.
	historyDomain
	queueDomain
	streamDomain
	lockDomain
	electionDomain
	// allDomains is for a workload that reads up to the end of the key space.
	allDomains
)

// CanShare reports whether two workloads can run on one cluster at the same time.
func (w Workload) CanShare(other Workload) bool {
	return w.domain != other.domain && w.domain != allDomains && other.domain != allDomains
}

// IsKeyValue reports whether the workload only reads and writes the current values of keys.
func (w Workload) IsKeyValue() bool { return w.Final == nil && w.HasClients() }
