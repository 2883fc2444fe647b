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

// GoProgram is a program that is built from its public Go module. The go command fetches what it needs, and the result is
// static: it runs in any container.
type GoProgram struct {
	// Name is that of the system, such as etcd. The result is called Name-Version.
	Name string
	// Module and Version say where it is from: go.etcd.io/etcd/server/v3, v3.5.4. Package is what is fetched of the
	// module; "" is its root.
	Module, Version, Package string
	// Main is the source of a main package that starts the program; "" if Package is one itself.
	Main string
}

// Build puts the program into the folder dir and returns its path. It needs the go command and its module proxy, or a
// module cache that has all. Nobody sees half a program, even if two build the same.
func (p GoProgram) Build(dir string, simulated bool, status io.Writer) (string, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return "", fmt.Errorf("%s %s is built from its source, and there is no go command in PATH: install Go from "+
			"go.dev, or give the path of a program that is there with -bin", p.Name, p.Version)
	}
	work, err := os.MkdirTemp(dir, "build-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(work) }() // what stays is in a cache, and harms nobody

	pkg, target := strings.TrimSuffix(p.Module+"/"+p.Package, "/"), "."
	if p.Main == "" {
		target = pkg
	} else if err := os.WriteFile(filepath.Join(work, "main.go"), []byte(p.Main), 0o644); err != nil {
		return "", err
	}
	if err := goCommand(work, "mod", "init", "built"); err != nil {
		return "", err
	}
	fmt.Fprintf(status, "%s %s: fetching its source\n", p.Name, p.Version)
	if err := goCommand(work, "get", pkg+"@"+p.Version); err != nil {
		return "", fmt.Errorf("%s %s can't be had: is there such a version? %w", p.Name, p.Version, err)
	}
	fmt.Fprintf(status, "%s %s: compiling it, which takes a minute or two, but only once\n", p.Name, p.Version)
	built := filepath.Join(work, "program")
	if simulated {
		err = toolchain.Build(context.Background(),
			toolchain.Options{Dir: work, Package: target, Out: built, Env: goEnvironment})
	} else {
		err = goCommand(work, "build", "-ldflags=-s -w", "-o", built, target)
	}
	if err != nil {
		return "", fmt.Errorf("%s %s does not build with this Go: %w", p.Name, p.Version, err)
	}
	path := filepath.Join(dir, p.Name+"-"+p.Version)
	return path, os.Rename(built, path)
}

// goEnvironment has the go command work in a module of its own, whatever the caller's settings are. Without cgo a program is
// static: it runs in a container without any library, too.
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

// linesShown is how much of what the go command said is worth an error.
const linesShown = 8
