package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/cespare/xxhash/v2"

	"ordeal/cluster/ordealkv"
	"ordeal/cluster/simtest/runner"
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
	"etcd": etcd.New, "nats": nats.New, "ordeal": ordealkv.New, "redis": redis.New, "zookeeper": zookeeper.New,
	"postgres": sqldb.NewPostgres, "sql": sqldb.New,
}

const testUsage = `Test a real system: run its nodes as processes on this machine under faults, and check the history

Usage:
  ordeal test SYSTEM [flags]

SYSTEM is one of %s,
optionally followed by @VERSION if the adapter can download releases. It can also be the directory
of your own adapter, such as ./mine.

Examples:
  ordeal test etcd@v3.5.4 -nodes=1
  ordeal test redis -nemesis=partition
  ordeal test postgres -workload=txn
  ordeal test etcd -h
`

// testPrefix, followed by the system, is the name under which runs of `ordeal test` are recorded.
const testPrefix = "ordeal test "

func systemNames() string { return strings.Join(slices.Sorted(maps.Keys(systems)), ", ") }

func testMain(args []string) int {
	usage := fmt.Sprintf(testUsage, systemNames())
	if len(args) == 1 && slices.Contains([]string{"-h", "-help", "--help"}, args[0]) {
		fmt.Print(usage)
		return harness.ExitOK
	} else if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		fmt.Fprint(os.Stderr, usage)
		return harness.ExitUsage
	}
	d, err := systemDriver(args[0], args[1:])
	if err != nil {
		return exitCode(err)
	}
	d.Usage = usage
	return d.Main(args[1:])
}

// systemDriver returns the driver of a built-in system. If system is the directory of a user's
// adapter, it builds that program and execs it with args.
func systemDriver(system string, args []string) (*harness.Driver, error) {
	if strings.ContainsRune(system, os.PathSeparator) || system == "." {
		bin, err := buildAdapter(system)
		if err != nil {
			return nil, err
		}
		// The program takes its name, which it records and prints, from the first argument.
		return nil, syscall.Exec(bin, append([]string{testPrefix + system}, args...), os.Environ())
	}
	name, version, _ := strings.Cut(system, "@")
	if systems[name] == nil {
		return nil, harness.Usagef("unknown system %q: want %s, or the directory of an adapter, such as ./mine", name, systemNames())
	}
	d := process.NewDriver(systems[name](), version, testPrefix+system, []string{"test", system})
	d.ReplayCommand = runner.ReplayCommand
	return d, nil
}

func buildAdapter(dir string) (string, error) {
	path, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("locate cache directory for adapters: %w", err)
	}
	bin := filepath.Join(cache, "ordeal", "adapters", fmt.Sprintf("%s-%x", filepath.Base(path), xxhash.Sum64String(path)))
	build := exec.Command("go", "build", "-o", bin, ".")
	build.Dir, build.Stdout, build.Stderr = path, os.Stderr, os.Stderr
	if err := build.Run(); err != nil {
		return "", fmt.Errorf("build the adapter in %s: %w", dir, err)
	}
	return bin, nil
}
