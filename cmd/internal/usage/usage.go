// Package usage holds what the programs ordeal and ordeal-test have in common. That is the help
// for the commands that both implement, and the conventions between them.
package usage

import (
	"os"
	"path/filepath"
	"strings"

	"ordeal/harness/driver"
	"ordeal/harness/process"
)

// TestPrefix precedes the system in the name under which runs of `ordeal test` are recorded.
const TestPrefix = "ordeal test "

// CommandVariable is the environment variable that tells ordeal-test how the user started ordeal.
const CommandVariable = "ORDEAL_COMMAND"

// FileName is the name of the file that describes the system in a directory.
const FileName = "ordeal.yaml"

// IsDirectory reports whether the argument of `ordeal test` has the form of a path.
func IsDirectory(system string) bool {
	return strings.ContainsRune(system, os.PathSeparator) || system == "." || system == ".."
}

// SplitVersion splits the argument of `ordeal test` into the system and its version, which may be
// "". The path of a system may itself contain an @. Therefore the longest prefix that names an
// existing file is taken as the system, and only otherwise the text before the first @.
func SplitVersion(argument string) (system, version string) {
	if _, err := os.Stat(argument); err == nil {
		return argument, ""
	}
	for i := strings.LastIndex(argument, "@"); i > 0; i = strings.LastIndex(argument[:i], "@") {
		if _, err := os.Stat(argument[:i]); err == nil {
			return argument[:i], argument[i+1:]
		}
	}
	system, version, _ = strings.Cut(argument, "@")
	return system, version
}

// SystemFile returns the YAML file that the argument of `ordeal test` selects, or "". That is the
// argument itself if it ends in .yaml or .yml, or FileName in the directory that it names. A bare
// name such as etcd is always a built-in system, even if such a directory exists.
func SystemFile(system string) string {
	if ext := filepath.Ext(system); ext == ".yaml" || ext == ".yml" {
		return system
	}
	if !IsDirectory(system) {
		return ""
	}
	file := filepath.Join(system, FileName)
	if _, err := os.Stat(file); err != nil {
		return ""
	}
	return file
}

// Test is the help for `ordeal test`.
const Test = `Test a real system: run its nodes as processes on this machine under faults, and check the history

Usage:
  ordeal test [flags]            the server that ./ordeal.yaml describes; see ordeal init
  ordeal test SYSTEM [flags]

SYSTEM is one of etcd, nats, ordeal, postgres, redis, zookeeper; a YAML file; or a directory, such as
./mine, with an ordeal.yaml or with an adapter in Go. For a server that is built from Go source,
SYSTEM@VERSION selects a release, a commit, a branch or the path of another checkout.

Examples:
  ordeal test -until-fail
  ordeal test etcd@v3.5.4 -nodes=1
  ordeal test etcd@v3.6.17 -upgrade-to=v3.7.4 -simulated
  ordeal test .@v1.2.0 -upgrade-to=.
  ordeal test redis -nemesis=partition
  ordeal test postgres -workload=txn
  ordeal test etcd -h
`

// Nightly is the help for `ordeal nightly`.
const Nightly = `Run new seeds on all cores for a given duration, and keep the fastest reproduction of each kind of failure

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

// Main runs `ordeal test` with the driver of a system, or `ordeal nightly` if the first argument is
// "nightly". It returns the exit code.
func Main(d *driver.Driver, args []string) int {
	if len(args) > 0 && args[0] == "nightly" {
		d.Usage = Nightly
		return process.Nightly(d, args[1:])
	}
	d.Usage = Test
	return d.Main(args)
}
