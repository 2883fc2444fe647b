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
	"ordeal/harness/runs"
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
func (rp *Replayer) checkInspectFlags() (err error) {
	f := &rp.inspect
	switch {
	case f.At != "" && !f.IsRequested():
		return runs.Usagef("-at does not apply without -print; remove it, or use the command debug")
	case !f.IsRequested():
		return nil
	case rp.recordedCase != nil:
		return runs.Usagef("%s is a case, which has no exact run; replay it first, and use the directory of the "+
			"attempt that fails", rp.ReplayPath)
	case rp.recorded.TraceHash == "" && rp.recorded.HistoryHash != "":
		return runs.Usagef("%s ran in real time, so it cannot be repeated exactly; for a server in Go, find the "+
			"failure again with -simulated", rp.ReplayPath)
	case len(rp.overrides) > 0:
		return runs.Usagef("-%s would change the run that is to be observed; remove it", rp.overrides[0])
	}
	if rp.stop, err = rp.chooseStop(); err != nil {
		return err
	}
	if rp.dlv, err = delve.Find(); err != nil {
		return runs.Usagef("%w", err)
	}
	return nil
}

// replayObserved repeats the recorded run with a debugger or print statements, and compares the two
// runs. Unlike a plain replay, it never performs attempts of a case.
func (rp *Replayer) replayObserved(ctx context.Context) (_ checker.Verdict, err error) {
	f := &rp.inspect
	if rp.Executor == nil || rp.Wall {
		return "", runs.Usagef("the nodes of this run are not in simulated processes of their own, so no debugger " +
			"can hold them; start this program's replay under `dlv exec` instead")
	}
	observed, err := rp.observedBuild(ctx)
	if err != nil {
		return "", err
	}
	if observed != rp.Searcher {
		defer func() { err = errors.Join(err, observed.Close()) }()
	}

	c := rp.Config
	c.Out = filepath.Join(rp.ReplayPath, runs.ReplayDir)
	c.Inspection = runs.NewInspection(rp.recorded)
	run := rp.runWithPrints
	if f.Debugs {
		run = rp.runWithDebugger
	}
	s, err := run(ctx, observed, c)
	if err != nil {
		return "", err
	}
	if rp.JSON {
		return rp.reportReplay(ctx, s)
	}
	fmt.Fprintf(rp.Stdout, "replayed %s: %s\n", s.Title(), s.Outcome())
	result, verdict := rp.compare(s)
	rp.printAgreement(result)
	return verdict, nil
}

// observedBuild returns the searcher for an observed run. A seed belongs to one build, so that is the recorded
// one if possible. The caller must close a searcher other than rp.
func (rp *Replayer) observedBuild(ctx context.Context) (*Searcher, error) {
	changed := len(rp.recorded.Build.Files) > 0 && rp.verifier().hasChanged(rp.recorded)
	if rp.OpenDebugBuild != nil {
		if changed {
			rp.Console.Line("warning: the build differs from the recorded one, so the run may differ too")
		}
		executor, err := rp.OpenDebugBuild(ctx)
		if err != nil {
			return nil, err
		}
		return rp.withExecutor(executor, rp.Subject), nil
	}
	if !changed {
		return rp.Searcher, nil
	}
	old, err := rp.verifier().onRecordedBuild(rp.recorded)
	if err != nil {
		rp.Console.Line("warning: the run may differ from the recorded one, because %v", err)
		return rp.Searcher, nil
	}
	rp.Console.Line("Ordeal or the tested code has changed since the run, so its recorded executables are used; " +
		"line numbers are those of that time")
	return old, nil
}

// printsAfterFailure is the time after a failure for which print statements continue, unless they begin later.
const printsAfterFailure = 15 * time.Millisecond

// runWithPrints performs a run with the print statements, and adds their lines to its logs and to the output.
func (rp *Replayer) runWithPrints(ctx context.Context, on *Searcher, c runs.Config) (*runs.Summary, error) {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	hold := &runs.Hold{At: rp.stop.At}
	if failedAt := c.Inspection.FailedAt; failedAt > rp.stop.At {
		hold.Until = failedAt.Add(printsAfterFailure)
	}
	printer := delve.NewPrinter(rp.dlv, rp.inspect.Prints, cmp.Or(hold.Until, report.Open).Seconds(), abort)
	c.Inspection.Hold = hold
	c.Inspection.Attach = func(p runs.HeldProcess) error {
		return asUsage("-print", printer.Attach(delve.Process(p)))
	}
	c.OnProgress = func(p runs.Progress) { rp.Console.Status(fmt.Sprintf("replaying, %.0f s", p.VirtualS)) }
	s, runErr := on.Run(ctx, c)
	printed, warnings, err := printer.Wait()
	rp.Console.Done()
	if err := cmp.Or(asUsage("-print", err), runErr); err != nil {
		return nil, err
	}

	lines := xslices.Map(printed, func(p delve.Printed) nodelog.Line {
		at := world.Time(math.Round(p.Seconds * float64(time.Second)))
		return nodelog.Line{At: at, Node: p.Node, Event: report.PrintEvent, Text: secret.Text(p.Text())}
	})
	if !rp.JSON {
		for _, row := range delve.Table(printed, s.Times.Failure.Seconds()) {
			fmt.Fprintln(rp.Stdout, secret.Text(row))
		}
	}
	for _, warning := range warnings {
		rp.Console.Line("%s", warning)
	}
	return s, runs.AddLogLines(c.Out, lines)
}

// asUsage returns an error of a debugger as a usage error about a flag or a command, or nil for nil.
func asUsage(about string, err error) error {
	if err == nil {
		return nil
	}
	return runs.Usagef("%s: %w", about, err)
}

const (
	// crashLocation is where an actor stops that is about to panic. The simulator recovers from that panic.
	crashLocation = "runtime.gopanic"
	// noticeDelayMax bounds the time in which the harness of simulated processes notices what a node has done.
	noticeDelayMax = 50 * time.Millisecond
)

// runWithDebugger performs a run, during which the user debugs one process.
func (rp *Replayer) runWithDebugger(ctx context.Context, on *Searcher, c runs.Config) (*runs.Summary, error) {
	stop := rp.stop
	session := delve.Session{Delve: rp.dlv, Break: rp.inspect.BreakAt, Listen: rp.inspect.Listen}
	session.Stdin = os.Stdin
	session.Stdout = rp.Stdout
	session.AtCrash = stop.Crash
	if stop.Crash && !rp.SimulatesProcesses {
		session.Break = cmp.Or(session.Break, crashLocation)
	}
	atFailure := rp.inspect.At == "" || rp.inspect.At == AtFailure
	if atFailure && rp.SimulatesProcesses {
		stop.At = max(0, stop.At.Add(-noticeDelayMax))
	}
	holdAt := stop.At
	if b := rp.recorded.Breakpoint; atFailure && session.Break == "" && b.Function != "" {
		session.Break, session.Caller = b.Function, b.Line
		holdAt = 0
	}

	runEnded := make(chan struct{})
	wait := func() error { return fmt.Errorf("%s has no process from then on", stop.Node) }
	c.Inspection.Hold = &runs.Hold{At: holdAt, Node: stop.Node}
	c.Inspection.Attach = func(p runs.HeldProcess) error {
		if p.Node == "" {
			session.Node = stop.Node
		}
		session.Stopped = func(seconds float64, address string) {
			rp.printWelcome(describeStop(stop.Node, seconds), session, p, address)
		}
		waitForUser, err := session.Start(ctx, delve.Process(p), runEnded)
		if err == nil {
			wait = waitForUser
		}
		return asUsage("debug", err)
	}
	rp.Console.Line("replaying until %s", describeStop(stop.Node, stop.At.Seconds()))
	s, err := on.Run(ctx, c)
	close(runEnded)
	if err := cmp.Or(err, asUsage(describeStop(stop.Node, stop.At.Seconds()), wait()), ctx.Err()); err != nil {
		return nil, err
	}
	return s, nil
}

// printWelcome tells the user where the process p has stopped, and what a simulation adds to Delve.
func (rp *Replayer) printWelcome(where string, session delve.Session, p runs.HeldProcess, address string) {
	w := rp.Stdout
	fmt.Fprintf(w, "stopped %s; simulated time stands still until you continue\n", where)
	switch {
	case session.AtCrash && rp.inspect.BreakAt == "":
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
	if p.Node != "" && rp.recorded.Attempted() > 0 {
		fmt.Fprintln(w, "the session ends if a fault kills the process; for the next one, add a later -at")
	}
	fmt.Fprintln(w, "to go back, quit and add -at=TIME, and perhaps -break=FILE:LINE")
	if address != "" {
		fmt.Fprintf(w, "Delve listens at %s; attach your editor there, or run: dlv connect %[1]s\n", address)
		fmt.Fprintln(w, "to finish, remove your breakpoints and continue, or press Ctrl-C here")
	}
}
