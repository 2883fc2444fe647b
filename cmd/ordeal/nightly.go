package main

import (
	"slices"
	"strings"

	"ordeal/harness/nightly"
	"ordeal/harness/process"
)

const nightlyUsage = `Run new seeds on all cores for a given duration, and keep the fastest reproduction of each kind of failure

Usage:
  ordeal nightly [flags]
  ordeal nightly -system=SYSTEM [flags]     test a real system (see ordeal test), by default in simulated time

Examples:
  ordeal nightly -for=8h
  ordeal nightly -for=8h -shard=3/10        run the fourth of ten shards, which have disjoint seeds
  ordeal nightly -merge                     merge all shards into one report, JUnit file and exit code
  ordeal nightly -system=etcd@v3.5.4 -nemesis=partition,kill

Each shard writes to its own subdirectory of -out. If the shards do not share -out, copy their
subdirectories into one directory before using -merge. Repeating the command resumes an interrupted
run or, if the run has finished, starts a new one with the next seeds.
`

func nightlyMain(args []string) int {
	// -system determines which other flags exist, so it is extracted before they are parsed.
	i := slices.IndexFunc(args, func(arg string) bool { return arg == "-system" || arg == "--system" || isFlag(arg, "system=") })
	if i < 0 {
		d := storeDriver()
		d.Usage = nightlyUsage
		return nightly.Main(d, args, false)
	}
	_, system, joined := strings.Cut(args[i], "=")
	args = slices.Delete(slices.Clone(args), i, i+1)
	if !joined && i < len(args) {
		system = args[i]
		args = slices.Delete(args, i, i+1)
	}
	d, err := systemDriver(system, append([]string{"nightly"}, args...))
	if err != nil {
		return exitCode(err)
	}
	d.Usage = nightlyUsage
	return process.Nightly(d, args)
}

// isFlag reports whether an argument begins with one or two dashes and the prefix.
func isFlag(arg, prefix string) bool {
	return strings.HasPrefix(arg, "-"+prefix) || strings.HasPrefix(arg, "--"+prefix)
}
