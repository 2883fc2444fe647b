package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"ordeal/harness/simproc/toolchain"
)

// GoProgram describes a program that is built from a public Go module. The go command fetches the
// dependencies. The executable is static, so it runs in any container.
type GoProgram struct {
	// Name is the system's name, such as etcd. The executable is named Name-Version.
	Name string
	// Module and Version identify the source, such as go.etcd.io/etcd/server/v3 and v3.5.4. Package
	// is the package within the module; "" is its root.
	Module, Version, Package string
	// Main is the source of a main package that starts the program, or "" if Package is a main
	// package.
	Main string
}

// Build builds the program in dir and returns the path of the executable. It requires the go
// command and either a module proxy or a complete module cache. The executable is installed
// atomically, so concurrent builds are safe.
func (p GoProgram) Build(dir string, simulated bool, status io.Writer) (string, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return "", fmt.Errorf("build %s %s: go command not found in PATH; install Go from "+
			"go.dev, or set -bin to an existing executable", p.Name, p.Version)
	}
	work, err := os.MkdirTemp(dir, "build-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(work) }() // leftovers in the cache are harmless

	pkg, target := strings.TrimSuffix(p.Module+"/"+p.Package, "/"), "."
	if p.Main == "" {
		target = pkg
	} else if err := os.WriteFile(filepath.Join(work, "main.go"), []byte(p.Main), 0o644); err != nil {
		return "", err
	}
	if err := goCommand(work, "mod", "init", "built"); err != nil {
		return "", err
	}
	fmt.Fprintf(status, "%s %s: fetching source\n", p.Name, p.Version)
	if err := goCommand(work, "get", pkg+"@"+p.Version); err != nil {
		return "", fmt.Errorf("fetch %s %s (check that the version exists): %w", p.Name, p.Version, err)
	}
	fmt.Fprintf(status, "%s %s: compiling (takes a minute or two; the result is cached)\n", p.Name, p.Version)
	built := filepath.Join(work, "program")
	if simulated {
		err = toolchain.Build(context.Background(),
			toolchain.Options{Dir: work, Package: target, Out: built, Env: goEnvironment})
	} else {
		err = goCommand(work, "build", "-ldflags=-s -w", "-o", built, target)
	}
	if err != nil {
		return "", fmt.Errorf("build %s %s: %w", p.Name, p.Version, err)
	}
	path := filepath.Join(dir, p.Name+"-"+p.Version)
	return path, os.Rename(built, path)
}

// goEnvironment isolates the go command from the caller's workspace and settings. Disabling cgo
// makes the executable static.
var goEnvironment = []string{"GOWORK=off", "GOFLAGS=-mod=mod", "CGO_ENABLED=0", "GOOS=", "GOARCH="}

// goCommand runs the go command.
func goCommand(dir string, args ...string) error {
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), goEnvironment...)
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return errors.New("go " + args[0] + ": " + strings.Join(lines[max(0, len(lines)-linesShown):], "\n"))
}

// linesShown is the number of trailing lines of the go command's output that an error includes.
const linesShown = 8
