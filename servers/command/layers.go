package command

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/phrase"
	"ordeal/internal/sandbox"
	"ordeal/internal/xslices"
	"ordeal/servers/internal/simrun"
)

// Ordeal puts layers between a server and the kernel: the simulation or, in real time, its disks,
// clocks and network namespaces. A server that fails the check because of a layer is not at fault.
// The check is therefore repeated once without the layers. Only if that helps are they removed one
// at a time, and the runs do without the layer that matters.

// layer is a part of Ordeal's environment that a flag removes.
type layer struct {
	// name completes the phrase "without ...".
	name string
	// flag is the name of the flag.
	flag string
	// off is the value of the flag that removes the layer. For -without, it is one element of the
	// list.
	off string
	// loss describes what runs without the layer lack.
	loss string
	// doubt, if not "", is how the server can be at fault although it passes without the layer.
	doubt string
	// inUse reports whether the nodes currently run with the layer.
	inUse func(*command) bool
}

// argument returns the argument of the command that removes the layer.
func (l layer) argument() string { return "-" + l.flag + "=" + l.off }

// The names that -without accepts, in addition to simrun.PausesLayer and runs.GapNames.
const (
	diskLayerName  = runs.GapDisk
	clockLayerName = "clock"
)

// layerNames is the value of -without.
type layerNames []string

// String implements flag.Value.
func (n *layerNames) String() string { return strings.Join(*n, ",") }

// Set implements flag.Value.
func (n *layerNames) Set(list string) error {
	valid := append([]string{clockLayerName, simrun.PausesLayer}, runs.GapNames...)
	*n = xslices.SortedSet(strings.Fields(strings.ReplaceAll(list, ",", " ")))
	for _, name := range *n {
		if !slices.Contains(valid, name) {
			return fmt.Errorf("unknown name %q %s", name, phrase.Suggest(name, valid))
		}
	}
	return nil
}

// has reports whether the named layer is removed.
func (n *layerNames) has(name string) bool { return slices.Contains(*n, name) }

// needRealTime reports whether one of the removed layers exists only in real time.
func (n *layerNames) needRealTime() bool { return n.has(diskLayerName) || n.has(clockLayerName) }

// pausesLayer is a part of simulationLayer.
var pausesLayer = layer{
	name:  "the pauses of goroutines",
	flag:  simrun.WithoutOption,
	off:   simrun.PausesLayer,
	loss:  "running without pauses, so races show only where a goroutine blocks",
	doubt: "a race in the server, which -simulated -check=false searches for",
	inUse: func(c *command) bool { return c.simulated && !c.without.has(simrun.PausesLayer) },
}

// simulationLayer replaces diskLayer, clockLayer and networkLayer.
var simulationLayer = layer{
	name:  "simulated time",
	flag:  "simulated",
	off:   "false",
	loss:  "running in real time, so failures cannot be replayed exactly",
	inUse: func(c *command) bool { return c.simulated },
}

// diskLayer intercepts the system calls of a process in real time. It is the most intrusive layer.
var diskLayer = layer{
	name:  "the disk layer",
	flag:  simrun.WithoutOption,
	off:   diskLayerName,
	loss:  "running without disk faults, and a kill loses no writes",
	inUse: func(c *command) bool { return c.Disks },
}

// clockLayer starts a process in real time under ptrace, in order to adjust its clock.
var clockLayer = layer{
	name:  "the clock layer",
	flag:  simrun.WithoutOption,
	off:   clockLayerName,
	loss:  "running without clock jumps",
	inUse: func(c *command) bool { return c.Clocks },
}

// networkLayer is removed last, because its replacement does not suit every server either.
var networkLayer = layer{
	name:  "network namespaces",
	flag:  "net",
	off:   netProxies,
	loss:  "running with proxies, which cannot lose or reorder packets",
	inUse: func(c *command) bool { return c.selectedNet == netNamespaces },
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
	err error
	// crashed is set if a node has exited or could not be simulated. Otherwise all nodes ran, but
	// none served.
	crashed bool
	// summary is that of the check.
	summary *runs.Summary
}

func (f *checkFailure) Error() string { return f.err.Error() }

// recursIn reports whether another attempt has failed in the same way.
func (f *checkFailure) recursIn(other *checkFailure) bool {
	return f.crashed == other.crashed && f.summary.Kind == other.summary.Kind
}

// layerCheck performs the check with varying layers.
type layerCheck struct {
	*command
	// searcher performs the runs.
	searcher *cli.Command
	// box is the sandbox in which they run.
	box *sandbox.Sandbox
}

// run checks the setup. If it passes only without a layer, run removes that layer for all later
// runs, unless the user has requested the layer. A crash that no layer explains is a failure of the
// server, which the searcher reports.
func (c layerCheck) run(ctx context.Context) error {
	fmt.Fprintln(c.status, "checking the start of the nodes and the client")
	_, err := c.attempt(ctx, checkDir, c.searcher.StartLimit())
	failure, ok := errors.AsType[*checkFailure](err)
	if !ok {
		return err
	}
	fmt.Fprintln(c.status, err)
	return c.suspectLayers(ctx, failure)
}

// suspectLayers repeats a failed check without the layers. It returns nil if the runs can do
// without those that matter, or if the searcher has a failure to report.
func (c layerCheck) suspectLayers(ctx context.Context, failure *checkFailure) error {
	// Real time has pauses too, so only this attempt shows whether they make a node exit.
	if pauses := []layer{pausesLayer}; failure.crashed && pausesLayer.inUse(c.command) {
		_, restore := c.remove(pauses)
		if c.attemptWithout(ctx, pauses, failure) == nil {
			return c.continueWithout(pauses)
		}
		restore()
	}
	wasSimulated := c.simulated
	removed, restore := c.remove([]layer{simulationLayer, diskLayer, clockLayer})
	var err error = failure
	if len(removed) > 0 {
		err = c.attemptWithout(ctx, removed, failure)
	}
	// The two kinds of time have different networks, so a failure in both is due to neither.
	last, failed := errors.AsType[*checkFailure](err)
	if failed && !(wasSimulated && failure.recursIn(last)) && networkLayer.inUse(c.command) {
		_, restoreNetwork := c.remove([]layer{networkLayer})
		if all := append(removed, networkLayer); c.attemptWithout(ctx, all, last) == nil {
			removed, err = all, nil
		}
		restoreNetwork()
	}
	restore()

	switch {
	case err == nil:
		return c.removeFewest(ctx, removed, failure)
	case !failed || (failure.summary.IsAborted() && !failure.recursIn(last)):
		return fmt.Errorf("without %s, %w", namesOf(removed), err) // this diagnosis is more precise
	case failure.summary.HasNewFailure() && last.summary.Verdict == checker.FAIL:
		c.searcher.Failed = failure.summary
		return nil
	case len(removed) == 0:
		return failure
	}
	return fmt.Errorf("it also fails without %s, so the first diagnosis stands:\n%w", namesOf(removed), failure)
}

// removeFewest removes as few as possible of the layers without which the check has just passed.
func (c layerCheck) removeFewest(ctx context.Context, sufficient []layer, failure *checkFailure) error {
	var candidates [][]layer
	if !failure.crashed && pausesLayer.inUse(c.command) { // suspectLayers tries this after an exit
		candidates = append(candidates, []layer{pausesLayer})
	}
	for i, l := range sufficient {
		candidate := []layer{l}
		if c.simulated && i > 0 {
			candidate = []layer{simulationLayer, l}
		}
		if len(candidate) < len(sufficient) {
			candidates = append(candidates, candidate)
		}
	}
	failed := c.searcher.Failed
	for _, layers := range candidates {
		_, restore := c.remove(layers)
		if c.attemptWithout(ctx, layers, failure) == nil {
			return c.continueWithout(layers)
		}
		restore()
	}
	c.remove(sufficient)
	c.searcher.Failed = failed
	return c.continueWithout(sufficient)
}

// remove removes those of the layers that are in use, in order, and returns them.
func (c layerCheck) remove(layers []layer) (removed []layer, restore func()) {
	var values []string
	for _, l := range layers {
		if l.inUse(c.command) {
			removed = append(removed, l)
			values = append(values, c.valueOf(l))
			off := l.off
			if l.flag == simrun.WithoutOption {
				off += "," + c.valueOf(l)
			}
			c.set(l, off)
		}
	}
	return removed, func() {
		for i, value := range slices.Backward(values) {
			c.set(removed[i], value)
		}
	}
}

// namesOf completes the phrase "without ..." for several layers.
func namesOf(layers []layer) string {
	names := xslices.Map(layers, func(l layer) string { return l.name })
	if last := len(names) - 1; last > 1 {
		names = []string{strings.Join(names[:last], ", "), names[last]}
	}
	return strings.Join(names, " and ")
}

// valueOf returns the current value of the flag of a layer.
func (c layerCheck) valueOf(l layer) string { return c.flags.Lookup(l.flag).Value.String() }

// set changes the flag of a layer, without marking it as the user's choice.
func (c layerCheck) set(l layer, value string) {
	_ = c.flags.Lookup(l.flag).Value.Set(value) // the value is valid
	c.install(c.searcher, c.box)
}

// requires reports whether the command line depends on a layer.
func (c layerCheck) requires(l layer) bool {
	isSet := func(name string) bool { return cli.IsSet(c.flags, name) }
	switch l.flag {
	case simulationLayer.flag:
		return !c.automatic || slices.ContainsFunc(c.simulationFlags(), isSet)
	case simrun.WithoutOption:
		return false // it can only remove layers
	}
	return isSet(l.flag)
}

// attemptWithout repeats a check that has failed, after layers have been removed.
func (c layerCheck) attemptWithout(ctx context.Context, layers []layer, failure *checkFailure) error {
	c.searcher.Failed = nil
	limit := c.searcher.StartLimit()
	if !failure.crashed {
		limit /= retryShare
	}
	fmt.Fprintf(c.status, "checking again without %s, in case Ordeal is the cause\n", namesOf(layers))
	dir := checkDir + xslices.Join(layers, "", func(l layer) string { return "-" + l.flag + "-" + l.off })
	facts, err := c.attempt(ctx, dir, limit)
	if err == nil && facts.Incomplete && facts.Exited && c.searcher.Failed == nil {
		return failure
	}
	return err
}

// continueWithout names the layers that have made the check fail, and records their removal for
// replays. It returns an error if the user has requested one of them.
func (c layerCheck) continueWithout(layers []layer) error {
	names := namesOf(layers)
	cause := fmt.Sprintf("the check passes without %s, so this is a limit of Ordeal and no fault of the server", names)
	if doubt := layers[0].doubt; doubt != "" {
		cause = fmt.Sprintf("the check passes without %s, so this is a limit of Ordeal or %s", names, doubt)
	}
	if c.searcher.Failed != nil {
		cause = fmt.Sprintf("the nodes serve without %s, but then fail", names)
	}
	arguments := xslices.Map(layers, func(l layer) string { return "-" + l.flag + "=" + c.valueOf(l) })
	removal := strings.Join(slices.Compact(arguments), " ")
	if slices.ContainsFunc(layers, c.requires) {
		return fmt.Errorf("%s: use %s", cause, removal)
	}
	fmt.Fprintln(c.status, cause)
	for _, l := range layers {
		fmt.Fprintln(c.status, l.loss)
		c.searcher.Options[l.flag] = c.valueOf(l)
	}
	fmt.Fprintf(c.status, "%s skips these attempts\n", removal)
	return nil
}
