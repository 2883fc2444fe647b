package machines

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/servers/internal/serverlog"
	"ordeal/servers/internal/violations"
	"ordeal/simproc"
	"ordeal/world"
)

// An exit that Ordeal did not cause fails the run, unless a fault explains it. A crash, which is a
// panic or a fatal signal, is explained only by the faults after which a server cannot trust its
// disk. An orderly exit, with any exit code, may be the server's design in more situations.

// exitCauses holds the injected faults that would explain an exit of a node's process. A cause is a
// short noun phrase, such as "failpoint", or "" if it does not apply. Summaries group incidents by
// this text. The methods may be called with or without Machine.mu.
type exitCauses struct {
	// causesMu guards the fields of exitCauses, and Machine.incidents, assertions and operations.
	causesMu sync.Mutex
	// orderlyExit explains an exit of the current process, but not a crash.
	orderlyExit string
	// untilWiped explains exits and crashes of the current process and of later ones.
	untilWiped string
	// removal is like orderlyExit, but lasts until a wipe: a request that timed out may take effect
	// later.
	removal string
	// clockJump is like orderlyExit, but never ends, because the data may keep timestamps of the wrong
	// clock. It needs an offset of clockOffsetMin.
	clockJump string
	// diskError lasts until a process that has only had a healthy disk serves, because the errors
	// may have left files half written.
	diskError string
	// failedSync becomes untilWiped at the node's next power loss, which discards the data
	// of the failed sync however old it is.
	failedSync string
	// diskFails is set if the current process has run on a disk that returns errors.
	diskFails bool
	// survived is set if such an error has actually occurred.
	survived bool
	// hadFileError is set if a single file operation of the current process has failed.
	hadFileError bool
}

// diskErrorCause is the value of exitCauses.diskError.
const diskErrorCause = "disk error"

// setCause sets a field of c under its lock. An empty reason clears the cause.
func (c *exitCauses) setCause(field *string, reason string) {
	c.causesMu.Lock()
	defer c.causesMu.Unlock()
	*field = reason
}

// expectOrderlyExit explains an exit of the current process, but a panic or a fatal signal still
// fails the run. It suits a graceful stop. The next start resets it.
func (c *exitCauses) expectOrderlyExit(reason string) { c.setCause(&c.orderlyExit, reason) }

// expectExitsUntilWiped explains all exits and failed assertions until Machine.wipe is called. It
// suits damaged files.
func (c *exitCauses) expectExitsUntilWiped(reason string) { c.setCause(&c.untilWiped, reason) }

// expectDiskFault records that the current process runs with the given fault of its disk.
func (c *exitCauses) expectDiskFault(f world.DiskFault) {
	c.causesMu.Lock()
	defer c.causesMu.Unlock()
	if f.CausesErrors() {
		c.diskFails = true
		c.diskError = diskErrorCause
	}
	if f.Fails {
		c.failedSync = "failed sync and power loss"
	}
}

// resetCauses forgets the causes that applied only to the previous process.
func (c *exitCauses) resetCauses() {
	c.causesMu.Lock()
	defer c.causesMu.Unlock()
	c.orderlyExit = ""
	c.diskFails = false
	c.survived = false
	c.hadFileError = false
}

// recordPowerLoss records that a power loss has discarded the data of the node's failed syncs.
func (m *Machine) recordPowerLoss() {
	m.causesMu.Lock()
	defer m.causesMu.Unlock()
	m.untilWiped = cmp.Or(m.untilWiped, m.failedSync)
}

// diskCause returns the fault because of which the node cannot trust its disk, or "". c.causesMu
// must be held.
func (c *exitCauses) diskCause() string {
	return cmp.Or(c.diskError, c.untilWiped)
}

// Properties of the incidents of a node.
const (
	noCrashText   = "No node panics or exits, unless an injected fault explains it."
	assertionText = "The server's own assertions hold."
)

// incident is a crash, an exit, a failed assertion or a necessary restart of a node. It is a
// violation unless it has a cause.
type incident struct {
	checker.Violation
	// cause names the kind of injected fault that explains the incident, such as "disk error", or is
	// "".
	cause string
}

// recordIncident stores an incident. If a fault explains the incident, recordIncident drops the
// stack and notes the cause in the node's log. The list needs no limit: it grows only with the
// node's starts and the assertions that fail in each. m.causesMu must be held.
func (m *Machine) recordIncident(in incident) {
	if in.cause != "" {
		in.Stack = ""
		m.log.NoteAction(in.Check + " explained by: " + in.cause)
	}
	in.Concerns.Nodes = []world.NodeID{world.NodeID(m.ID)}
	m.incidents = append(m.incidents, in)
}

// goPanicStatus is the exit status of a Go program after a panic or a fatal error of the runtime.
//
// A program may also choose this status itself, so it indicates a panic only together with a stack
// trace.
const goPanicStatus = "exit status 2"

// rustPanicStatus is the exit status of a Rust program after a panic of its main thread.
const rustPanicStatus = "exit status 101"

// classifyExit records the end of a process as an incident. killed is set if Ordeal was killing
// the process. In that case, the exit is recorded only if the process panicked before the kill.
func (m *Machine) classifyExit(status string, killed bool) {
	if killed && status != goPanicStatus {
		return
	}
	now := m.log.Now()
	output := m.log.Lines(serverlog.LogLinesMax) // a dump of all goroutines is long
	in, crashed := describeExit(m.Title(), status, serverlog.Texts(output), serverlog.FindLastWords(output, now))

	m.causesMu.Lock()
	defer m.causesMu.Unlock()
	in.At = now
	in.Guarantee = noCrashText
	in.Message = in.Headline
	// The first cause that applies explains the exit. An incident without a cause fails the run.
	in.cause = m.diskCause()
	switch {
	case in.cause != "":
	case !crashed && !m.cluster.ready.Load(): // the server may give up while its peers are not up yet
		in.cause = "first start"
	case status == simproc.HungStatus: // in real time, a loop that polls is harmless
		in.cause = hangCause
	case crashed: // the remaining causes explain only an orderly exit
	case m.served.Load():
		in.cause = cmp.Or(m.removal, m.orderlyExit, m.clockJump)
	default:
		// A server may refuse to start without its peers. If it never starts, the run fails later.
		in.cause = cmp.Or(m.removal, m.orderlyExit, "failed start")
	}
	if in.cause != "" {
		in.Check = known.KindExit
	}
	m.recordIncident(in)
}

// stackLinesMax bounds the lines of an incident's stack trace or last output.
const stackLinesMax = 60

var (
	// panicPattern matches the first line of a panic or a fatal error of Go, or of a panic of Rust.
	panicPattern = regexp.MustCompile(`^(panic: |fatal error: |SIG[A-Z]+: |thread '.*' .*panicked at )`)
	// fatalSignalPattern matches the status after a signal that a program causes itself: SIGILL,
	// SIGTRAP, SIGABRT, SIGBUS, SIGFPE or SIGSEGV. A shell exits with 128 plus the signal's number.
	fatalSignalPattern = regexp.MustCompile(`^signal: (segm|abort|bus|illegal|floating|trace)|^exit status 13[2-69]$`)
	// filePattern matches the second line of a Go stack frame, whose indentation the log has
	// dropped.
	filePattern = regexp.MustCompile(`(?m)^\S+\.(go|s):\d+`)
	// goroutinePattern matches the start of a goroutine's header, which may end with pprof labels.
	goroutinePattern = regexp.MustCompile(`^goroutine \d+ (gp=.* )?\[`)
)

// describeExit returns the incident for a process with the given exit status and output.
// crashed reports whether a panic or a fatal signal ended the process.
func describeExit(node, status string, output []string, words serverlog.LastWords) (in incident, crashed bool) {
	crashed = fatalSignalPattern.MatchString(status)
	stack := panicLines(output)
	mayHavePanicked := crashed || status == goPanicStatus || status == rustPanicStatus
	if stack != nil && mayHavePanicked {
		return describePanic(node, stack), true
	}

	prefix, reason := known.KindExit, words.Reason
	if crashed {
		prefix = known.KindPanic
		// A signal interrupts a program anywhere. An ordinary last line would split one bug into many findings.
		if len(serverlog.ErrorLines([]string{reason})) == 0 {
			reason = ""
		}
	}
	in.Check = strings.TrimSpace(fmt.Sprintf("%s: %s %s", prefix, status, serverlog.PlainWords(reason)))
	in.Heading = fmt.Sprintf("Unexpected exit of %s with %s", node, status)
	in.Headline = in.Heading + words.Quote(violations.HeadlineMax)
	in.Stack = "last output:\n" + strings.Join(serverlog.LastN(output, stackLinesMax), "\n") + "\n"
	return in, crashed
}

// describePanic returns the incident for the lines of a panic, the first of which has its message.
func describePanic(node string, stack []string) (in incident) {
	in.Stack = filePattern.ReplaceAllString(strings.Join(stack, "\n"), "\t$0") + "\n"
	in.Check = cmp.Or(runs.PanicSite(in.Stack), known.KindPanic+": "+serverlog.PlainWords(stack[0]))
	message := strings.TrimPrefix(stack[0], "panic: ")
	in.Heading = "Panic on " + node
	in.Headline = in.Heading + ": " + phrase.Clip(message, violations.HeadlineMax)
	return in
}

// panicLines returns the last panic in a process's output with the stack of the first goroutine, or
// nil. A server may have recovered from earlier panics.
func panicLines(output []string) []string {
	start := len(output) - 1
	for start >= 0 && !panicPattern.MatchString(output[start]) {
		start--
	}
	if start < 0 {
		return nil
	}
	for start > 0 && panicPattern.MatchString(output[start-1]) { // a deferred call has panicked again
		start--
	}

	lines := output[start:min(len(output), start+stackLinesMax)]
	goroutines := 0
	for i, l := range lines {
		if goroutinePattern.MatchString(l) {
			goroutines++
			if goroutines > 1 {
				return lines[:i]
			}
		}
	}
	return lines
}

// recentFaultElections is the number of election times for which a fault explains an orderly exit
// in a system with services.
const recentFaultElections = 2

// clockOffsetMin is the least offset of its clock that explains a node's exit. Synchronized clocks
// can differ by less.
const clockOffsetMin = 100 * time.Millisecond

// Incidents implements harness.Supervised.
func (v *Supervisor) Incidents(faults []world.FaultRecord) (found []checker.Violation, explained map[string]int) {
	explained = map[string]int{}
	for _, in := range slices.Concat(v.incidentsOfNodes(faults), v.handlerPanics(faults)) {
		if in.cause == "" {
			found = append(found, in.Violation)
		} else {
			explained[in.Check+" ("+in.cause+")"]++
		}
	}
	return append(found, v.alarms()...), explained
}

// Assertions implements harness.Supervised.
func (v *Supervisor) Assertions() []checker.CheckCount {
	reached := map[string]uint64{}
	for _, m := range v.cluster.nodes {
		m.causesMu.Lock()
		for message, n := range m.assertions {
			reached[message] += n
		}
		m.causesMu.Unlock()
	}
	return assertionChecks(reached)
}

// incidentsOfNodes returns the incidents of all nodes. A node that depends on another kind of node
// may exit when it loses contact, for example because its lease has expired. In a system with
// services, a recent disturbance of any node therefore explains an orderly exit. In any system, so does
// a stalled disk or a held goroutine of the node, which its watchdog cannot tell from a deadlock.
func (v *Supervisor) incidentsOfNodes(faults []world.FaultRecord) (all []incident) {
	for _, m := range v.cluster.nodes {
		m.causesMu.Lock()
		all = append(all, m.incidents...)
		m.causesMu.Unlock()
	}

	for i, in := range all {
		if in.cause != "" || !strings.HasPrefix(in.Check, known.KindExit) {
			continue
		}
		if cause := v.cluster.recordedCause(in, faults); cause != "" {
			all[i].Check, all[i].cause = known.KindExit, cause
		}
	}
	return all
}

// recordedCause returns the cause of an orderly exit that the record of faults shows, or "".
func (s *Cluster) recordedCause(in incident, faults []world.FaultRecord) string {
	isStall := func(i world.Impairment) bool {
		return i.Kind == world.DiskImpaired && i.Halts && in.follows(i, s.params.RecoveryLimit)
	}
	// An exit after the release is not excused, because it may reveal the damage of a race.
	isHold := func(i world.Impairment) bool {
		return i.Kind == world.NodeDisturbed && i.Halts && in.follows(i, exitLagMax)
	}
	disturbs := func(f world.FaultRecord) bool { return s.disturbsNodes(f, in.At) }
	switch {
	case hasImpairment(faults, isStall):
		return "disk stall"
	case hasImpairment(faults, isHold):
		return "held goroutine"
	case len(s.services()) > 0 && slices.ContainsFunc(faults, disturbs):
		return "fault in a system with services"
	}
	return ""
}

// hasImpairment reports whether any fault has a matching impairment.
func hasImpairment(faults []world.FaultRecord, match func(world.Impairment) bool) bool {
	return slices.ContainsFunc(faults, func(f world.FaultRecord) bool { return slices.ContainsFunc(f.Impairments, match) })
}

const (
	// watchdogMin is the time for which work must have been delayed before that explains an incident.
	// Random pauses of goroutines are as long, and explain nothing.
	watchdogMin = 256 * time.Millisecond
	// exitLagMax bounds the time from the stop of a node, which ends its holds, to its incident.
	exitLagMax = time.Microsecond
)

// follows reports whether an impairment had delayed the incident's node for watchdogMin, and had ended
// at most lag before the incident.
func (in incident) follows(i world.Impairment, lag time.Duration) bool {
	size, _ := i.Size()
	delay := min(size, in.At.Sub(i.From()))
	return slices.Contains(in.Concerns.Nodes, i.Node) && delay >= watchdogMin && in.At.Sub(i.To()) <= lag
}

// negligibleDivisor divides the election time to give a delay that no node notices.
const negligibleDivisor = 128

// disturbsNodes reports whether a fault may have made a node lose contact shortly before a time.
func (s *Cluster) disturbsNodes(f world.FaultRecord, at world.Time) bool {
	election := s.params.Election
	return slices.ContainsFunc(f.Impairments, func(i world.Impairment) bool {
		switch {
		case i.Kind == world.ClientImpaired, i.Mild && i.Bounded, !i.Exceeds(election / negligibleDivisor):
			return false
		case f.ChangesVersion && !s.isService(i.Node): // an old node may exit once it hears from a new one
			return false
		}
		return i.During(at.Add(-recentFaultElections*election), at)
	})
}

// isService reports whether a node is one of the services.
func (s *Cluster) isService(n world.NodeID) bool {
	return slices.ContainsFunc(s.services(), func(m *Machine) bool { return world.NodeID(m.ID) == n })
}

// hangCause is the cause of an exit that the watchdog of the simulation has forced.
const hangCause = "watchdog of the simulation"

// CheckHangs returns an error if a node has kept simulated time from passing. That may be an endless
// loop as well as harmless polling, so the run can neither fail nor pass.
func (v *Supervisor) CheckHangs() error {
	if slices.ContainsFunc(v.incidentsOfNodes(nil), func(in incident) bool { return in.cause == hangCause }) {
		return errors.New("a node kept simulated time from passing, and was ended; its log has the goroutines")
	}
	return nil
}

// HasCrashed reports whether a panic or an assertion of a node has failed the run.
func (v *Supervisor) HasCrashed() bool {
	return slices.ContainsFunc(v.incidentsOfNodes(nil), func(in incident) bool {
		return in.cause == "" && !strings.HasPrefix(in.Check, known.KindExit)
	})
}
