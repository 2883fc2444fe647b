package main

import (
	"slices"
	"strings"

	"ordeal/cmd/internal/usage"
	"ordeal/harness/nightly"
)

func nightlyMain(args []string) int {
	// -system determines which other flags exist, so it is extracted before they are parsed.
	i := slices.IndexFunc(args, func(arg string) bool { return arg == "-system" || arg == "--system" || isFlag(arg, "system=") })
	if i < 0 {
		d := storeDriver()
		d.Usage = usage.Nightly
		return nightly.Main(d, args, false)
	}
	_, system, joined := strings.Cut(args[i], "=")
	args = slices.Delete(slices.Clone(args), i, i+1)
	if !joined && i < len(args) {
		system = args[i]
		args = slices.Delete(args, i, i+1)
	}
	return testSystem(system, append([]string{"nightly"}, args...))
}

// isFlag reports whether an argument begins with one or two dashes and the prefix.
func isFlag(arg, prefix string) bool {
	return strings.HasPrefix(arg, "-"+prefix) || strings.HasPrefix(arg, "--"+prefix)
}
