package main

import (
	"context"
	"flag"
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
	"ordeal/harness"
	"ordeal/harness/adapters/etcd"
	"ordeal/harness/adapters/nats"
	"ordeal/harness/adapters/redis"
	"ordeal/harness/adapters/sqldb"
	"ordeal/harness/adapters/zookeeper"
	"ordeal/harness/process"
)

// systems are those that can be tried by name.
var systems = map[string]func() process.Adapter{
	"etcd": etcd.New, "nats": nats.New, "ordeal": ordealkv.New, "redis": redis.New, "zookeeper": zookeeper.New,
	"postgres": sqldb.NewPostgres, "sql": sqldb.New,
}

const testUsage = `Try a real system: its nodes as processes on this machine, under faults, and judge what its clients saw

Usage:
  ordeal test SYSTEM [flags]

SYSTEM is %s; with @VERSION where versions can be fetched; or the folder of an adapter of your own, such as ./mine.

Examples:
  ordeal test etcd@v3.5.4 -nodes=1
  ordeal test redis -nemesis=partition
  ordeal test postgres -workload=txn
  ordeal test etcd -h
`

// testCommand is for the list of commands: main calls runTest itself.
func testCommand() command {
	return command{
		name: "test", args: "SYSTEM", short: "Try a real system, such as etcd or Redis: its nodes as processes on this machine, under faults",
		flags: func(*flag.FlagSet) func(context.Context, []string) error { return nil },
	}
}

// runTest is the command test. It has no part in the other commands' parsing, because a trial starts this program again
// with the same arguments.
func runTest(args []string) int {
	usage := fmt.Sprintf(testUsage, strings.Join(slices.Sorted(maps.Keys(systems)), ", "))
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		fmt.Fprint(os.Stderr, usage)
		return harness.ExitUsage
	}
	name, version, _ := strings.Cut(args[0], "@")
	if strings.ContainsRune(args[0], os.PathSeparator) || args[0] == "." {
		return runAdapter(args[0], args[1:])
	}
	adapter := systems[name]
	if adapter == nil {
		fmt.Fprintf(os.Stderr, "ordeal: there is no system %q\n\n%s", name, usage)
		return harness.ExitUsage
	}
	return process.Test(adapter(), version, "ordeal test "+args[0], args[1:])
}

// runAdapter builds somebody's own program in its module, and becomes it.
func runAdapter(dir string, args []string) int {
	bin, err := buildAdapter(dir)
	if err == nil {
		// It says how to make a trial again by its own name.
		err = syscall.Exec(bin, append([]string{"ordeal test " + dir}, args...), os.Environ())
	}
	fmt.Fprintln(os.Stderr, "ordeal: "+err.Error())
	return harness.ExitUsage
}

func buildAdapter(dir string) (string, error) {
	path, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("programs are kept in the user's cache: %w", err)
	}
	bin := filepath.Join(cache, "ordeal", "adapters", fmt.Sprintf("%s-%x", filepath.Base(path), xxhash.Sum64String(path)))
	build := exec.Command("go", "build", "-o", bin, ".")
	build.Dir, build.Stdout, build.Stderr = path, os.Stderr, os.Stderr
	if err := build.Run(); err != nil {
		return "", fmt.Errorf("build the adapter in %s: %w", dir, err)
	}
	return bin, nil
}
