package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/driver/cli"
	"ordeal/harness/internal/sandbox"
	"ordeal/harness/known"
	"ordeal/harness/process/internal/setup"
	"ordeal/internal/phrase"
)

// Ordeal puts layers between a server and the kernel: the simulation or, in real time, its disks,
// clocks and network namespaces. A server that fails the check because of a layer is not at fault.
// The check is therefore repeated with one layer removed at a time, and the runs do without the
// layer that matters.

// layer is a part of Ordeal's environment that a flag removes.
type layer struct {
	// name completes the phrase "without ...".
	name string
	// flag is the name of the flag.
	flag string
	// off is the value of the flag that removes the layer.
	off string
	// loss describes what runs without the layer lack.
	loss string
	// doubt, if not "", is how the server can be at fault although it passes without the layer.
	doubt string
	// inUse reports whether the nodes currently run with the layer.
	inUse func(*command) bool
}

// pausesLayer is a part of simulationLayer.
var pausesLayer = layer{
	name:  "the pauses of goroutines",
	flag:  "pauses",
	off:   "0",
	loss:  "running without pauses, so races show only where a goroutine blocks",
	doubt: "a race in the server, which -simulated -check=false searches for",
	inUse: func(c *command) bool { return c.simulated && c.pauses != 0 },
}

// simulationLayer replaces all of realTimeLayers.
var simulationLayer = layer{
	name: "simulated time",
	flag: "simulated",
	off:  "false",
	loss: "running in real time, so failures cannot be replayed exactly",
}

// realTimeLayers lists the layers of real time, the most intrusive first.
var realTimeLayers = []layer{
	{
		name:  "the disk layer",
		flag:  "no-disk",
		off:   "true",
		loss:  "running without disk faults, and a kill loses no writes",
		inUse: func(c *command) bool { return c.Disks },
	},
	{
		name:  "the clock layer",
		flag:  "no-clock",
		off:   "true",
		loss:  "running without clock jumps",
		inUse: func(c *command) bool { return c.Clocks },
	},
	{
		name:  "network namespaces",
		flag:  "net",
		off:   netProxies,
		loss:  "running with proxies, which cannot lose or reorder packets",
		inUse: func(c *command) bool { return c.selectedNet == netNamespaces },
	},
}

const (
	// checkDir is the directory, below -out, that a failed check leaves behind.
	checkDir = "check"
	// retryShare divides the start limit for the repetitions of a check whose nodes ran but did not
	// serve. That is usually a mistake in the file, which must not take minutes to report.
	retryShare = 4
	// errorLinesShown bounds the lines of an internal error that a failed check prints.
	errorLinesShown = 20
)

// checkFailure is the error of a check that may have failed because of a layer.
type checkFailure struct {
	error
	// crashed is set if a node has exited or could not be simulated. Otherwise all nodes ran, but
	// none served.
	crashed bool
	// summary is that of the check if a panic or an assertion of a node has failed it, and otherwise nil.
	summary *harness.Summary
}

// layerCheck performs the check with varying layers.
type layerCheck struct {
	*command
	// driver performs the runs.
	driver *cli.Command
	// box is the sandbox in which they run.
	box *sandbox.Sandbox
}

// run checks the setup. If it passes only without a layer, run removes that layer for all later
// runs, unless the user has requested the layer. A crash that no layer explains is a failure of the
// server, which the driver reports.
func (c layerCheck) run(ctx context.Context) error {
	fmt.Fprintln(c.status, "checking the start of the nodes and the client")
	_, err := c.attempt(ctx, checkDir, c.driver.StartLimit())
	failure, ok := errors.AsType[*checkFailure](err)
	if !ok {
		return err
	}
	fmt.Fprintln(c.status, err)

	wasSimulated := c.simulated
	err = c.removeLayers(ctx, failure)
	last, ok := errors.AsType[*checkFailure](err)
	if !ok || last.summary == nil {
		return err
	}
	if failure.summary == nil || failure.summary.Cause().Status != known.StatusNew {
		return err
	}
	c.set(simulationLayer, strconv.FormatBool(wasSimulated))
	c.driver.Failed = failure.summary
	return nil
}

// removeLayers repeats a failed check with one layer removed at a time. It returns nil if the runs
// can do without the layer that matters.
func (c layerCheck) removeLayers(ctx context.Context, failure *checkFailure) error {
	var err error = failure
	var tried []string
	if pausesLayer.inUse(c.command) {
		if matters, err := c.tryWithout(ctx, pausesLayer, failure); matters {
			return err
		}
	}
	if c.simulated {
		tried = append(tried, simulationLayer.name)
		err = c.attemptWithout(ctx, simulationLayer, failure)
		if err == nil {
			return c.continueWithout(simulationLayer)
		}
		inRealTime, ok := errors.AsType[*checkFailure](err)
		if !ok || c.requires(simulationLayer) {
			return fmt.Errorf("in real time too, %w", err)
		}
		if !failure.crashed && !inRealTime.crashed {
			return withTriedLayers(err, tried) // the two kinds of time have no layer in common
		}
		failure = inRealTime
	}

	for _, l := range realTimeLayers {
		if !l.inUse(c.command) {
			continue
		}
		if matters, err := c.tryWithout(ctx, l, failure); matters {
			return err
		}
		tried = append(tried, l.name)
	}
	if !failure.crashed && len(tried) > 0 {
		return fmt.Errorf("%w (each within %v)", withTriedLayers(err, tried), c.driver.StartLimit()/retryShare)
	}
	return withTriedLayers(err, tried)
}

// tryWithout repeats a failed check without a layer. If the layer matters, err is the result of the
// whole check. Otherwise tryWithout restores the layer.
func (c layerCheck) tryWithout(ctx context.Context, l layer, failure *checkFailure) (matters bool, err error) {
	before := c.flags.Lookup(l.flag).Value.String()
	err = c.attemptWithout(ctx, l, failure)
	if err == nil {
		return true, c.continueWithout(l)
	}
	if _, ok := errors.AsType[*checkFailure](err); !ok {
		return true, fmt.Errorf("the nodes get further without %s (-%s=%s), but %w", l.name, l.flag, l.off, err)
	}
	c.set(l, before)
	return false, nil
}

// withTriedLayers adds the layers whose removal did not help to the error of a check.
func withTriedLayers(err error, tried []string) error {
	if len(tried) == 0 {
		return err
	}
	return fmt.Errorf("%w\nit also fails without %s", err, strings.Join(tried, ", without "))
}

// set changes the flag of a layer, without marking it as the user's choice.
func (c layerCheck) set(l layer, value string) {
	_ = c.flags.Lookup(l.flag).Value.Set(value) // the value is valid
	c.install(c.driver, c.box)
}

// requires reports whether the command line depends on a layer.
func (c layerCheck) requires(l layer) bool {
	if l.flag == simulationLayer.flag {
		return !c.automatic || cli.IsSet(c.flags, "pauses")
	}
	return cli.IsSet(c.flags, l.flag)
}

// attemptWithout removes a layer, and repeats a check that has failed.
func (c layerCheck) attemptWithout(ctx context.Context, l layer, failure *checkFailure) error {
	limit := c.driver.StartLimit()
	if !failure.crashed {
		limit /= retryShare
	}
	fmt.Fprintf(c.status, "checking again without %s, in case Ordeal is the cause\n", l.name)
	c.set(l, l.off)
	facts, err := c.attempt(ctx, checkDir+"-"+l.flag+"-"+l.off, limit)
	if err == nil && facts.Incomplete && c.driver.Failed == nil {
		return &checkFailure{error: errors.New("the check is incomplete"), crashed: facts.Exited}
	}
	return err
}

// continueWithout names the layer that has made the check fail, and records its removal for
// replays. It returns an error if the user has requested the layer.
func (c layerCheck) continueWithout(l layer) error {
	cause := fmt.Sprintf("the check passes without %s, so this is a limit of Ordeal and no fault of the server", l.name)
	if l.doubt != "" {
		cause = fmt.Sprintf("the check passes without %s, so this is a limit of Ordeal or %s", l.name, l.doubt)
	}
	if c.driver.Failed != nil {
		cause = fmt.Sprintf("the nodes serve without %s, but then fail", l.name)
	}
	if c.requires(l) {
		return fmt.Errorf("%s: use -%s=%s", cause, l.flag, l.off)
	}
	fmt.Fprintf(c.status, "%s\n%s (-%s=%s skips these attempts)\n", cause, l.loss, l.flag, l.off)
	c.driver.Options[l.flag] = l.off
	return nil
}

// attempt starts the system, checks the setup and prints its warnings. dir is the directory, below
// -out, for the logs of a failure. The error is a *checkFailure unless the client or the setup
// is evidently at fault.
func (c layerCheck) attempt(ctx context.Context, dir string, startLimit time.Duration) (setup.Facts, error) {
	d := c.driver
	// The plan of this run replaces its workload, which is only nominal.
	run := harness.Config{
		System:       d.System,
		Subject:      d.Subject,
		Wall:         d.Wall,
		Workload:     harness.DefaultWorkload,
		Nemesis:      "none",
		Seed:         d.Seed,
		Duration:     time.Millisecond,
		Clients:      1,
		Schedule:     setup.Plan(d.Config),
		StartTimeout: startLimit,
		FailedOnly:   true,
		Options:      maps.Clone(d.Options),
		Known:        d.Known,
	}
	if c.simulated {
		run.Options["simulated"] = "true"
	}
	if d.Out != "" {
		run.Out = filepath.Join(d.Out, dir)
	}

	s, err := d.Run(ctx, run)
	if err != nil {
		return setup.Facts{}, err
	}
	facts := factsOf(s)
	if isServerFailure(s, facts) {
		cause := s.Cause()
		if cause.Status == known.StatusNew {
			d.Failed = s
			return facts, nil
		}
		if !facts.Passed {
			fmt.Fprintf(c.status, "warning: the check is incomplete, because of the %s failure %q\n",
				cause.Status, cause.Name)
			return facts, nil
		}
	}
	for _, warning := range s.Warnings {
		fmt.Fprintln(c.status, "warning:", warning)
	}
	if err := checkError(s); err != nil && !(s.Verdict == checker.FAIL && facts.Passed) {
		return facts, err
	}
	return facts, c.dropWorkloads(facts.Lacks)
}

// isServerFailure reports whether a check has a failure that needs no further attempts, because the
// layers evidently let the server run. An orderly exit may still be the response to a mistake in the setup,
// unless the check has passed.
func isServerFailure(s *harness.Summary, facts setup.Facts) bool {
	if s.Verdict != checker.FAIL {
		return false
	}
	return facts.Passed || (facts.Served && !strings.HasPrefix(s.Kind, known.KindExit))
}

// factsOf returns the facts in the summary of a check.
func factsOf(s *harness.Summary) (facts setup.Facts) {
	_ = json.Unmarshal(s.Details, &facts) // missing if the run did not finish
	return facts
}

// checkError returns the error for the summary of a check, or nil if the check has passed.
func checkError(s *harness.Summary) error {
	if s.Err() == nil {
		return nil
	}
	if s.Kind == known.KindInternal {
		return &checkFailure{error: describeInternal(s), crashed: true}
	}
	facts := factsOf(s)
	text := "the check failed: " + strings.Join(s.Reasons, "; ") + facts.Advice
	if facts.Advice == "" && s.Kind != known.KindNotStarted {
		text += "; -check=false skips it"
	}
	if s.RunDir != "" {
		text += "\nthe logs of the nodes are in " + s.RunDir
	}
	err := errors.New(text)
	if facts.Mistake {
		return err // removing a layer cannot help
	}
	if facts.Served && !facts.Exited && s.Verdict != checker.FAIL {
		return err // the server works, so the errors are those of the client
	}
	failure := &checkFailure{error: err, crashed: facts.Exited || s.Verdict == checker.FAIL}
	if s.Verdict == checker.FAIL {
		failure.summary = s
	}
	return failure
}

// describeInternal returns the error for a check that has ended with an internal error.
func describeInternal(s *harness.Summary) error {
	text := strings.TrimSpace(phrase.FirstLines(cmp.Or(s.Stack, s.Reasons[0]), errorLinesShown))
	if s.RunDir != "" {
		text += "\nthe details are in " + filepath.Join(s.RunDir, harness.CrashFile)
	}
	// In simulated time, the usual cause is a feature that is not simulated, and real time comes next.
	if s.Config.Wall {
		text += "\n" + harness.InternalAdvice
	}
	return errors.New(text)
}
