package driver

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/internal/delve"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The commands that repeat a recorded run.
const (
	replayCommand = "replay"
	debugCommand  = "debug"
)

// atFailure is the value of -at for the moment just before the failure.
const atFailure = "failure"

// inspectFlags holds the flags with which a replay observes more, and those of the command debug.
type inspectFlags struct {
	// debugs is set for the command debug.
	debugs bool
	// at is the number of a step, a time, atFailure or "".
	at string
	// node, breakAt and listen select the node, the location and the address of a debugger; each may be "".
	node, breakAt, listen string
	prints                []delve.Print
	capture               string
	// dlv is the path of Delve, once the flags are known to need it.
	dlv string
}

// The names of the flags that only a replay has, and of those of the command debug.
var (
	observingFlags = []string{"print", "at", "capture"}
	debugFlags     = []string{"at", "node", "break", "listen"}
)

// defineInspectFlags defines those of the named flags that the system does not have itself.
func (d commandLine) defineInspectFlags(names []string) {
	f := &d.inspect
	all := flag.NewFlagSet("", flag.ContinueOnError)
	all.Func("print", "print values whenever a node reaches a line, without changing the run; the `statement` is "+
		"'FILE:LINE EXPRESSION, ... [if CONDITION]'; may be repeated; requires Delve",
		func(text string) error {
			print, err := delve.ParsePrint(text)
			f.prints = append(f.prints, print)
			return err
		})
	all.StringVar(&f.at, "at", "", "`moment` at which to begin: the number of a step of the report, a time such as 11.3s, or "+
		atFailure)
	all.StringVar(&f.capture, "capture", "", "write the packets between simulated servers to this `file`, for Wireshark")
	all.StringVar(&f.node, "node", "", "`name` of the node to debug; the default is the one that the step concerns")
	all.StringVar(&f.breakAt, "break", "", "continue from that moment until the node reaches this `location`, "+
		"which is FILE:LINE or a function")
	all.StringVar(&f.listen, "listen", "", "wait for an editor at this `address`, such as 127.0.0.1:2345, "+
		"instead of opening a terminal")
	for _, name := range names {
		if defined := all.Lookup(name); d.FlagSet.Lookup(name) == nil {
			d.FlagSet.Var(defined.Value, name, defined.Usage)
		}
	}
}

// DebugFlagList returns the flags that the command debug accepts.
func (d *Driver) DebugFlagList() FlagList {
	d.commandLine().defineInspectFlags(debugFlags)
	return FlagList{FlagSet: d.FlagSet, Groups: []FlagGroup{{Title: "Flags", Names: debugFlags}}}
}

// Debugs reports whether the command is debug.
func (d *Driver) Debugs() bool { return d.inspect.debugs }

// AcceptsEditor reports whether a debugger must be reachable from this machine's network.
func (d *Driver) AcceptsEditor() bool { return d.inspect.listen != "" }

// needsDebugger reports whether the replay attaches Delve to processes.
func (f *inspectFlags) needsDebugger() bool { return f.debugs || len(f.prints) > 0 }

// isRequested reports whether the user wants to observe exactly the recorded run.
func (f *inspectFlags) isRequested() bool { return f.needsDebugger() || f.capture != "" }

// checkInspectFlags returns a usage error if the recorded run cannot be observed as the flags request. It
// finds Delve, so that a missing one is reported before anything is built.
func (d replayer) checkInspectFlags() (err error) {
	f := &d.inspect
	switch {
	case f.at != "" && !f.needsDebugger():
		return harness.Usagef("-at does not apply without -print; remove it, or use the command debug")
	case !f.isRequested():
		return nil
	case d.recordedCase != nil:
		return harness.Usagef("%s is a case, which has no exact run; replay it first, and use the directory of the "+
			"attempt that fails", d.ReplayPath)
	case d.recorded.TraceHash == "" && d.recorded.HistoryHash != "":
		return harness.Usagef("%s ran in real time, so it cannot be repeated exactly; for a server in Go, find the "+
			"failure again with -simulated", d.ReplayPath)
	case wouldLoseData(f.capture):
		return harness.Usagef("-capture would overwrite %s; remove that file, or use a name that ends in .pcap", f.capture)
	case len(d.overrides) > 0:
		return harness.Usagef("-%s would change the run that is to be observed; remove it", d.overrides[0])
	}
	if err := RejectFlags(d.FlagSet, true, "while a run is observed", "shrink", "repeat"); err != nil {
		return err
	}
	if !f.needsDebugger() {
		return nil
	}
	if _, err := d.chosenMoment(); err != nil {
		return err
	}
	if f.dlv, err = delve.Find(); err != nil {
		return harness.Usagef("%w", err)
	}
	return nil
}

// wouldLoseData reports whether path is a regular file with contents that is not named like a capture.
func wouldLoseData(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() > 0 && filepath.Ext(path) != ".pcap"
}

// chosenMoment returns the moment that the flags select. Without -at, print statements begin with the run, and
// a debugger stops at the point of no return, or else just before the failure.
func (d replayer) chosenMoment() (m report.Moment, err error) {
	f := &d.inspect
	page, err := harness.ReadReportData(d.ReplayPath)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return m, harness.Usagef("%w", err)
	}
	if err != nil && f.debugs && d.recorded.Verdict == checker.FAIL && f.node == "" {
		return m, errNoDetails(d.ReplayPath)
	}
	page.Verdict = d.recorded.Verdict
	failure := page.FailureMoment()
	step, notStep := strconv.Atoi(f.at)
	at, notTime := time.ParseDuration(f.at)
	switch {
	case f.at == "" && !f.debugs:
	case (f.at == "" || f.at == atFailure) && failure.At == 0:
		return m, harness.Usagef("the run in %s has no failure with a known time; choose a time with -at", d.ReplayPath)
	case f.at == "":
		m = page.NoReturnMoment()
	case f.at == atFailure:
		m = failure
	case notStep == nil && step != 0:
		if m, err = page.StepMoment(step); err != nil {
			return m, harness.Usagef("-at=%d %w; for a time, add its unit: -at=%[1]ds", step, err)
		}
	case notTime != nil || at < 0 || (d.recorded.HasRecords() && at.Seconds() > d.recorded.VirtualS):
		return m, harness.Usagef("-at=%s: want the number of a step, a time from 0s to %.3fs, or %s",
			f.at, d.recorded.VirtualS, atFailure)
	default:
		m = report.Moment{At: world.Time(at), Node: failure.Node}
	}
	if !f.debugs {
		return m, nil
	}
	if f.node != "" && f.node != m.Node {
		m = report.Moment{At: m.At, Node: f.node}
	}
	names := xslices.Map(page.Nodes, func(n report.Node) string { return n.Name })
	switch {
	case m.Node == "":
		return m, harness.Usagef("choose a node with -node")
	case f.node != "" && len(names) > 0 && !slices.Contains(names, f.node):
		return m, harness.Usagef("unknown node %q %s", f.node, Suggest(f.node, names))
	}
	m.Line = cmp.Or(f.breakAt, m.Line)
	return m, nil
}

// describeMoment returns a phrase such as "s2 at 11.300000 s".
func describeMoment(node string, seconds float64) string {
	return strings.TrimSpace(fmt.Sprintf("%s at %.6f s", node, seconds))
}
