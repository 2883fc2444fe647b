package main

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/cespare/xxhash/v2"

	"ordeal/cluster/ordealkv"
	"ordeal/cluster/simtest/runner"
	"ordeal/cmd/internal/usage"
	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/harness/process"
	"ordeal/harness/simproc/toolchain"
)

// testMain implements `ordeal test` and returns the exit code. The system must be the first
// argument, because it determines which flags exist. Without one, the system is that of
// ./ordeal.yaml.
func testMain(args []string) int {
	switch {
	case len(args) > 0 && !strings.HasPrefix(args[0], "-"):
		return testSystem(args[0], args[1:])
	case usage.SystemFile(".") != "":
		return testSystem(".", args)
	case len(args) == 1 && isHelpFlag(args[0]):
		fmt.Print(usage.Test)
		return driver.ExitOK
	}
	return exitCode(fmt.Errorf("no %s in this directory: run `ordeal init`, or name a system; see `ordeal test -h`",
		usage.FileName))
}

// testSystem tests a system and returns the exit code. This program tests only Ordeal's own store.
// For other systems, it is replaced by the user's adapter or by ordeal-test.
func testSystem(system string, args []string) int {
	name, version := usage.SplitVersion(system)
	if name == "ordeal" {
		d := process.NewDriver(ordealkv.New(), version, usage.TestPrefix+system, []string{"test", system})
		d.ReplayCommand = runner.ReplayCommand
		return usage.Main(d, args)
	}
	if !usage.IsDirectory(name) || usage.SystemFile(name) != "" {
		// The system is built in, or described by a YAML file.
		err := execTester(append([]string{system}, args...))
		return exitCode(err)
	}

	// The system is a directory with an adapter in Go.
	if version != "" {
		return exitCode(fmt.Errorf("%s: a version requires an %s; for an adapter in Go, use -bin",
			system, usage.FileName))
	}
	bin, err := buildProgram(system)
	if err != nil {
		return exitCode(err)
	}
	// The program takes its name, which it records and prints, from the first argument.
	argv := append([]string{usage.TestPrefix + system}, args...)
	err = syscall.Exec(bin, argv, os.Environ())
	return exitCode(err)
}

// tester is the program that contains the clients of other systems.
const tester = "ordeal-test"

// execTester replaces this process with ordeal-test. It returns only if that fails.
func execTester(args []string) error {
	bin, err := findTester()
	if err != nil {
		return err
	}
	// ordeal-test prints replay commands, which must start the way the user started this program.
	if err := os.Setenv(usage.CommandVariable, runner.Command()); err != nil {
		return err
	}
	return syscall.Exec(bin, append([]string{bin}, args...), os.Environ())
}

// findTester returns the path of ordeal-test. It prefers the copy next to this executable, which
// must have the same revision, and otherwise builds one from the source tree.
func findTester() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	installed := filepath.Join(filepath.Dir(self), tester)
	if _, err := os.Stat(installed); err == nil {
		if err := checkRevision(installed, harness.Revision()); err != nil {
			return "", err
		}
		return installed, nil
	}

	tree, err := runner.SourceTree()
	if err != nil {
		return "", fmt.Errorf("%s is missing; install it with `go install ./cmd/...` in Ordeal's source tree: %w",
			installed, err)
	}
	return buildProgram(filepath.Join(tree, "cmd", tester))
}

// checkRevision returns an error unless the executable was built from the given revision. It cannot
// distinguish builds without version control information, or with different uncommitted changes.
func checkRevision(bin, revision string) error {
	info, err := buildinfo.ReadFile(bin)
	if err != nil {
		return err
	}
	if info.Main.Version != revision {
		return fmt.Errorf("%s has revision %s, but ordeal has %s: remove it, or run `go install ./cmd/...` "+
			"in Ordeal's source tree", bin, info.Main.Version, revision)
	}
	return nil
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
