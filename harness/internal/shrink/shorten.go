package shrink

import (
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/workloads"
)

// cutDelays lists the times after the failure at which a run is cut. The first suffices unless a check
// notices its violation late, or needs later responses, as it does to tell a lost write from a stale read.
var cutDelays = []time.Duration{time.Millisecond, 30 * time.Millisecond, 500 * time.Millisecond, 5 * time.Second}

// cuts returns the run cut right after its failure, and then later. It returns nil in real time, and
// if the run ends with its failure or the time of that is unknown.
func (r failedRun) cuts() (all []candidate) {
	if r.Wall || r.summary.Times.Failure == 0 {
		return nil
	}
	for _, delay := range cutDelays {
		c := r.candidate
		c.keepsSchedule = true // even a generated plan must stay a generated one
		c.CutAt = r.summary.Times.Failure.Add(delay)
		if c.CutAt.Seconds() < r.summary.VirtualS && (r.CutAt == 0 || c.CutAt < r.CutAt) {
			all = append(all, c)
		}
	}
	return all
}

// window returns c with the part of its fault phase between from and to, whose times then count from
// from. A fault that overlaps an end of the window is cut to fit. The run lasts at least runs.DurationMin.
func (c candidate) window(from, to time.Duration) candidate {
	var faults nemesis.Schedule
	for _, e := range c.plan.Schedule {
		// A fault without a duration is kept even if it lies exactly at the start.
		endedBefore := e.At < from && e.At+e.For <= from
		if endedBefore || e.At >= to {
			continue
		}
		begins := max(e.At, from)
		ends := min(e.At+e.For, to)
		e.At = begins - from
		e.For = ends - begins
		faults = append(faults, e)
	}
	c.plan.Schedule = faults
	c.Duration = max(runs.DurationMin, to-from)
	if c.Script == nil {
		return c
	}

	var lines []workloads.Line
	for _, l := range c.Script.Lines {
		if l.Phase == workloads.SetupPhase {
			lines = append(lines, l)
		} else if max(0, l.At) >= from && l.At < to {
			l.At -= from
			lines = append(lines, l)
		}
	}
	return c.withCalls(lines)
}

// windowSixteenths lists the lengths of the windows that are tried, in sixteenths of the fault phase.
var windowSixteenths = []time.Duration{1, 2, 4, 8, 12, 14}

// shorterWindows returns the runs with only the end of the fault phase, the shortest first. If the
// failure followed the healing, it also returns those with only the beginning. It returns nil for a
// short script, whose calls are better removed one by one.
func (r failedRun) shorterWindows() (all []candidate) {
	c := r.trimmed()
	if c.Script != nil && len(c.Script.Lines) <= fewParts {
		return nil
	}
	end := c.Duration
	if r.failsDuringFaults() {
		end = r.failedAfter().Truncate(time.Millisecond)
	}
	lengths := xslices.Map(windowSixteenths, func(n time.Duration) time.Duration {
		return max(runs.DurationMin, (end * n / 16).Truncate(time.Millisecond))
	})
	for _, length := range slices.Compact(lengths) {
		if length >= end {
			break
		}
		all = append(all, c.window(end-length, c.Duration))
		if !r.failsDuringFaults() {
			all = append(all, c.window(0, length))
		}
	}
	return all
}

const (
	// packedFaultsMax bounds the faults of a run of withPackedFaults.
	packedFaultsMax = 9
	// packedPause is the longest time without a fault in such a run.
	packedPause = 200 * time.Millisecond
)

// withPackedFaults returns short runs with generated calls, in which the likeliest faults follow each
// other closely. A long run mostly waits for the right few faults, so a short one may well fail too.
func (r failedRun) withPackedFaults() (all []candidate) {
	if r.Script != nil {
		return nil
	}
	for _, c := range r.withLikeliest(faultPart, packedFaultsMax) {
		if packed := c.withPausesUpTo(packedPause); 2*packed.Duration <= c.Duration {
			all = append(all, packed)
		}
	}
	return all
}

// pauseLimits lists the lengths to which the pauses of a script are cut. A failure may need a pause,
// for example for an election.
var pauseLimits = []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second}

// withShorterPauses returns the runs of a script with shorter pauses between its calls and faults, the
// shortest first. Each saves at least a quarter of the duration.
func (r failedRun) withShorterPauses() (all []candidate) {
	if r.Script == nil {
		return nil
	}
	whole := r.trimmed()
	for _, limit := range pauseLimits {
		if c := whole.withPausesUpTo(limit); 4*c.Duration <= 3*whole.Duration {
			all = append(all, c)
		}
	}
	return all
}

// withPausesUpTo returns c with each period that has neither a fault nor a scripted call cut to a
// limit. Faults and calls keep their order.
func (c candidate) withPausesUpTo(limit time.Duration) candidate {
	faults := slices.Clone(c.plan.Schedule)
	var lines []workloads.Line
	if c.Script != nil {
		lines = slices.Clone(c.Script.Lines)
	}
	times := []time.Duration{0, c.Duration}
	for _, l := range lines {
		times = append(times, max(0, l.At))
	}
	for _, e := range faults {
		times = append(times, e.At, e.At+e.For)
	}
	slices.Sort(times)

	// saved is the time that is removed before each of the times. Schedules have whole milliseconds.
	saved := map[time.Duration]time.Duration{}
	for i, to := range times[1:] {
		from := times[i]
		excess := max(0, to-from-limit).Truncate(time.Millisecond)
		// An unreliable network lasts for the whole run, and shrinks with it.
		isActive := func(e fault.Entry) bool {
			return e.At <= from && to <= e.At+e.For && !catalog.IsMessageFault(e.Fault)
		}
		if slices.ContainsFunc(faults, isActive) {
			excess = 0
		}
		saved[to] = saved[from] + excess
	}

	for i, e := range faults {
		faults[i].At -= saved[e.At]
		faults[i].For -= saved[e.At+e.For] - saved[e.At]
	}
	c.plan.Schedule = faults
	c.Duration = max(runs.DurationMin, c.Duration-saved[c.Duration])
	if c.Script == nil {
		return c
	}
	for i, l := range lines {
		lines[i].At -= saved[l.At]
	}
	return c.withCalls(lines)
}

// faultMin is the minimum duration to which a fault is shortened.
const faultMin = 20 * time.Millisecond

// withShorterFault returns the runs in which one fault during the workload lasts for faultMin, and then
// those in which it lasts half as long.
func (r failedRun) withShorterFault() []candidate {
	var shortest, halved []candidate
	for i, e := range r.trimmed().plan.Schedule {
		lasting := func(d time.Duration) candidate {
			c := r.trimmed()
			c.plan.Schedule[i].For = d
			return c
		}
		if e.For > faultMin {
			shortest = append(shortest, lasting(faultMin))
		}
		if half := (e.For / 2).Truncate(time.Millisecond); half > faultMin {
			halved = append(halved, lasting(half))
		}
	}
	return append(shortest, halved...)
}
