package harness

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/harness/internal/stacks"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/world"
	"ordeal/world/sim"
)

// regionInPanic matches the usual ways to name a region, "region 7" and "r7 [a,b)", and captures
// its ID.
var regionInPanic = regexp.MustCompile(`\bregion (\d+)\b|\br(\d+) \[`)

// panicText returns the message of a panic with its objects: the node whose code has panicked,
// unless that is 0, and the regions in the message. Unlike the message of a check, it comes from
// the system under test, which provides nothing but text.
func panicText(message string, node world.NodeID) phrase.Text {
	var objects world.Objects
	if node != 0 {
		objects.Nodes = []world.NodeID{node}
	}
	for _, match := range regionInPanic.FindAllStringSubmatch(message, -1) {
		if id, err := strconv.ParseUint(match[1]+match[2], 10, 64); err == nil {
			objects.Regions = append(objects.Regions, id)
		}
	}
	return phrase.Mention(message, objects)
}

// descriptorInPanic matches a region with its keys, epoch and peers, and captures its ID.
var descriptorInPanic = regexp.MustCompile(`(?:^store \d+ )?\br(\d+) \[.*?\) v\d+ c\d+ \{.*?}`)

// summarizePanic returns the first line of a panic for a headline, with only the IDs of its
// regions.
func summarizePanic(message string) string {
	return descriptorInPanic.ReplaceAllString(strings.TrimSpace(phrase.FirstLines(message, 1)), "region $1")
}

// crashedGoroutine matches the first stack in the output of a Go program that has crashed.
var crashedGoroutine = regexp.MustCompile(`(?ms)^goroutine [1-9].*?(\n\n|\z)`)

// SystemCrashed reports whether the system under test has crashed the process that simulated it,
// given the output of that process. It is false if the output has no stack.
func SystemCrashed(output string) bool {
	stack := crashedGoroutine.FindString(output)
	return systemPanicked(sim.WasExecuting(stack), stack)
}

// systemPanicked reports whether the system under test, rather than the harness, caused the panic
// with the given stack. inNode reports whether the simulator was running the code of a node.
func systemPanicked(inNode bool, stack string) bool {
	if inNode {
		return !observerPanicked(stack)
	}
	return libraryPanicked(stack)
}

// observerPanicked reports whether a panic comes from a check that a node has called back, for
// example with an event. The innermost frame of Ordeal decides, if it does not only forward calls.
func observerPanicked(stack string) bool {
	for _, f := range stacks.BelowPanic(stack) {
		dir, inModule := strings.CutPrefix(f.Package, stacks.ModulePrefix)
		switch {
		case sim.WasExecuting(f.Function + "("):
			return false // the remaining frames have called the node
		case inModule && !stacks.InPackages(dir, "world", "internal/kv/event"):
			return stacks.InPackages(dir, "harness", "servers", "workloads", "nemesis", "checker", "cluster") &&
				!strings.HasSuffix(dir, "_test")
		}
	}
	return false
}

// libraryPanicked reports whether a panic outside of all nodes comes from tested code that the
// simulator does not run: a client library, or a goroutine of the storage engine. The innermost
// frame decides, ignoring packages that only forward calls. Any other code of a server runs there
// because the harness inspects a node, and may panic because the harness has passed a nil receiver.
func libraryPanicked(stack string) bool {
	// The storage engine also has goroutines of its own, which the harness never calls.
	calledByHarness := strings.Contains(stack, stacks.ModulePrefix+"harness") ||
		strings.Contains(stack, stacks.ModulePrefix+"cluster")
	// A system of processes has none of its code here, only adapters and their client libraries.
	inAdapter := strings.Contains(stack, stacks.ModulePrefix+"servers")
	external := false // whether the panic came through code outside Ordeal and the standard library
	for _, f := range stacks.BelowPanic(stack) {
		dir, inModule := strings.CutPrefix(f.Package, stacks.ModulePrefix)
		// Unlike the standard library, a third-party import path starts with a domain name.
		top, _, _ := strings.Cut(f.Package, "/")
		thirdParty := !inModule && strings.Contains(top, ".")
		switch {
		case top == "main" || thirdParty || strings.HasSuffix(f.Package, "_test"):
			external = true
		case !inModule || stacks.InPackages(dir, "world", "internal/kv/event"):
			// The standard library and the packages that only forward calls decide nothing.
		case stacks.InPackages(dir, "harness", "workloads", "nemesis"):
			// These packages call the user's System and client.
			return external && !inAdapter
		case stacks.InPackages(dir, "checker", "cluster", "servers"):
			return false
		default:
			// The clients of Ordeal's own store are under test too, and run outside of any step.
			isClient := f.IsInModule("system/kvclient", "system/tikvrpc", "system/client", "internal/kv/multiplex")
			return isClient || (stacks.InPackages(dir, "internal/kv/engine") && !calledByHarness)
		}
	}
	return external
}

// NoPanic is the property that a panic violates.
var NoPanic = checker.Property{Title: known.KindPanic, Text: "No node panics under any fault."}

// recordPanic records the panic that has ended the run, given its value and the stack of the
// recovering goroutine. A panic of the system under test makes the run FAIL. A panic of the harness
// proves nothing about the system: it makes the run INCONCLUSIVE, unless a violation was found
// before.
func (vd *verdict) recordPanic(recovered any, stack string) {
	message := fmt.Sprint(recovered)
	// The panic of a proc was rethrown on that goroutine, whose own stack does not show the cause.
	var procPanic sim.ProcPanic
	if err, _ := recovered.(error); errors.As(err, &procPanic) {
		message = fmt.Sprintf("%s: %v", procPanic.Proc, procPanic.Value)
		stack = procPanic.Stack
	}

	vd.panicked = true
	vd.stack = stack
	var node world.NodeID
	if vd.env.sim != nil {
		node = vd.env.sim.Executing()
	}
	if systemPanicked(node != 0, stack) {
		v := NoPanic.Violation("%s", panicText(message, node))
		v.Stack = stack
		if node != 0 {
			v.Brief = vd.env.nodeName(node) + " crashed with: " + summarizePanic(message)
		}
		vd.addUnmuted(v)
	} else {
		vd.markInternal(fmt.Sprintf("panic: %s (see %s for the stack trace)", message, runs.CrashFile))
	}
	vd.notes += fmt.Sprintf("panic: %s\n%s\n", message, stack)
	if vd.env.sim != nil {
		vd.notes += vd.env.sim.DumpState() + "\n"
	}
}
