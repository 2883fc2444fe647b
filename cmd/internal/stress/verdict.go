package stress

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The reasons for which a run has no verdict. They are values of runs.Summary.Kind too.
const (
	// kindUnsupported is a test that needs something that the simulation lacks.
	kindUnsupported = "unsupported"
	// kindPartlyUnsupported is a test that has passed, apart from subtests that are unsupported.
	kindPartlyUnsupported = "unsupported subtest"
	// kindSkipped is a test that has skipped itself.
	kindSkipped = "skipped"
	// kindNoSubtests is a test of which the patterns select no subtest.
	kindNoSubtests = "no subtest selected"
	// kindUnknownVariable is a replay that has passed without the value of a variable.
	kindUnknownVariable = "unknown variable"
)

// The exit statuses of a process whose tests have passed or failed, and of one that the kernel has killed.
const (
	passedStatus = "exit status 0"
	failedStatus = "exit status 1"
	killedStatus = "signal: killed"
)

const (
	// messageMax bounds the message of a failure in a summary, in characters.
	messageMax = 2000
	// callersShownMax and othersShownMax bound the callers and the other failures of the run that follow it.
	callersShownMax = 3
	othersShownMax  = 5
)

// summarize returns the summary of an execution, regardless of what is unsupported.
func (x execution) summarize(r *record) *runs.Summary {
	s := &runs.Summary{
		Verdict:     checker.OK,
		Faults:      []world.FaultRecord{},
		VirtualS:    r.elapsed.Seconds(),
		ProcessorS:  r.processorTime.Seconds(),
		Events:      r.turns,
		TraceHash:   fmt.Sprintf("%016x", r.traceHash),
		Indivisible: true,
		Breakpoint:  runs.Breakpoint{Node: runs.TestNode},
	}
	passed := r.unskipped()
	switch {
	case r.hasFailed():
		x.describe(r, s)
	case r.status == killedStatus:
		x.markInconclusive(s, known.KindUnfinished, "the process was killed, perhaps for lack of memory")
	case len(r.started) == 0 && x.GoTest.Name == mainName:
		passed = []string{mainName}
	case r.hasSkipped(x.GoTest.Name):
		message := strings.TrimSpace(r.skipped[x.GoTest.Name])
		x.markInconclusive(s, kindSkipped, cmp.Or(message, "the test has skipped itself"))
	case len(passed) == 0:
		x.markInconclusive(s, kindSkipped, "TestMain has not run the test")
	case bytes.Contains(r.output.text, []byte("testing: warning: no tests to run")):
		x.markInconclusive(s, kindNoSubtests, "the patterns select none of its subtests")
	}
	if s.Verdict == checker.OK {
		if isTogether(*x.GoTest) {
			passed = append(passed, togetherLabel)
		}
		// A case demands the subtest that has failed, so skipping that one is no fix.
		s.Checks = xslices.Map(passed, checkOf)
	}
	return s
}

// checkOf returns the check that stands for a test or a subtest.
func checkOf(test string) checker.CheckCount {
	return checker.CheckCount{Property: checker.Property{Title: test}, Times: 1}
}

// markInconclusive replaces the verdict of a run. Each test gets a finding of its own.
func (x execution) markInconclusive(s *runs.Summary, kind, reason string) {
	s.Verdict, s.Kind, s.Reasons = checker.INCONCLUSIVE, kind, []string{reason}
	s.Headline, s.Checks, s.Locations, s.Background = "", nil, nil, nil
	s.Failures = known.Failures{{Name: x.Workload + ", " + kind, Status: known.StatusNew}}
}

// closureNumber matches the end of the name of a closure, which an unrelated edit may change.
var closureNumber = regexp.MustCompile(`[.-](func|range|gowrap|deferwrap)\d.*$`)

// describe makes s the summary of an execution that has failed.
func (x execution) describe(r *record, s *runs.Summary) {
	f, others := x.failureOf(r)
	// If the test is unknown, a case demands the latest one.
	test := cmp.Or(f.test, r.latestTest(), x.GoTest.Name, togetherLabel)
	// Unlike the name, the symptom must survive an edit, so it has no line.
	symptom := f.kind
	s.Breakpoint.Function = f.stop
	if len(f.frames) > 0 {
		line := f.frames[0]
		symptom += " in " + closureNumber.ReplaceAllString(line.Name(), "")
		s.Breakpoint.Line = fmt.Sprintf("%s:%d", line.File, line.Line)
		s.Locations = []string{fmt.Sprintf("after %.3f s, at %v", f.at.Seconds(), line)}
		for _, caller := range f.frames[1:min(len(f.frames), 1+callersShownMax)] {
			s.Locations = append(s.Locations, fmt.Sprint("called from ", caller))
		}
	}
	if f.spec != "" {
		s.Locations = nil // they are those of the whole suite
	}
	// The case of an earlier version has neither that checksum nor this part of the symptom.
	if x.GoTest.Failure != "" && f.test != "" && f.label() != x.GoTest.Name {
		symptom += " of " + f.label()
	}
	for _, other := range others[:min(len(others), othersShownMax)] {
		s.Locations = append(s.Locations, "the run also has the failure "+other.name)
	}
	s.Locations = append(s.Locations, describeNeeds(x.Workload, x.GoTest)...)
	s.Verdict, s.Kind = checker.FAIL, f.kind
	s.Headline = phrase.Clip(strings.Join(strings.Fields(colorCode.ReplaceAllString(f.message, "")), " "), messageMax)
	if f.test != "" && f.label() != x.GoTest.Name {
		s.Headline = f.label() + ": " + s.Headline
	}
	s.Reasons = append([]string{s.Headline}, f.details...)
	s.Background = f.details
	s.Times.Failure = world.Time(max(f.at, time.Nanosecond))
	s.Checks = []checker.CheckCount{checkOf(test)}
	s.Failures = known.Failures{
		{Name: f.name, Status: known.StatusNew, Symptom: symptom, Check: test, AtS: f.at.Seconds()},
	}
}
