package stress

import (
	"bytes"
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/nodelog"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/simproc"
	"ordeal/world"
)

// The ways in which a test fails. They are values of harness.Summary.Kind.
const (
	kindAssertion = "failure"
	kindRace      = "data race"
	kindExit      = "exit"
	kindTimeout   = "timeout"
	kindSpin      = "endless loop"
)

// The reasons for which a run has no verdict. They are values of harness.Summary.Kind too.
const (
	// kindUnsupported is a test that needs something that the simulation lacks.
	kindUnsupported = "unsupported"
	// kindPartlyUnsupported is a test that has passed, apart from subtests that are unsupported.
	kindPartlyUnsupported = "unsupported subtest"
	// kindSkipped is a test that has skipped itself.
	kindSkipped = "skipped"
	// kindNoSubtests is a test of which the patterns select no subtest.
	kindNoSubtests = "no subtest selected"
)

// passedStatus is the exit status of a process whose tests have passed.
const passedStatus = "exit status 0"

const (
	// messageMax bounds the message of a failure in a summary, in characters.
	messageMax = 2000
	// callersShownMax and waitingShownMax bound the callers and the groups of goroutines that follow it.
	callersShownMax = 3
	waitingShownMax = 4
	// lastLinesShown is the number of lines of the output that stand for a missing message.
	lastLinesShown = 5
	// tailMax bounds the end of the output in which those lines and the message of a panic are searched, in bytes.
	tailMax = 4 << 20
)

// A failure is the first thing that has gone wrong in an execution.
type failure struct {
	kind string
	// test is the name of the test or subtest, or "" if that is unknown.
	test string
	at   time.Duration
	// frames holds the line that has failed, and its callers. It may be empty.
	frames  []report.Frame
	message string
	// details holds further lines for the user.
	details []string
	// stop is harness.Breakpoint.Function.
	stop string
}

// summarize returns the summary of an execution, regardless of what is unsupported.
func (x execution) summarize(r *record) *harness.Summary {
	s := &harness.Summary{
		Verdict:     checker.OK,
		Faults:      []world.FaultRecord{},
		VirtualS:    r.elapsed.Seconds(),
		ProcessorS:  r.processorTime.Seconds(),
		Events:      r.turns,
		TraceHash:   fmt.Sprintf("%016x", r.traceHash),
		Indivisible: true,
		Breakpoint:  harness.Breakpoint{Node: harness.TestNode},
	}
	passed := r.unskipped()
	switch {
	case r.hasFailedTest():
		x.describe(r, s)
	case r.status == "signal: killed":
		x.markInconclusive(s, known.KindUnfinished, "the process was killed, perhaps for lack of memory")
	case r.status != passedStatus:
		x.describe(r, s)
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
func (x execution) markInconclusive(s *harness.Summary, kind, reason string) {
	s.Verdict, s.Kind, s.Reasons = checker.INCONCLUSIVE, kind, []string{reason}
	s.Headline, s.Checks, s.Locations, s.Background = "", nil, nil, nil
	s.Failures = known.Failures{{Name: x.Workload + ", " + kind, Status: known.StatusNew}}
}

// position returns the line of a frame as package testing prints it.
func position(f report.Frame) string { return fmt.Sprintf("%s:%d", filepath.Base(f.File), f.Line) }

// failureOf returns the failure of an execution that has not passed.
func (x execution) failureOf(r *record) failure {
	notice := cmp.Or(r.notices[simproc.TestFailed], r.notices[simproc.Exiting])
	// Package testing notices a race only when the test ends, and the race may have caused any other failure.
	if f, found := raceOf(r); found && x.race {
		f.test = notice.Subject
		return f
	}
	if r.status == "" && !r.has(simproc.TestFailed) {
		return x.timeoutOf(r)
	}
	if r.status == simproc.HungStatus && !r.has(simproc.TestFailed) {
		return spinOf(r)
	}

	f := failure{test: notice.Subject, at: cmp.Or(notice.At, r.elapsed), stop: simproc.FailureFunction}
	f.frames = slices.DeleteFunc(harness.BlamedFrames(notice.Stack), isGenerated)
	lines := r.lastLines()
	crash := crashMessage(lines)
	isPanicking := strings.Contains("\n"+notice.Stack, "\npanic(")
	switch {
	case loggedFailure.MatchString(notice.Stack):
		f.kind = kindAssertion
		f.readMessage(notice.Text)
	case crash != "" && (isPanicking || notice.Kind != simproc.TestFailed):
		f.kind, f.message = known.KindPanic, crash
	case notice.Kind == simproc.TestFailed:
		f.kind, f.message = kindAssertion, "the test has failed without a message"
		if notice.Text != "" {
			f.message += "; it last logged " + notice.Text
		} else if f.details = lastOwnLines(lines); len(f.details) > 0 {
			f.message += "; its last output was:" // Ginkgo prints its failures itself
		}
	default:
		f.kind, f.message = kindExit, "the process has ended with "+r.status+"; its last output was:"
		f.details = lastOwnLines(lines)
		if i := slices.Index(lines, "PASS"); i >= 0 && i+1 < len(lines) { // TestMain has objected, as goleak does
			f.message = "the tests have passed, but the process has then ended with " + r.status + ":"
			f.details = lines[i+1 : min(len(lines), i+1+lastLinesShown)]
		}
	}
	return f
}

// isGenerated reports whether a frame is in the main function that `go test` has written.
func isGenerated(f report.Frame) bool { return filepath.Base(f.File) == "_testmain.go" }

// loggedFailure matches a stack on which a test fails with a message.
var loggedFailure = regexp.MustCompile(`(?m)^testing\.\(\*common\)\.(Error|Fatal)f?\(`)

// errorTrace matches the stack with which testify begins its messages, and the parts that only repeat others.
var errorTrace = regexp.MustCompile(`(?s)^\s*Error Trace:.*?\n\s*Error:|(\n\s*Diff:\n.*?)?\n\s*Test: +\t\S+`)

// readMessage takes the message from a line that package testing has logged. That line names a position outside
// of the test's helpers, at which f.frames then begins.
func (f *failure) readMessage(line string) {
	named, message, _ := strings.Cut(line, ": ")
	f.message = errorTrace.ReplaceAllString(message, "")
	first := slices.IndexFunc(f.frames, func(frame report.Frame) bool { return position(frame) == named })
	f.frames = f.frames[max(0, first):]
}

// lastLines returns the lines at the end of the output that are not empty, without their times.
func (r *record) lastLines() []string {
	tail := r.output.text[max(0, len(r.output.text)-tailMax):]
	tail = colorCode.ReplaceAll(tail, nil)
	hasText := func(l nodelog.Line) bool { return l.Text != "" }
	return xslices.Select(nodelog.Parse(harness.TestNode, string(tail)), hasText, nodelog.Line.Message)
}

// colorCode matches the escape sequences with which a program colors its output.
var colorCode = regexp.MustCompile(`\x1b\[[\d;]*m`)

// progressLine matches the lines with which package testing reports the start and the result of a test.
var progressLine = regexp.MustCompile(`^\s*(=== [A-Z]+ |--- [A-Z]+: |(PASS|FAIL)$)`)

// lastOwnLines returns the last few lines, apart from those.
func lastOwnLines(lines []string) []string {
	lines = slices.DeleteFunc(slices.Clone(lines), progressLine.MatchString)
	return lines[max(0, len(lines)-lastLinesShown):]
}

// crashLine matches the first line that the runtime prints for a crash, and captures its message.
var crashLine = regexp.MustCompile(`^((?:panic|fatal error|SIG[A-Z]+): .*?)(?: \[recovered.*])?$`)

// crashMessage returns the message of the crash with which some lines end, or "".
func crashMessage(lines []string) string {
	for _, line := range slices.Backward(lines) {
		if match := crashLine.FindStringSubmatch(line); match != nil {
			return match[1]
		}
	}
	return ""
}

// raceAccess matches one of the two accesses in a report of the race detector, without the times of its lines.
var raceAccess = regexp.MustCompile(`(?m)^([A-Za-z ]+) at 0x\w+ by .*:\n((?:.+\n)*)`)

// raceOf returns the first data race in the output.
func raceOf(r *record) (_ failure, found bool) {
	before, after, found := bytes.Cut(r.output.text, []byte("WARNING: DATA RACE\n"))
	if !found {
		return failure{}, false
	}
	after, _, _ = bytes.Cut(after, []byte("=================="))
	text := xslices.Join(nodelog.Parse(harness.TestNode, string(after)), "\n", nodelog.Line.Message)
	text = strings.ReplaceAll(text, "()\n", "()\n\t") // as in the stack of a panic
	stamp := strings.TrimSpace(string(before[bytes.LastIndexByte(before, '\n')+1:]))
	seconds, _ := strconv.ParseFloat(stamp, 64) // otherwise a debugger starts at the beginning

	f := failure{kind: kindRace, at: time.Duration(seconds * float64(time.Second))}
	f.message = "two goroutines access the same memory without synchronization"
	for _, access := range raceAccess.FindAllStringSubmatch(text, 2) {
		frames := harness.BlamedFrames(access[2])
		if len(frames) == 0 {
			continue
		}
		f.details = append(f.details, fmt.Sprintf("%s at %v", strings.ToLower(access[1]), frames[0]))
		// Either access may come first, but both orders are one failure.
		if len(f.frames) == 0 || frames[0].String() < f.frames[0].String() {
			f.frames = frames[:1]
		}
	}
	return f, true
}

// timeoutOf returns the failure of a test that has not ended. Its line is that at which the test itself waits.
func (x execution) timeoutOf(r *record) failure {
	f := failure{kind: kindTimeout, at: r.testStartedAt + x.timeout}
	f.message = fmt.Sprintf("the test has not ended after %v of simulated time", x.timeout)
	for stack := range strings.SplitSeq(r.goroutines, "\n\n") {
		runsTest := strings.Contains(stack, "\ntesting.tRunner(") && !strings.Contains(stack, "\ntesting.(*T).Run(")
		if runsTest && len(f.frames) == 0 {
			f.frames = harness.BlamedFrames(stack)
		}
	}
	// A test that keeps retrying may be anywhere in the code that it calls.
	isInTest := func(frame report.Frame) bool { return strings.HasSuffix(frame.File, "_test.go") }
	f.frames = f.frames[max(0, slices.IndexFunc(f.frames, isInTest)):]

	dump := harness.GoroutineDump{Node: harness.TestNode, Main: x.GoTest.Package, Text: r.goroutines}
	groups := harness.GroupWaiting([]harness.GoroutineDump{dump})
	groups = slices.DeleteFunc(groups, func(g report.WaitingGroup) bool { return isGenerated(g.Frames[0]) })
	for _, g := range groups[:min(len(groups), waitingShownMax)] {
		g.Nodes = nil
		f.details = append(f.details, g.String())
	}
	f.details = append(f.details, "all stacks are in "+harness.GoroutinesFile+", next to the log")
	return f
}

// spinOf returns the failure of a test whose process has hung. It has no line, because the watchdog interrupts
// the loop at any of its lines.
func spinOf(r *record) failure {
	return failure{
		kind:    kindSpin,
		test:    r.notices[simproc.Hung].Subject,
		at:      r.elapsed,
		message: "a goroutine spins without end, although the test passes quickly with other seeds",
		details: []string{"it was interrupted" + describePlace(r.goroutines)},
	}
}

// closureNumber matches the end of the name of a closure, which an unrelated edit may change.
var closureNumber = regexp.MustCompile(`[.-](func|range|gowrap|deferwrap)\d.*$`)

// describe makes s the summary of an execution that has failed.
func (x execution) describe(r *record, s *harness.Summary) {
	f := x.failureOf(r)
	// If the test is unknown, as for a timeout, a case demands the latest one.
	test := cmp.Or(f.test, r.latestTest(), x.GoTest.Name, togetherLabel)
	// The name groups the runs of one build. The symptom must survive an edit, so it has no line.
	name, symptom := x.Workload, f.kind
	if f.kind != kindAssertion {
		name += ", " + f.kind
	}
	s.Breakpoint.Function = f.stop
	if len(f.frames) > 0 {
		line := f.frames[0]
		name += " at " + position(line)
		symptom += " in " + closureNumber.ReplaceAllString(line.Name(), "")
		s.Breakpoint.Line = fmt.Sprintf("%s:%d", line.File, line.Line)
		s.Locations = []string{fmt.Sprintf("after %.3f s, at %v", f.at.Seconds(), line)}
		for _, caller := range f.frames[1:min(len(f.frames), 1+callersShownMax)] {
			s.Locations = append(s.Locations, fmt.Sprint("called from ", caller))
		}
	}
	s.Verdict, s.Kind = checker.FAIL, f.kind
	s.Headline = phrase.Clip(strings.Join(strings.Fields(colorCode.ReplaceAllString(f.message, "")), " "), messageMax)
	if f.test != "" && f.test != x.GoTest.Name {
		s.Headline = test + ": " + s.Headline
	}
	s.Reasons = append([]string{s.Headline}, f.details...)
	s.Background = f.details
	s.Times.Failure = world.Time(max(f.at, time.Nanosecond))
	s.Checks = []checker.CheckCount{checkOf(test)}
	s.Failures = known.Failures{
		{Name: name, Status: known.StatusNew, Symptom: symptom, Check: test, AtS: f.at.Seconds()},
	}
}
