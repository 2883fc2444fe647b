package nemesis

import "time"

// SimElectionTime is the time that a simulated system needs to elect a leader. All durations in this
// package that depend on a system's reaction time assume it, and are scaled up for slower systems.
const SimElectionTime = 300 * time.Millisecond

// timeScale is the factor by which a system is slower than a simulated one.
type timeScale float64

// simTimeScale is the time scale of simulated systems.
const simTimeScale timeScale = 1

// timeScaleOf returns the target's time scale, which is at least simTimeScale.
func timeScaleOf(t Target) timeScale {
	return max(simTimeScale, timeScale(callOptional(t, Pace.ElectionMax))/timeScale(SimElectionTime))
}

// scale scales a duration.
func (s timeScale) scale(d time.Duration) time.Duration {
	if s == simTimeScale {
		return d
	}
	return time.Duration(float64(d) * float64(s)).Truncate(time.Millisecond)
}

// scaledFaultsMin is the minimum number of faults that must fit in a slow system's schedule. It limits
// the scaling of gaps and durations.
const scaledFaultsMin = 6

// scaleRange scales a range of durations to the target's time scale.
func (g *generator) scaleRange(low, high time.Duration) (time.Duration, time.Duration) {
	if g.pace == simTimeScale {
		return low, high
	}
	high = max(time.Millisecond, min(g.pace.scale(high), max(high, g.end/scaledFaultsMin)))
	return min(g.pace.scale(low), high), high
}
