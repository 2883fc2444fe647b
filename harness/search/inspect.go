package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/internal/delve"
	"ordeal/internal/nodelog"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// InspectFlags holds the values of -print and of the flags of the command debug.
type InspectFlags struct {
	// Debugs is set for the command debug.
	Debugs bool
	// At is the number of a step, a time, AtFailure or "".
	At string
	// Node, BreakAt and Listen select the node, the location and the address of a debugger; each may be "".
	Node, BreakAt, Listen string
	// Prints holds the print statements.
	Prints []delve.Print
}

// IsRequested reports whether the user wants to observe exactly the recorded run, which requires Delve.
func (f *InspectFlags) IsRequested() bool { return f.Debugs || len(f.Prints) > 0 }

// checkInspectFlags returns a usage error if the recorded run cannot be observed as the flags request. It
// finds Delve, so that a missing one is reported before anything is built.
func (d *Replayer) checkInspectFlags() (err error) {
	f := &d.inspect
	switch {
	case f.At != "" && !f.IsRequested():
		return harness.Usagef("-at does not apply without -print; remove it, or use the command debug")
	case !f.IsRequested():
		return nil
	case d.recordedCase != nil:
		return harness.Usagef("%s is a case, which has no exact run; replay it first, and use the directory of the "+
			"attempt that fails", d.ReplayPath)
	case d.recorded.TraceHash == "" && d.recorded.HistoryHash != "":
		return harness.Usagef("%s ran in real time, so it cannot be repeated exactly; for a server in Go, find the "+
			"failure again with -simulated", d.ReplayPath)
	case len(d.overrides) > 0:
		return harness.Usagef("-%s would change the run that is to be observed; remove it", d.overrides[0])
	}
	if d.stop, err = d.chooseStop(); err != nil {
		return err
	}
	if d.dlv, err = delve.Find(); err != nil {
		return harness.Usagef("%w", err)
	}
	return nil
}

// replayObserved repeats the recorded run with a debugger or print statements, and compares the two
// runs. Unlike a plain replay, it never performs attempts of a case.
func (d *Replayer) replayObserved(ctx context.Context) (_ checker.Verdict, err error) {
	f := &d.inspect
	if d.Executor == nil || d.Wall {
		return "", harness.Usagef("the nodes of this run are not in simulated processes of their own, so no debugger " +
			"can hold them; start this program's replay under `dlv exec` instead")
	}
	observed, err := d.observedBuild(ctx)
	if err != nil {
		return "", err
	}
	if observed != d.Searcher {
		defer func() { err = errors.Join(err, observed.Close()) }()
	}

	c := d.Config
	c.Out = filepath.Join(d.ReplayPath, harness.ReplayDir)
	c.Inspection = harness.NewInspection(d.recorded)
	run := d.runWithPrints
	if f.Debugs {
		run = d.runWithDebugger
	}
	s, err := run(ctx, observed, c)
	if err != nil {
		return "", err
	}
	if d.JSON {
		return d.reportReplay(ctx, s)
	}
	fmt.Fprintf(d.Stdout, "replayed %s: %s\n", s.Title(), s.Outcome())
	result, verdict := d.compare(s)
	d.printAgreement(result)
	return verdict, nil
}

// observedBuild returns the searcher for an observed run. A seed belongs to one build, so that is the recorded
// one if possible. The caller must close a searcher other than d.
func (d *Replayer) observedBuild(ctx context.Context) (*Searcher, error) {
	changed := len(d.recorded.Build.Files) > 0 && d.verifier().hasChanged(d.recorded)
	if d.OpenDebugBuild != nil {
		if changed {
			d.Console.Line("warning: the build differs from the recorded one, so the run may differ too")
		}
		executor, err := d.OpenDebugBuild(ctx)
		if err != nil {
			return nil, err
		}
		return d.withExecutor(executor, d.Subject), nil
	}
	if !changed {
		return d.Searcher, nil
	}
	old, err := d.verifier().onRecordedBuild(d.recorded)
	if err != nil {
		d.Console.Line("warning: the run may differ from the recorded one, because %v", err)
		return d.Searcher, nil
	}
	d.Console.Line("Ordeal or the server has changed since the run, so its recorded executables are used; " +
		"line numbers are those of that time")
	return old, nil
}

// printsAfterFailure is the time after a failure for which print statements continue, unless they begin later.
const printsAfterFailure = 15 * time.Millisecond

// runWithPrints performs a run with the print statements, and adds their lines to its logs and to the output.
func (d *Replayer) runWithPrints(ctx context.Context, on *Searcher, c harness.Config) (*harness.Summary, error) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	hold := &harness.Hold{At: d.stop.At}
	if failedAt := c.Inspection.FailedAt; failedAt > d.stop.At {
		hold.Until = failedAt.Add(printsAfterFailure)
	}
	printer := delve.NewPrinter(d.dlv, d.inspect.Prints, cmp.Or(hold.Until, report.Open).Seconds(), abort)
	c.Inspection.Hold = hold
	c.Inspection.Attach = func(p harness.HeldProcess) error {
		return asUsage("-print", printer.Attach(delve.Process(p)))
	}
	c.OnProgress = func(p harness.Progress) { d.Console.Status(fmt.Sprintf("replaying, %.0f s", p.VirtualS)) }
	s, runErr := on.Run(ctx, c)
	printed, warnings, err := printer.Wait()
	d.Console.Done()
	if err := cmp.Or(asUsage("-print", err), runErr); err != nil {
		return nil, err
	}

	lines := xslices.Map(printed, func(p delve.Printed) nodelog.Line {
		at := world.Time(math.Round(p.Seconds * float64(time.Second)))
		return nodelog.Line{At: at, Node: p.Node, Event: report.PrintEvent, Text: secret.Text(p.Text())}
	})
	if !d.JSON {
		for _, row := range delve.Table(printed, s.Times.Failure.Seconds()) {
			fmt.Fprintln(d.Stdout, secret.Text(row))
		}
	}
	for _, warning := range warnings {
		d.Console.Line("%s", warning)
	}
	return s, harness.AddLogLines(c.Out, lines)
}

// asUsage returns an error of a debugger as a usage error about a flag or a command, or nil for nil.
func asUsage(about string, err error) error {
	if err == nil {
		return nil
	}
	return harness.Usagef("%s: %w", about, err)
}

const (
	// crashLocation is where an actor stops that is about to panic. The simulator recovers from that panic.
	crashLocation = "runtime.gopanic"
	// noticeDelayMax bounds the time in which the harness of simulated processes notices what a node has done.
	noticeDelayMax = 50 * time.Millisecond
)

// runWithDebugger performs a run, during which the user debugs one process.
func (d *Replayer) runWithDebugger(ctx context.Context, on *Searcher, c harness.Config) (*harness.Summary, error) {
	stop := d.stop
	session := delve.Session{Delve: d.dlv, Break: d.inspect.BreakAt, Listen: d.inspect.Listen}
	session.Stdin = os.Stdin
	session.Stdout = d.Stdout
	session.AtCrash = stop.Crash
	if stop.Crash && !d.SimulatesProcesses {
		session.Break = cmp.Or(session.Break, crashLocation)
	}
	atFailure := d.inspect.At == "" || d.inspect.At == AtFailure
	if atFailure && d.SimulatesProcesses {
		stop.At = max(0, stop.At.Add(-noticeDelayMax))
	}
	holdAt := stop.At
	if b := d.recorded.Breakpoint; atFailure && session.Break == "" && b.Function != "" {
		session.Break, session.Caller = b.Function, b.Line
		holdAt = 0
	}

	runEnded := make(chan struct{})
	wait := func() error { return fmt.Errorf("%s has no process from then on", stop.Node) }
	c.Inspection.Hold = &harness.Hold{At: holdAt, Node: stop.Node}
	c.Inspection.Attach = func(p harness.HeldProcess) error {
		if p.Node == "" {
			session.Node = stop.Node
		}
		session.Stopped = func(seconds float64, address string) {
			d.printWelcome(describeStop(stop.Node, seconds), session, p, address)
		}
		waitForUser, err := session.Start(ctx, delve.Process(p), runEnded)
		if err == nil {
			wait = waitForUser
		}
		return asUsage("debug", err)
	}
	d.Console.Line("replaying until %s", describeStop(stop.Node, stop.At.Seconds()))
	s, err := on.Run(ctx, c)
	close(runEnded)
	if err := cmp.Or(err, asUsage(describeStop(stop.Node, stop.At.Seconds()), wait()), ctx.Err()); err != nil {
		return nil, err
	}
	return s, nil
}

// printWelcome tells the user where the process p has stopped, and what a simulation adds to Delve.
func (d *Replayer) printWelcome(where string, session delve.Session, p harness.HeldProcess, address string) {
	w := d.Stdout
	fmt.Fprintf(w, "stopped %s; simulated time stands still until you continue\n", where)
	switch {
	case session.AtCrash && d.inspect.BreakAt == "":
		fmt.Fprintln(w, "the node is crashing; `bt` lists the frames, and `frame N` selects one")
		fmt.Fprintln(w, "if arguments are unreadable, quit and add -break=FILE:LINE of the caller, "+
			"or replay with -print")
	case session.Break == "" && p.Node != "":
		fmt.Fprintln(w, "all its goroutines are waiting; list them with `goroutines`, "+
			"or set a breakpoint and `continue`")
	}
	if p.Node == "" {
		fmt.Fprintln(w, `all nodes share this process; conditions can use sim.Node == "s1" and sim.Seconds > 11.3`)
	} else {
		fmt.Fprintln(w, "conditions can use the simulated time: break FILE:LINE if sim.Seconds > 11.3")
	}
	if p.Node != "" && d.recorded.Attempted() > 0 {
		fmt.Fprintln(w, "the session ends if a fault kills the process; for the next one, add a later -at")
	}
	fmt.Fprintln(w, "to go back, quit and add -at=TIME, and perhaps -break=FILE:LINE")
	if address != "" {
		fmt.Fprintf(w, "Delve listens at %s; attach your editor there, or run: dlv connect %[1]s\n", address)
		fmt.Fprintln(w, "to finish, remove your breakpoints and continue, or press Ctrl-C here")
	}
}
