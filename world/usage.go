package world

import "time"

// Usage holds the times for which an actor's resources have been in use. They count from an arbitrary
// origin, so only the difference between two readings has a meaning.
type Usage struct {
	// Elapsed is all time, whether or not anything was in use.
	Elapsed time.Duration
	// Turns is the time of the actor's turns, which can use only one processor.
	Turns time.Duration
	// Machine is the time for which any program has used the machine's processors, as a mean over them.
	// It is 0 if that is unknown.
	Machine time.Duration
	// Disk is the time of the syncs of the node's disk.
	Disk time.Duration
}

// idleWeight is the factor by which idle time counts for turns and syncs. With less to do, each of those handles
// a smaller batch, so they take most of the time long before they limit the throughput.
const idleWeight = 5

// BusyPercent returns how close the busiest resource has been to its limit since an earlier reading, from 0
// to 100.
func (u Usage) BusyPercent(earlier Usage) int {
	elapsed := max(u.Elapsed-earlier.Elapsed, 1)
	batched := max(u.Turns-earlier.Turns, u.Disk-earlier.Disk)
	busy := max(elapsed-idleWeight*(elapsed-batched), u.Machine-earlier.Machine, 0)
	return int(min(100*busy/elapsed, 100))
}
