// Command ordeal-test implements `ordeal test` and `ordeal nightly -system` for systems other
// than Ordeal's own store. It is a separate program so that building ordeal does not compile the
// client libraries of those systems. ordeal runs the copy in its own directory, or else builds one
// from its source tree.
//
// Its arguments are the system, optionally "nightly", and the flags.
package main

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/cmd/internal/usage"
	"ordeal/harness"
	"ordeal/harness/adapters/etcd"
	"ordeal/harness/adapters/httpkv"
	"ordeal/harness/adapters/nats"
	"ordeal/harness/adapters/redis"
	"ordeal/harness/adapters/spec"
	"ordeal/harness/adapters/sqldb"
	"ordeal/harness/adapters/zookeeper"
	"ordeal/harness/driver"
	"ordeal/harness/process"
)

// systems maps the names of the built-in systems to their adapters.
var systems = map[string]func() process.Adapter{
	"etcd":      etcd.New,
	"nats":      nats.New,
	"redis":     redis.New,
	"zookeeper": zookeeper.New,
	"postgres":  sqldb.NewPostgres,
}

// protocols holds the clients that an ordeal.yaml can select.
var protocols = []spec.Protocol{
	etcd.Protocol, httpkv.Protocol, nats.Protocol, redis.Protocol, sqldb.Protocol, zookeeper.Protocol,
}

func main() {
	// The harness starts helper processes from this executable. In those, Child does not return.
	process.Child()
	err := run(os.Args[1:])
	code := driver.NewConsole(os.Stderr).Report(err)
	os.Exit(code)
}

// run tests the system that args[0] names. The error is a driver.Exit unless the arguments are
// invalid.
func run(args []string) error {
	if len(args) == 0 {
		return harness.Usagef("ordeal-test is started by `ordeal test`; see `ordeal test -h`")
	}
	system := args[0]
	d, err := newDriver(system)
	if err != nil {
		return harness.Usagef("%w", err)
	}
	d.ReplayCommand = func(dir string) string {
		return cmp.Or(os.Getenv(usage.CommandVariable), "ordeal") + " replay " + harness.ShellQuote(dir)
	}
	code := usage.Main(d, args[1:])
	return driver.Exit(code)
}

// newDriver returns the driver of a built-in system or of a file.
func newDriver(system string) (*driver.Driver, error) {
	name, version := usage.SplitVersion(system)
	if file := usage.SystemFile(name); file != "" {
		adapter, err := spec.Load(file, protocols...)
		if err != nil {
			return nil, err
		}
		path, err := filepath.Abs(file) // a simulated run has another working directory
		if err != nil {
			return nil, err
		}
		return process.NewDriver(adapter, version, usage.TestPrefix+system, []string{path}), nil
	}

	newAdapter, ok := systems[name]
	if !ok {
		builtIn := strings.Join(slices.Sorted(maps.Keys(systems)), ", ")
		return nil, fmt.Errorf("unknown system %q: want %s, ordeal, a YAML file (see `ordeal init`), or a "+
			"directory, such as ./mine", name, builtIn)
	}
	return process.NewDriver(newAdapter(), version, usage.TestPrefix+system, []string{system}), nil
}
