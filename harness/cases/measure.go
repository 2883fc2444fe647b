package cases

import (
	"slices"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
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
)

// A measurement holds the attempts of a timeline since that timeline was chosen.
type measurement struct {
	// Rate includes the attempts without a verdict or with another failure, because they might pass on
	// a changed build.
	Rate
	// happened counts the attempts by their Happenings.
	happened map[string]int
	// also is Case.Also.
	also []string

	// recorded counts the failed attempts that have records. needs and check are what those share.
	recorded int
	needs    []string
	check    Check
}

// add adds an attempt that may have had the given failure.
func (m *measurement) add(s *runs.Summary, failure FailureID) {
	happened := Happenings(s)
	m.Attempts++
	if m.happened == nil {
		m.happened = map[string]int{}
	}
	for _, name := range happened {
		m.happened[name]++
	}
	if !failure.In(s) {
		if s.Verdict != checker.OK && !s.HasNewFailure() {
			m.also = append(m.also, s.Cause().Name)
		}
		return
	}
	m.Failures++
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

// isEnough reports whether further attempts would cost more than they save.
func (m *measurement) isEnough() bool {
	switch {
	case m.Failures >= measuredFailuresMax || m.Attempts >= measuredAttemptsMax:
		return true
	case m.Failures < measuredFailuresMin:
		return false
	}
	now := m.Rate
	next := Rate{Failures: now.Failures + 1, Attempts: now.Attempts + now.Attempts/now.Failures}
	return now.PassesNeeded()-next.PassesNeeded() <= next.Attempts-now.Attempts
}

// applyTo sets Rate, Check, Needs and Also of the case whose timeline was measured.
func (m *measurement) applyTo(c *Case) {
	for _, name := range m.also {
		if !slices.Contains(c.Also, name) {
			c.Also = append(c.Also, name)
		}
	}
	c.Rate = m.Rate
	needs := awaitedBy(c.Plan) // they are needed even if no failed attempt has shown that
	if m.recorded > 0 {
		needs = m.needs
		c.Check = m.check
	}
	c.Needs = map[string]int{}
	for _, need := range needs {
		c.Needs[need] = min(m.Attempts, m.happened[need]+m.Failures-m.recorded)
	}
}
