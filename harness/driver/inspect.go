package driver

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
	"ordeal/internal/xslices"
	"ordeal/world"
)

// replayObserved repeats the recorded run with a debugger, print statements or a capture, and compares the two
// runs. Unlike a plain replay, it never performs attempts of a case.
func (d replayer) replayObserved(ctx context.Context) (_ checker.Verdict, err error) {
	f := &d.inspect
	if f.capture != "" && !d.Captures {
		return "", harness.Usagef("-capture does not apply to nodes without sockets; their messages are in %s",
			filepath.Join(d.ReplayPath, harness.MessagesFile))
	}
	if d.Executor == nil || d.Wall {
		return "", harness.Usagef("the nodes of this run are not in simulated processes of their own, so no debugger " +
			"can hold them; start this program's replay under `dlv exec` instead")
	}
	if f.debugs && f.at == "" {
		if err := d.locateNoReturn(ctx); err != nil {
			return "", err
		}
	}
	observed, err := d.observedBuild(ctx)
	if err != nil {
		return "", err
	}
	if observed != d.Driver {
		defer func() { err = errors.Join(err, observed.Close()) }()
	}

	c := d.Config
	c.Out = filepath.Join(d.ReplayPath, harness.ReplayDir)
	if c.Inspection, err = harness.NewInspection(d.ReplayPath, d.recorded); err != nil {
		return "", err
	}
	c.Inspection.Capture = f.capture
	var s *harness.Summary
	switch {
	case f.debugs:
		s, err = d.runWithDebugger(ctx, observed, c)
	case len(f.prints) > 0:
		s, err = d.runWithPrints(ctx, observed, c)
	default:
		s, err = observed.Run(ctx, c)
	}
	if err != nil {
		return "", err
	}
	if f.capture != "" {
		d.Console.Line("capture: %s", f.capture)
	}
	if d.JSON {
		return d.reportReplay(ctx, s)
	}
	fmt.Fprintf(d.Stdout, "replayed %s: %s\n", s.Title(), s.Verdict)
	result, verdict := d.compare(s)
	d.printAgreement(result)
	return verdict, nil
}

// locateNoReturn prints the point of no return of the recorded run, and first searches it if necessary.
func (d replayer) locateNoReturn(ctx context.Context) error {
	s := d.recorded
	if s.Futures == nil && hasFutures(s) && !s.Edited && !d.verifier().hasChanged(s) {
		d.Console.Line("searching the point of no return in up to %d runs (-at=%s skips this)", futuresMax, atFailure)
		s.Config = d.withUnrecorded(s.Config)
		s.RunDir = d.ReplayPath
		if err := d.findNoReturn(ctx, s); err != nil {
			return err
		}
	}
	if s.Futures != nil {
		d.Console.Line("%s", describeNoReturn(s))
	}
	return nil
}

// observedBuild returns the driver for an observed run. A seed belongs to one build, so that is the recorded
// one if possible. The caller must close a driver other than d.
func (d replayer) observedBuild(ctx context.Context) (*Driver, error) {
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
		return d.Driver, nil
	}
	old, err := d.verifier().onRecordedBuild(d.recorded)
	if err != nil {
		d.Console.Line("warning: the run may differ from the recorded one, because %v", err)
		return d.Driver, nil
	}
	d.Console.Line("Ordeal or the server has changed since the run, so its recorded executables are used; " +
		"line numbers are those of that time")
	return old, nil
}

// printsAfterFailure is the time after a failure for which print statements continue, unless they begin later.
const printsAfterFailure = 15 * time.Millisecond

// runWithPrints performs a run with the print statements, and adds their lines to its logs and to the output.
func (d replayer) runWithPrints(ctx context.Context, on *Driver, c harness.Config) (*harness.Summary, error) {
	moment, _ := d.chosenMoment() // checkInspectFlags has reported the error
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	hold := &harness.Hold{At: moment.At}
	if failedAt := c.Inspection.FailedAt; failedAt > moment.At {
		hold.Until = failedAt.Add(printsAfterFailure)
	}
	printer := delve.NewPrinter(d.inspect.dlv, d.inspect.prints, cmp.Or(hold.Until, report.Open).Seconds(), abort)
	c.Inspection.Hold = hold
	c.Inspection.Attach = func(p harness.HeldProcess) error { return asUsage("-print", printer.Attach(delve.Process(p))) }
	c.OnProgress = func(p harness.Progress) { d.Console.Status(fmt.Sprintf("replaying, %.0f s", p.VirtualS)) }
	s, runErr := on.Run(ctx, c)
	printed, remarks, err := printer.Wait()
	d.Console.done()
	if err := cmp.Or(asUsage("-print", err), runErr); err != nil {
		return nil, err
	}

	lines := xslices.Map(printed, func(p delve.Printed) nodelog.Line {
		at := world.Time(math.Round(p.Seconds * float64(time.Second)))
		return nodelog.Line{At: at, Node: p.Node, Event: report.PrintEvent, Text: p.Text}
	})
	if !d.JSON {
		d.printLines(lines, s.Times.Failure)
	}
	for _, remark := range remarks {
		d.Console.Line("%s", remark)
	}
	return s, harness.AddLogLines(c.Out, lines)
}

// printLines prints the output of print statements, with a mark at the time of the failure unless that is 0.
func (d replayer) printLines(lines []nodelog.Line, failedAt world.Time) {
	for _, l := range lines {
		if failedAt != 0 && l.At > failedAt {
			fmt.Fprintf(d.Stdout, "%11.6f ---- the failure\n", failedAt.Seconds())
			failedAt = 0
		}
		fmt.Fprintf(d.Stdout, "%11.6f %-4s %s\n", l.At.Seconds(), l.Node, l.Text)
	}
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
func (d replayer) runWithDebugger(ctx context.Context, on *Driver, c harness.Config) (*harness.Summary, error) {
	moment, _ := d.chosenMoment() // checkInspectFlags has reported the error
	session := delve.Session{Delve: d.inspect.dlv, Break: moment.Line, Listen: d.inspect.listen}
	session.Stdin = os.Stdin
	session.Stdout = d.Stdout
	session.AtCrash = moment.Crash
	if moment.Crash && !d.Captures {
		session.Break = cmp.Or(session.Break, crashLocation)
	}
	if (d.inspect.at == "" || d.inspect.at == atFailure) && d.Captures {
		moment.At = max(0, moment.At.Add(-noticeDelayMax))
	}

	runEnded := make(chan struct{})
	wait := func() error { return fmt.Errorf("%s has no process from then on", moment.Node) }
	c.Inspection.Hold = &harness.Hold{At: moment.At, Node: moment.Node}
	c.Inspection.Attach = func(p harness.HeldProcess) error {
		if p.Node == "" {
			session.Node = moment.Node
		}
		session.Stopped = func(seconds float64, address string) {
			d.printWelcome(describeMoment(moment.Node, seconds), session, p, address)
		}
		waitForUser, err := session.Start(ctx, delve.Process(p), runEnded)
		if err == nil {
			wait = waitForUser
		}
		return asUsage(debugCommand, err)
	}
	d.Console.Line("replaying until %s", describeMoment(moment.Node, moment.At.Seconds()))
	s, err := on.Run(ctx, c)
	close(runEnded)
	if err := cmp.Or(err, asUsage(describeMoment(moment.Node, moment.At.Seconds()), wait()), ctx.Err()); err != nil {
		return nil, err
	}
	return s, nil
}

// printWelcome tells the user where the process p has stopped, and what a simulation adds to Delve.
func (d replayer) printWelcome(moment string, session delve.Session, p harness.HeldProcess, address string) {
	w := d.Stdout
	fmt.Fprintf(w, "stopped %s; the whole cluster stands still until you continue\n", moment)
	switch {
	case session.AtCrash && d.inspect.breakAt == "":
		fmt.Fprintln(w, "the node is crashing; `bt` lists the frames, and `frame N` selects one")
	case session.Break == "" && p.Node != "":
		fmt.Fprintln(w, "all its goroutines are waiting; list them with `goroutines`, or set a breakpoint and `continue`")
	}
	if p.Node == "" {
		fmt.Fprintln(w, `all nodes share this process; conditions can use sim.Node == "s1" and sim.Seconds > 11.3`)
	} else {
		fmt.Fprintln(w, "conditions can use the simulated time: break FILE:LINE if sim.Seconds > 11.3")
		fmt.Fprintln(w, "the session ends if a fault kills the process; for the next one, add a later -at")
	}
	fmt.Fprintln(w, "to go back, quit and add -at=TIME, and perhaps -break=FILE:LINE")
	if address != "" {
		fmt.Fprintf(w, "Delve listens at %s; attach your editor there, or run: dlv connect %[1]s\n", address)
		fmt.Fprintln(w, "to finish, remove your breakpoints and continue, or press Ctrl-C here")
	}
}
