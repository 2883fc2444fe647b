package main

import (
	"slices"
	"strings"

	"ordeal/internal/nightly"
)

// nightlyUsage is the help for `ordeal nightly`.
const nightlyUsage = `Run new seeds on all cores for a given duration, and keep the fastest reproduction of each finding

Usage:
  ordeal nightly [flags]
  ordeal nightly -system=SYSTEM [flags]     any system of ordeal test, in simulated time by default

Examples:
  ordeal nightly -for=8h
  ordeal nightly -for=8h -shard=3/10        run the fourth of ten shards, which have disjoint seeds
  ordeal nightly -merge                     merge all shards into one report, JUnit file and exit code
  ordeal nightly -system=etcd@v3.5.4 -nemesis=partition,kill

Each shard writes to its own subdirectory of -out. If the shards do not share -out, copy their
subdirectories into one directory before using -merge. Repeating the command resumes an interrupted
run or, if the run has finished, starts a new one with the next seeds.
`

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
	d.Usage = nightlyUsage
	return nightly.Main(d, args, false /* inner */)
}
