package main

import (
	"slices"
	"strings"

	"ordeal/harness/nightly"
	"ordeal/harness/process"
)

const nightlyUsage = `Run new seeds on all cores for a given duration, and keep the fastest run of each kind of failure

Usage:
  ordeal nightly [flags]
  ordeal nightly -system=SYSTEM [flags]     any system of ordeal test, in simulated time by default

Examples:
  ordeal nightly -for=8h
  ordeal nightly -for=8h -shard=3/10        the fourth of ten machines, each with its own seeds
  ordeal nightly -merge                     one page, JUnit file and exit code for all shards
  ordeal nightly -system=etcd@v3.5.4 -nemesis=partition,kill

Shards write to directories of their own below -out, which they may share; or copy those directories
into one before -merge. After an interruption, the same command resumes the run. Once its time is
up, the same command starts the next nightly run with the following seeds.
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
