package target

import "time"

// SimElectionTime is the time that a simulated system needs to elect a leader. All durations in
// this package that depend on a system's reaction time assume it, and are scaled up for slower
// systems.
const SimElectionTime = 300 * time.Millisecond

// TimeScale is the factor by which a system is slower than a simulated one. It only stretches
// durations. Never branch on it: a real server may elect as quickly as a simulated one, and must
// get the same kinds of faults as a slow one. Use a capability instead, as IsPaced does.
type TimeScale float64

// TimeScaleOf returns the target's time scale, which is at least 1. Durations do not shrink for a
// server with faster elections, because its processes need as long to start, and its commands as
// long to complete. Shorter episodes would also have no room for faults of a fixed length.
func TimeScaleOf(t Target) TimeScale {
	return max(1, TimeScale(TraitsOf(t).Election)/TimeScale(SimElectionTime))
}

// ElectionOf returns the time that t needs to elect a leader, which is at least 300 ms.
func ElectionOf(t Target) time.Duration { return TimeScaleOf(t).Scale(SimElectionTime) }

// IsPaced reports whether t has an election time, as every system of real processes does. The runner then
// allows for slow injections and restarts. It returns false for a nil Target.
func IsPaced(t Target) bool { return TraitsOf(t).Election > 0 }

// Scale returns d multiplied by the time scale and truncated to milliseconds.
func (s TimeScale) Scale(d time.Duration) time.Duration {
	return time.Duration(float64(d) * float64(s)).Truncate(time.Millisecond)
}
