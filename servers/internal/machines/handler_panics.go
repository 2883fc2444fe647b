package machines

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/harness/known"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

// Package net/http recovers from the panic of a handler, logs it, and closes the connection. The
// process survives, and the client sees only an unknown outcome, so no other check would notice the
// bug. A handler that aborts on purpose panics with http.ErrAbortHandler, which is not logged.

// handlerPanicText is part of the first line of such a panic. It is much faster to find than the pattern.
const handlerPanicText = ": panic serving "

// handlerPanicPattern matches that line. Its group is the value of the panic.
var handlerPanicPattern = regexp.MustCompile(`\bhttp2?` + handlerPanicText + `\S+: (.*)`)

// handlerPanics returns the panics of the handlers of all nodes. For each node, they end with the first
// one that no fault explains.
func (v *Supervisor) handlerPanics(faults []world.FaultRecord) (all []incident) {
	for _, m := range v.cluster.nodes {
		all = append(all, v.handlerPanicsIn(m, m.log.Since(0), faults)...)
	}
	return all
}

// handlerPanicsIn is like handlerPanics, for the log of one node.
func (v *Supervisor) handlerPanicsIn(m *Machine, lines []nodelog.Line, faults []world.FaultRecord) (all []incident) {
	node := world.NodeID(m.ID)
	for {
		in, found := firstHandlerPanic(m.Title(), lines)
		if !found {
			return all
		}
		in.Concerns.Nodes = []world.NodeID{node}
		if !in.followsBadDisk(faults, v.cluster.params.RecoveryLimit) && !v.cluster.wasSurvivor(node, in.At) {
			return append(all, in)
		}
		in.Check, in.cause, in.Stack = known.KindPanic, "disk fault", ""
		all = append(all, in)
		lines = lines[slices.IndexFunc(lines, isHandlerPanic)+1:]
	}
}

// isHandlerPanic reports whether a line is the first one of the panic of a handler.
func isHandlerPanic(l nodelog.Line) bool {
	return strings.Contains(l.Text, handlerPanicText) && handlerPanicPattern.MatchString(l.Text)
}

// firstHandlerPanic returns the first panic of a handler in the log of the named node.
func firstHandlerPanic(node string, lines []nodelog.Line) (_ incident, found bool) {
	start := slices.IndexFunc(lines, isHandlerPanic)
	if start < 0 {
		return incident{}, false
	}
	stack := []string{"panic: " + handlerPanicPattern.FindStringSubmatch(lines[start].Text)[1]}
	for i := start + 1; i < min(len(lines), start+stackLinesMax); i++ {
		stack = append(stack, lines[i].Text)
		if isLastLine := strings.HasPrefix(lines[i-1].Text, "created by "); isLastLine {
			break
		}
	}
	in := describePanic(node, stack)
	in.At, in.Guarantee, in.Message = lines[start].At, noCrashText, in.Headline
	return in, true
}

// followsBadDisk reports whether the incident's node has had errors of its disk or damaged data, or a
// long delay of its syncs that had ended at most lag before the incident.
func (in incident) followsBadDisk(faults []world.FaultRecord, lag time.Duration) bool {
	return hasImpairment(faults, func(i world.Impairment) bool {
		if i.Kind != world.DiskImpaired && i.Kind != world.DataDamaged {
			return false
		}
		if _, onlyDelays := i.Size(); onlyDelays {
			return in.follows(i, lag)
		}
		return slices.Contains(in.Concerns.Nodes, i.Node) && i.From() <= in.At
	})
}
