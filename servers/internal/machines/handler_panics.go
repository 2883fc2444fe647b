package machines

import (
	"regexp"
	"slices"
	"strings"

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

// handlerPanics returns the first panic of a handler of each node, if it has had any.
func (v *Supervisor) handlerPanics(faults []world.FaultRecord) (all []incident) {
	for _, m := range v.cluster.nodes {
		in, found := firstHandlerPanic(m.Title(), m.log.Since(0))
		if !found {
			continue
		}
		node := world.NodeID(m.ID)
		in.Concerns.Nodes = []world.NodeID{node}
		if hadBadDisk(faults, node, in.At) || v.cluster.wasSurvivor(node, in.At) {
			in.Check, in.cause = known.KindPanic, "disk fault"
		}
		all = append(all, in)
	}
	return all
}

// firstHandlerPanic returns the first panic of a handler in the log of the named node.
func firstHandlerPanic(node string, lines []nodelog.Line) (_ incident, found bool) {
	start := slices.IndexFunc(lines, func(l nodelog.Line) bool {
		return strings.Contains(l.Text, handlerPanicText) && handlerPanicPattern.MatchString(l.Text)
	})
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

// hadBadDisk reports whether a fault had impaired the disk or the data of a node by some time.
func hadBadDisk(faults []world.FaultRecord, node world.NodeID, at world.Time) bool {
	for _, f := range faults {
		for _, i := range f.Impairments {
			if (i.Kind == world.DiskImpaired || i.Kind == world.DataDamaged) && i.Node == node && i.From() <= at {
				return true
			}
		}
	}
	return false
}
