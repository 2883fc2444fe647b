// Command ordeal-test implements `ordeal test`, and `ordeal nightly -system`, for systems other
// than Ordeal's own store. It is a separate program so that building ordeal does not compile the
// client libraries of those systems. ordeal runs the copy in its own directory, or else builds one
// from its source tree.
//
// Its arguments are the system, optionally "nightly", and the flags.
package main

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"

	"ordeal/cmd/internal/usage"
	"ordeal/harness"
	"ordeal/harness/adapters/etcd"
	"ordeal/harness/adapters/nats"
	"ordeal/harness/adapters/redis"
	"ordeal/harness/adapters/sqldb"
	"ordeal/harness/adapters/zookeeper"
	"ordeal/harness/process"
)

// systems maps the names of the built-in systems to their adapters.
var systems = map[string]func() process.Adapter{
	"etcd": etcd.New, "nats": nats.New, "redis": redis.New, "zookeeper": zookeeper.New,
	"postgres": sqldb.NewPostgres, "sql": sqldb.New,
}

func main() {
	process.Child()
	os.Exit(harness.NewConsole(os.Stderr).Report(run(os.Args[1:])))
}

func run(args []string) error {
	if len(args) == 0 {
		return harness.Usagef("ordeal-test is started by `ordeal test`; see `ordeal test -h`")
	}
	system := args[0]
	name, version, _ := strings.Cut(system, "@")
	if systems[name] == nil {
		return harness.Usagef("unknown system %q: want %s, ordeal, or a directory, such as ./mine",
			name, strings.Join(slices.Sorted(maps.Keys(systems)), ", "))
	}
	d := process.NewDriver(systems[name](), version, usage.TestPrefix+system, []string{system})
	d.ReplayCommand = func(dir string) string {
		return cmp.Or(os.Getenv(usage.CommandVariable), "ordeal") + " replay " + harness.ShellQuote(dir)
	}
	return harness.Exit(usage.Main(d, args[1:]))
}
