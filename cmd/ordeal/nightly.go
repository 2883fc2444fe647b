package main

import (
	"slices"
	"strings"

	"ordeal/cmd/internal/usage"
	"ordeal/harness/nightly"
)

// nightlyMain implements `ordeal nightly` and returns the exit code. It tests the simulated store
// unless -system names a system of `ordeal test`.
func nightlyMain(args []string) int {
	// -system determines which other flags exist, so it is extracted before they are parsed.
	for i, arg := range args {
		name, system, hasValue := strings.Cut(arg, "=")
		if name != "-system" && name != "--system" {
			continue
		}
		rest := args[i+1:]
		if !hasValue && len(rest) > 0 {
			// The value is the next argument, as in "-system etcd".
			system = rest[0]
			rest = rest[1:]
		}
		return testSystem(system, slices.Concat([]string{"nightly"}, args[:i], rest))
	}

	d := storeDriver()
	d.Usage = usage.Nightly
	return nightly.Main(d, args, false /* inner */)
}
