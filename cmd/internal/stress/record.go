package stress

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/turnlog"
	"ordeal/internal/xslices"
	"ordeal/simproc"
)

const (
	// lackingMax bounds record.lacking.
	lackingMax = 100
	// failuresMax bounds record.failures.
	failuresMax = 100
)

// A record holds all that is known about an execution.
type record struct {
	// status is the exit status. It is "" if the process was still running at its time limit.
	status string
	// notices holds the first notice of each kind, up to the first of the kind Unsupported.
	notices map[simproc.NoticeKind]simproc.Notice
	// failures holds the first failure of each test and subtest, up to that notice too. A test that has failed
	// in a subtest has none of its own.
	failures []simproc.Notice
	// wanted is runs.GoTest.Failure. decisive is that failure or, if wanted is "", the first one. It may be zero.
	wanted   string
	decisive simproc.Notice
	// hasMovedOn is set if a test or a subtest has started since the latest failure.
	hasMovedOn bool
	// lookedUp holds the subjects of the notices of the kind LookedUp.
	lookedUp []string
	// started names the tests and subtests that have started, in order. skipped has the messages of those
	// that have then skipped themselves.
	started []string
	skipped map[string]string
	// testStartedAt is the latest start of a test that is no subtest.
	testStartedAt time.Duration
	// unsupported holds the tests that have used an unsupported feature, or have skipped themselves after
	// asking for one that is lacking.
	unsupported []omission
	// lacking holds the latest requests for features that are lacking. latestLacking is the last one since
	// the start of the latest test, or zero.
	lacking       []simproc.Notice
	latestLacking simproc.Notice
	// stalls holds the stalls until the decisive failure.
	stalls []simproc.Stall
	output output
	// goroutines holds the stacks of a process that has not ended by itself.
	goroutines string
	// elapsed is the simulated time of the execution.
	elapsed       time.Duration
	processorTime time.Duration
	turns         uint64
	traceHash     uint64
	turnLog       []turnlog.Turn
}

// add records a notice.
func (r *record) add(notice simproc.Notice) {
	// All that follows the use of an unsupported feature may be its consequence.
	isTrusted := !r.has(simproc.Unsupported) || notice.Kind == simproc.SharedFile
	if isTrusted && !r.has(notice.Kind) {
		r.notices[notice.Kind] = notice
	}
	switch notice.Kind {
	case simproc.TestFailed:
		if isTrusted {
			r.addFailure(notice)
		}
	case simproc.LookedUp:
		r.lookedUp = append(r.lookedUp, notice.Subject)
	case simproc.TestStarted:
		r.hasMovedOn = true
		r.started = append(r.started, notice.Subject)
		r.latestLacking = simproc.Notice{}
		if !strings.Contains(notice.Subject, "/") {
			r.testStartedAt = notice.At
		}
	case simproc.TestSkipped:
		r.skipped[notice.Subject] = notice.Text
		if r.latestLacking.Kind != 0 {
			r.addUnsupported(notice.Subject, r.latestLacking)
		}
	case simproc.Unsupported:
		r.addUnsupported(cmp.Or(notice.Text, r.latestTest()), notice)
	case simproc.Lacking:
		r.latestLacking = notice
		r.lacking = append(r.lacking[max(0, len(r.lacking)+1-lackingMax):], notice)
	case simproc.Stalled:
		if r.decisive.Kind == 0 {
			r.stalls = append(r.stalls, notice.Stall())
		}
	}
}

// addFailure records a notice of the kind TestFailed.
func (r *record) addFailure(notice simproc.Notice) {
	r.hasMovedOn = false
	isWithin := func(other simproc.Notice) bool { return strings.HasPrefix(other.Subject+"/", notice.Subject+"/") }
	if len(r.failures) == failuresMax || slices.ContainsFunc(r.failures, isWithin) {
		return
	}
	r.failures = append(r.failures, notice)
	if r.decisive.Kind == 0 && (r.wanted == "" || r.wanted == checksum(notice.Subject)) {
		r.decisive = notice
	}
}

// addUnsupported adds a test to r.unsupported, unless it is there.
func (r *record) addUnsupported(test string, cause simproc.Notice) {
	if !slices.ContainsFunc(r.unsupported, func(o omission) bool { return o.test == test }) {
		r.unsupported = append(r.unsupported, omissionFor(test, cause))
	}
}

// has reports whether r.notices has a notice of some kind.
func (r *record) has(kind simproc.NoticeKind) bool { return r.notices[kind].Kind == kind }

// latestTest returns the test or subtest that has started last and has not skipped itself, or "".
func (r *record) latestTest() string {
	for _, test := range slices.Backward(r.started) {
		if !r.hasSkipped(test) {
			return test
		}
	}
	return ""
}

// hasFailedTest reports whether a test has failed, and TestMain has not ignored that.
func (r *record) hasFailedTest() bool { return r.has(simproc.TestFailed) && r.status != passedStatus }

// hasFailed reports whether the process has not passed, unless it was killed before any failure.
func (r *record) hasFailed() bool {
	return r.hasFailedTest() || (r.status != passedStatus && r.status != killedStatus)
}

// hasSkipped reports whether a test or a subtest has skipped itself.
func (r *record) hasSkipped(test string) bool {
	_, found := r.skipped[test]
	return found
}

// unskipped returns the sorted names of the tests and subtests that have started, and not skipped themselves.
func (r *record) unskipped() []string {
	return slices.DeleteFunc(xslices.SortedSet(slices.Clone(r.started)), r.hasSkipped)
}

// hasPassed reports whether the process has passed, and a test or a subtest has run in it.
func (r *record) hasPassed(test string) bool {
	return r.status == passedStatus && slices.Contains(r.unskipped(), test)
}
