package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/cespare/xxhash/v2"

	source "ordeal"
	"ordeal/cluster/ordealkv"
	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/adapters"
	"ordeal/servers/command"
	"ordeal/simproc/toolchain"
)

// testCommand is `ordeal test`.
var testCommand = searchCommand{
	name:  "test",
	args:  "[SYSTEM]",
	short: "Test your server or a bundled system under faults, in simulated or in real time",
	details: `Without SYSTEM, the command tests the server that ./ordeal.yaml describes; see ` + "`ordeal init`" + `.
Such a server runs in simulated time by default if it is built from Go source. SYSTEM is one of
etcd, nats, ordeal, postgres, redis, redis-cluster, zookeeper; a YAML file; or a directory, such as
./mine, with an ordeal.yaml or with an adapter in Go. For a server that is built from Go source,
SYSTEM@VERSION selects a release, a commit, a branch or the path of another checkout. The flags
depend on the system: ` + "`ordeal help test SYSTEM`" + ` lists those of a system.

Without -seed, -seeds, -duration, -schedule, -repeat, -for or -until-fail, the command starts new
runs for a minute, and until every workload has had one. In real time, a run takes about a minute
itself. The command stops at the first failure.`,
	examples: `  ordeal test -until-fail
  ordeal test etcd@v3.5.4 -nodes=1
  ordeal test etcd@v3.6.17 -upgrade-to=v3.7.4 -simulated
  ordeal test .@v1.2.0 -upgrade-to=.
  ordeal test redis -nemesis=partition
  ordeal test postgres -workload=txn`,
	defaultSystem: func([]string) string { return "." },
	configure: func(d *cli.Command, _ string) func() {
		d.ReplayCommand = replayAnywhere
		return nil
	},
}

// ownStore is the name of Ordeal's own store as a system.
const ownStore = "ordeal"

// isAdapter reports whether a system, without its version, is the directory of an adapter in Go.
func isAdapter(name string) bool { return adapters.IsDirectory(name) && adapters.File(name) == "" }

// loadSystem returns the adapter of Ordeal's store, of a bundled system or of a file.
func loadSystem(name string) (servers.Adapter, error) {
	if name == ownStore {
		return ordealkv.New(), nil
	}
	return adapters.Load(name, ordealkv.Protocol)
}

// newTestCLI returns the command of Ordeal's store, of a bundled system or of a file.
func newTestCLI(name, version string) (*cli.Command, error) {
	in := command.Invocation{Version: version}
	adapter, err := loadSystem(name)
	if err != nil {
		return nil, err
	}
	casesDir := search.CasesDir
	if file := adapters.File(name); file != "" {
		casesDir = filepath.Join(filepath.Dir(file), casesDir)
		name = runs.Absolute(file) // guests and replays have other working directories
		text, err := servers.ReadFile(name)
		if err != nil {
			return nil, err
		}
		in.File = name
		in.FileText = string(text)
	}
	in.GuestDir = sourceOf("cmd/internal/guest")
	in.GuestArgs = []string{name}
	if ordealkv.IsClientOf(adapter) { // the usual guest omits the store and its client
		in.GuestDir = sourceOf("cmd/ordeal")
		in.GuestArgs = []string{"test", name}
	}
	in.System = filepath.Base(name)
	in.Name = runs.TestPrefix + name
	if version != "" {
		in.Name += "@" + version
	}
	d := command.NewCommand(adapter, in)
	d.SetDefault("cases", casesDir)
	return d, nil
}

// sourceOf returns a function that locates a directory of Ordeal's source.
func sourceOf(dir string) func() (string, error) {
	return func() (string, error) {
		root, err := source.SourceDir()
		return filepath.Join(root, dir), err
	}
}

// execAdapter replaces this process with the adapter whose main package is in dir. It returns only
// if that fails.
func execAdapter(dir, version string, args []string) error {
	if version != "" {
		return fmt.Errorf("%s@%s: a version requires an %s; for an adapter in Go, use -bin",
			dir, version, adapters.FileName)
	}
	bin, err := buildProgram(dir)
	if err != nil {
		return err
	}
	// The program takes its name, which it records, from the first argument.
	argv := append([]string{runs.TestPrefix + runs.Absolute(dir)}, xslices.Map(args, unescape)...)
	if err := os.Setenv(command.CommandVariable, runs.Command()); err != nil {
		return err
	}
	return syscall.Exec(bin, argv, os.Environ())
}

// buildProgram builds the main package in dir and returns the path of the executable, which is in
// the user's cache directory. It skips the build if the sources have not changed.
func buildProgram(dir string) (string, error) {
	path, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("locate cache directory: %w", err)
	}
	// The hash keeps directories of the same name apart.
	name := fmt.Sprintf("%s-%x", filepath.Base(path), xxhash.Sum64String(path))
	bin := filepath.Join(cache, "ordeal", "adapters", name)

	build := exec.Command("go", "build", "-o", bin, ".")
	build.Dir = path
	build.Stdout = os.Stderr
	build.Stderr = os.Stderr
	options := toolchain.Options{Dir: path, Package: ".", Out: bin}
	if err := toolchain.IfChanged(options, "", build.Run); err != nil {
		return "", fmt.Errorf("build the program in %s: %w", dir, err)
	}
	return bin, nil
}
