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

	"github.com/cespare/xxhash/v2"

	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/simproc"
)

// The ways in which a test fails. They are values of runs.Summary.Kind.
const (
	kindAssertion = "failure"
	kindRace      = "data race"
	kindExit      = "exit"
	kindTimeout   = "timeout"
	kindSpin      = "endless loop"
)

const (
	// waitingShownMax bounds the groups of goroutines that follow a message.
	waitingShownMax = 4
	// lastLinesShown is the number of lines of the output that stand for a missing message.
	lastLinesShown = 5
	// tailMax bounds the end of the output in which those lines and the message of a panic are searched, in bytes.
	tailMax = 4 << 20
)

// A failure is the first thing that has gone wrong in a test, a subtest or a spec.
type failure struct {
	// name groups the runs of one build.
	name string
	kind string
	// test is the name of the test or subtest, or "" if that is unknown.
	test string
	// spec is the name of the spec within that test, or "". specLine is then its position, such as "x_test.go:41".
	spec, specLine string
	at             time.Duration
	// frames holds the line that has failed, and its callers. It may be empty.
	frames  []report.Frame
	message string
	// details holds further lines for the user.
	details []string
	// stop is runs.Breakpoint.Function.
	stop string
}

// position returns the line of a frame as package testing prints it.
func position(f report.Frame) string { return fmt.Sprintf("%s:%d", filepath.Base(f.File), f.Line) }

// label returns the name of the test with that of the spec.
func (f failure) label() string { return strings.TrimSpace(f.test + " " + f.spec) }

// checksum returns runs.GoTest.Failure for a label, which itself may have the value of a variable.
func checksum(label string) string { return fmt.Sprintf("%08x", uint32(xxhash.Sum64String(label))) }

// failureOf returns the failure that an execution reports, and its other ones. It must have failed.
func (x execution) failureOf(r *record) (reported failure, others []failure) {
	all := x.failuresOf(r)
	i := max(0, slices.IndexFunc(all, func(f failure) bool { return checksum(f.label()) == x.GoTest.Failure }))
	reported = all[i]
	return reported, slices.Delete(all, i, i+1)
}

// hasFailure reports whether an execution has had a failure with the name of f.
func (x execution) hasFailure(r *record, f failure) bool {
	isSame := func(other failure) bool { return other.name == f.name }
	return r.hasFailed() && slices.ContainsFunc(x.failuresOf(r), isSame)
}

// failuresOf returns the failures of an execution that has not passed, in their order. There is at least one.
func (x execution) failuresOf(r *record) (all []failure) {
	first := cmp.Or(r.notices[simproc.TestFailed], r.notices[simproc.Exiting])
	switch race, hasRace := raceOf(r); {
	case hasRace && x.race:
		// Package testing notices a race only when the test ends, and the race may have caused any other failure.
		race.test = first.Subject
		all = []failure{race}
	case r.has(simproc.TestFailed):
		lines := r.lastLines()
		for _, notice := range r.failures {
			all = append(all, r.failuresAt(notice, lines)...)
		}
	case r.status == "":
		all = []failure{x.timeoutOf(r)}
	case r.status == simproc.HungStatus:
		all = []failure{spinOf(r)}
	default:
		all = r.failuresAt(first, r.lastLines())
	}
	for i := range all {
		all[i].name = x.nameOf(all[i])
		if i > 0 {
			all[i].stop = "" // a debugger would stop at the first
		}
	}
	return all
}

// nameOf returns failure.name.
func (x execution) nameOf(f failure) string {
	name := x.Workload
	if isTogether(*x.GoTest) && f.test != "" {
		name += ", " + f.label()
	} else if f.test != "" {
		name = strings.TrimSuffix(name, x.GoTest.Name) + f.label()
	}
	if f.kind != kindAssertion {
		name += ", " + f.kind
	}
	if f.spec != "" {
		name += " at " + f.specLine
	} else if len(f.frames) > 0 {
		name += " at " + position(f.frames[0])
	}
	return name
}

// failuresAt returns the failure at a notice of the kind TestFailed or Exiting, or those of the specs that it stands
// for. lines is the result of lastLines.
func (r *record) failuresAt(notice simproc.Notice, lines []string) []failure {
	f := failure{test: notice.Subject, at: cmp.Or(notice.At, r.elapsed), stop: simproc.FailureFunction}
	f.frames = slices.DeleteFunc(runs.BlamedFrames(notice.Stack), isGenerated)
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
		if specs := specFailures(f, lines); len(specs) > 0 {
			return specs
		}
		if notice.Text != "" {
			f.message += "; it last logged " + notice.Text
		} else if f.details = lastOwnLines(lines); len(f.details) > 0 {
			f.message += "; its last output was:"
		}
	default:
		f.kind, f.message = kindExit, "the process has ended with "+r.status+"; its last output was:"
		f.details = lastOwnLines(lines)
		if i := slices.Index(lines, "PASS"); i >= 0 && i+1 < len(lines) { // TestMain has objected, as goleak does
			f.message = "the tests have passed, but the process has then ended with " + r.status + ":"
			f.details = lines[i+1 : min(len(lines), i+1+lastLinesShown)]
		}
	}
	return []failure{f}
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
	return xslices.Select(nodelog.Parse(runs.TestNode, string(tail)), hasText, nodelog.Line.Message)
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
	text := xslices.Join(nodelog.Parse(runs.TestNode, string(after)), "\n", nodelog.Line.Message)
	text = strings.ReplaceAll(text, "()\n", "()\n\t") // as in the stack of a panic
	stamp := strings.TrimSpace(string(before[bytes.LastIndexByte(before, '\n')+1:]))
	seconds, _ := strconv.ParseFloat(stamp, 64) // otherwise a debugger starts at the beginning

	f := failure{kind: kindRace, at: time.Duration(seconds * float64(time.Second))}
	f.message = "two goroutines access the same memory without synchronization"
	for _, access := range raceAccess.FindAllStringSubmatch(text, 2) {
		frames := runs.BlamedFrames(access[2])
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
	// The latest test is the one that hangs if none has run in parallel, and if it and each parent have a goroutine.
	isSerial := len(xslices.SortedSet(slices.Clone(r.started))) == len(r.started)
	parents := strings.Count(r.goroutines, "\ntesting.(*T).Run(")
	if test := r.latestTest(); isSerial && parents > strings.Count(test, "/") {
		f.test = test
	}
	for stack := range strings.SplitSeq(r.goroutines, "\n\n") {
		runsTest := strings.Contains(stack, "\ntesting.tRunner(") && !strings.Contains(stack, "\ntesting.(*T).Run(")
		if runsTest && len(f.frames) == 0 {
			f.frames = runs.BlamedFrames(stack)
		}
	}
	// A test that keeps retrying may be anywhere in the code that it calls.
	isInTest := func(frame report.Frame) bool { return strings.HasSuffix(frame.File, "_test.go") }
	f.frames = f.frames[max(0, slices.IndexFunc(f.frames, isInTest)):]

	dump := runs.GoroutineDump{Node: runs.TestNode, Main: x.GoTest.Package, Text: r.goroutines}
	groups := runs.GroupWaiting([]runs.GoroutineDump{dump})
	groups = slices.DeleteFunc(groups, func(g report.WaitingGroup) bool { return isGenerated(g.Frames[0]) })
	for _, g := range groups[:min(len(groups), waitingShownMax)] {
		g.Nodes = nil
		f.details = append(f.details, g.String())
	}
	f.details = append(f.details, "all stacks are in "+runs.GoroutinesFile+", next to the log")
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
