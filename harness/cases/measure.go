package cases

import (
	"math"
	"slices"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A vague rate does not make an answer less certain, because Rate.PassesNeeded allows for it. It only
// makes the answer slower. A measurement therefore ends when its next failure would take more attempts
// than it saves in an answer. That is after 4 failures at a rate near 1, and after 7 at a low one.

const (
	// measuredFailuresMin is the number of failures that a measurement needs at any rate. Fewer would
	// have too much in common by accident.
	measuredFailuresMin = 4
	// measuredFailuresMax and measuredAttemptsMax bound a measurement.
	measuredFailuresMax = 12
	measuredAttemptsMax = 2000
	// accidentMax bounds the probability with which a happening is taken for a cause of the failure,
	// although all failed attempts have had it only by accident.
	accidentMax = 0.05
)

// A measurement holds the attempts of a timeline since that timeline was chosen.
type measurement struct {
	failures int
	// missed holds the Happenings of each attempt without the failure. An attempt without a verdict or
	// with another failure is among them, because it might pass on a changed build.
	missed [][]string
	// withoutFaults counts the attempts in which no fault took effect.
	withoutFaults Rate
	// also is Case.Also.
	also []string

	// recorded counts the failed attempts that have records. needs and check are what those share.
	recorded int
	needs    []string
	check    Check
}

// add adds an attempt that may have had the given failure.
func (m *measurement) add(s *harness.Summary, failure FailureID) {
	happened := Happenings(s)
	if !slices.ContainsFunc(s.Faults, mayHaveTakenEffect) {
		m.withoutFaults.Attempts++
		if failure.In(s) && s.HasRecords() {
			m.withoutFaults.Failures++
		}
	}
	if !failure.In(s) {
		m.missed = append(m.missed, happened)
		if s.Verdict != checker.OK && !s.HasNewFailure() {
			m.also = append(m.also, s.Cause().Name)
		}
		return
	}
	m.failures++
	if !s.HasRecords() {
		return
	}
	if m.recorded == 0 {
		m.needs = happened
		m.check = checkOf(s, failure)
	}
	m.recorded++
	m.check = m.check.commonWith(checkOf(s, failure))
	m.needs = xslices.Filter(m.needs, func(need string) bool { return slices.Contains(happened, need) })
}

// mayHaveTakenEffect reports whether f is a fault that may have caused a failure. If a crash ends a run during
// a partition, for example, the record has no evidence yet.
func mayHaveTakenEffect(f world.FaultRecord) bool { return f.IsFault() && (!f.Inert() || f.Active) }

// attempts returns the number of all attempts.
func (m *measurement) attempts() int { return m.failures + len(m.missed) }

// attemptsWith returns the number of attempts that have had all of the given needs.
func (m *measurement) attemptsWith(needs ...string) int {
	return m.failures + xslices.Count(m.missed, func(happened []string) bool {
		return firstLacking(needs, happened) == ""
	})
}

// rate returns the rate among the attempts that could have failed.
func (m *measurement) rate() Rate {
	return Rate{Failures: m.failures, Attempts: m.attemptsWith(m.causes()...)}
}

// doubtful returns Case.Doubtful.
func (m *measurement) doubtful() []string {
	causes := m.causes()
	return xslices.Filter(m.needs, func(need string) bool {
		return m.attemptsWith(need) < m.attempts() && !slices.Contains(causes, need)
	})
}

// causes returns the needs that are evidently no accident. A few failures of a plan with many faults
// always have some faults in common, and hardly any other attempt has exactly those.
func (m *measurement) causes() []string {
	occurrences := map[string]int{}
	for _, happened := range append(slices.Clip(m.missed), m.needs) {
		for _, name := range happened {
			occurrences[name]++
		}
	}
	uncertain := 0
	//tidy:maporder it only counts
	for _, n := range occurrences {
		if n <= len(m.missed) {
			uncertain++
		}
	}
	return xslices.Filter(m.needs, func(need string) bool {
		accident := math.Exp(logChoose(m.attemptsWith(need), m.recorded) - logChoose(m.attempts(), m.recorded))
		return float64(uncertain)*accident < accidentMax
	})
}

// isEnough reports whether further attempts would cost more than they save.
func (m *measurement) isEnough() bool {
	switch {
	case m.failures >= measuredFailuresMax || m.attempts() >= measuredAttemptsMax:
		return true
	case m.failures < measuredFailuresMin:
		return false
	}
	now := m.rate()
	next := Rate{Failures: now.Failures + 1, Attempts: now.Attempts + now.Attempts/now.Failures}
	return now.PassesNeeded()-next.PassesNeeded() <= next.Attempts-now.Attempts
}

// applyTo sets the rates, Check, Needs, Doubtful and Also of the case whose timeline was measured.
func (m *measurement) applyTo(c *Case) {
	for _, name := range m.also {
		if !slices.Contains(c.Also, name) {
			c.Also = append(c.Also, name)
		}
	}
	c.RateWithoutFaults = Rate{}
	if m.withoutFaults.Failures > 0 {
		c.RateWithoutFaults = m.withoutFaults
	}
	if m.recorded > 0 {
		c.Rate = m.rate()
		c.Needs = m.needs
		c.Doubtful = m.doubtful()
		c.Check = m.check
		return
	}
	// An event that the plan waits for is needed even if no failed attempt has shown that.
	c.Needs = slices.Compact(slices.Sorted(slices.Values(awaitedBy(c.Plan))))
	c.Rate = Rate{Failures: m.failures, Attempts: m.attemptsWith(c.Needs...)}
}
