package nemesis

import "time"

// SimElectionTime is the time that a simulated system needs to elect a leader. All durations in
// this package that depend on a system's reaction time assume it, and are scaled up for slower
// systems.
const SimElectionTime = 300 * time.Millisecond

// timeScale is the factor by which a system is slower than a simulated one. It only stretches
// durations. Never branch on it: a real server may elect as quickly as a simulated one, and must
// get the same kinds of faults as a slow one. Use a capability instead, as isPaced does.
type timeScale float64

// timeScaleOf returns the target's time scale, which is at least 1. Durations do not shrink for a
// server with faster elections, because its processes need as long to start, and its commands as
// long to complete. Shorter episodes would also have no room for faults of a fixed length.
func timeScaleOf(t Target) timeScale {
	return max(1, timeScale(callOptional(t, Pace.ElectionMax))/timeScale(SimElectionTime))
}

// isPaced reports whether t implements Pace, as every system of real processes does. The runner then
// allows for slow injections and restarts. It returns false for a nil Target.
func isPaced(t Target) bool { return has[Pace](t) }

// scale returns d multiplied by the time scale and truncated to milliseconds.
func (s timeScale) scale(d time.Duration) time.Duration {
	return time.Duration(float64(d) * float64(s)).Truncate(time.Millisecond)
}

// scaledFaultsMin is the minimum number of faults that must fit in a slow system's schedule. It
// limits the scaling of gaps and durations.
const scaledFaultsMin = 6

// scaleRange scales a range of durations to the target's time scale.
func (g *generator) scaleRange(low, high time.Duration) (time.Duration, time.Duration) {
	high = max(time.Millisecond, min(g.pace.scale(high), max(high, g.end/scaledFaultsMin)))
	return min(g.pace.scale(low), high), high
}
