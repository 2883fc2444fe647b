package main

import (
	"regexp"
	"slices"

	"ordeal/cluster/simtest/runner"
	"ordeal/harness/nightly/nightlycli"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/servers/adapters"
	"ordeal/servers/command"
)

// mergeFlag matches the argument that requests a merge.
var mergeFlag = regexp.MustCompile(`^--?merge(=true)?$`)

// nightlyCommand is `ordeal nightly`.
var nightlyCommand = searchCommand{
	name:  "nightly",
	args:  "[SYSTEM]",
	short: "Test new seeds for hours, on one or more machines, and merge the results",
	details: `Without SYSTEM, the command tests the server of ./ordeal.yaml or, without that file, the built-in
store, like ` + "`ordeal run`. SYSTEM is builtin for that store, or any system of `ordeal test`" + `, such as
etcd. A Go server runs in simulated time by default.
The flags and their defaults depend on the system: ` + "`ordeal help nightly SYSTEM`" + ` lists its own.

A shard is one machine's share of the seeds, and writes to its own subdirectory of -out. If the
shards do not share -out, copy their subdirectories into one directory before using -merge.
Repeating the command resumes an interrupted run or, if the run has finished, starts a new one with
the next seeds.`,
	examples: `  ordeal nightly -for=8h
  ordeal nightly -for=8h -shard=3/10     # the fourth of ten shards, which have disjoint seeds
  ordeal nightly -merge                  # one report, JUnit file and exit code for all shards
  ordeal nightly etcd@v3.5.4 -nemesis=partition,kill`,
	hiddenFlags: contributorFlags,
	defaultSystem: func(args []string) string {
		// A merge runs nothing, so it must not depend on the file or on the secrets that the file needs.
		if adapters.File(".") == "" || slices.ContainsFunc(args, mergeFlag.MatchString) {
			return simulatedStore
		}
		return "."
	},
	storeName:   "builtin",
	adapterArgs: []string{"nightly"},
	configure: func(d *cli.Command, system string) (release func()) {
		if system == simulatedStore {
			return nightlycli.Configure(d, false /* inner */)
		}
		// Shards run on several machines and are merged on another, so their paths stay relative.
		d.Name = runs.TestPrefix + system
		d.ReplayCommand = runner.ReplayCommand
		return command.Nightly(d)
	},
}
