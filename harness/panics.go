package harness

import (
	"errors"
	"fmt"
	"path"
	"reflect"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"

	"ordeal/internal/phrase"
	"ordeal/world"
	"ordeal/world/sim"
)

// ErrInternal is wrapped by errors that report a bug in Ordeal itself rather than in the system
// under test. Commands exit with ExitUnknown for it.
var ErrInternal = errors.New(KindInternal)

// RecoverInternal turns a panic into an error that wraps ErrInternal and contains the stack. It
// must be deferred directly.
func RecoverInternal(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("%w: panic: %v\n%s", ErrInternal, p, debug.Stack())
	}
}

// modulePrefix precedes the directory in the import path of each of Ordeal's packages.
var modulePrefix = path.Dir(reflect.TypeFor[Config]().PkgPath()) + "/"

// regionInPanic matches the usual ways to name a region, "region 7" and "r7 [a,b)", and captures its ID.
var regionInPanic = regexp.MustCompile(`\bregion (\d+)\b|\br(\d+) \[`)

// panicText returns the message of a panic with its objects: the node that w was stepping, and the
// regions in the message. Unlike the message of a check, it comes from the system under test, which
// provides nothing but text. w is nil in real time.
func panicText(message string, w *sim.World) phrase.Text {
	var objects world.Objects
	if w != nil && w.Stepping() != 0 {
		objects.Nodes = []world.NodeID{w.Stepping()}
	}
	for _, match := range regionInPanic.FindAllStringSubmatch(message, -1) {
		if id, err := strconv.ParseUint(match[1]+match[2], 10, 64); err == nil {
			objects.Regions = append(objects.Regions, id)
		}
	}
	return phrase.Mention(message, objects)
}

// crashedGoroutine matches the first stack in the output of a Go program that has crashed.
var crashedGoroutine = regexp.MustCompile(`(?ms)^goroutine [1-9].*?(\n\n|\z)`)

// SystemCrashed reports whether the system under test has crashed the process that simulated it, given
// the output of that process. It is false if the output has no stack.
func SystemCrashed(output string) bool { return systemPanicked(crashedGoroutine.FindString(output)) }

// systemPanicked reports whether the system under test, rather than the harness, caused the panic
// with the given stack. The innermost frame decides, ignoring libraries and packages that only
// forward calls. Server code counts only within a node's step or boot. Outside of those, it runs
// because the harness inspects the node, and may panic because the harness passed a nil receiver.
func systemPanicked(stack string) bool {
	// A check may also call the Step method of an actor itself, without a simulator.
	inStep := strings.Contains(stack, ").stepGuarded(") || strings.Contains(stack, ").Step(")
	inTurn := inStep || strings.Contains(stack, ").bootGuarded(")
	// The storage engine also has goroutines of its own, which the harness never calls.
	calledByHarness := strings.Contains(stack, modulePrefix+"harness") ||
		strings.Contains(stack, modulePrefix+"cluster")
	// A system of processes has none of its code here, only adapters and their client libraries.
	inAdapter := strings.Contains(stack, modulePrefix+"harness/process") ||
		strings.Contains(stack, modulePrefix+"harness/adapters")
	external := false // whether the panic came through code outside Ordeal and the standard library
	for _, f := range panicFrames(stack) {
		dir, inModule := strings.CutPrefix(f.pkg, modulePrefix)
		// Unlike the standard library, a third-party import path starts with a domain name.
		top, _, _ := strings.Cut(f.pkg, "/")
		thirdParty := !inModule && strings.Contains(top, ".")
		switch {
		case f.function == "stepGuarded" || f.function == "bootGuarded":
			return true
		case top == "main" || thirdParty || strings.HasSuffix(f.pkg, "_test"):
			external = true
		case !inModule || inPackages(dir, "world", "internal/event"):
			// The standard library and the packages that only forward calls decide nothing.
		case inPackages(dir, "harness", "workloads", "nemesis"):
			// These packages call the user's System and client.
			return external && !inAdapter
		case inPackages(dir, "checker", "cluster"):
			return false
		default:
			// The clients of Ordeal's own store are under test too, and run outside of any step.
			isClient := inPackages(dir, "system/kvclient", "system/tikvrpc", "system/client")
			return inTurn || isClient || (inPackages(dir, "internal/engine") && !calledByHarness)
		}
	}
	return external
}
