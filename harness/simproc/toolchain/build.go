// Package toolchain builds Go programs that run as simulated processes, with deterministic time,
// network, disks, randomness and scheduling. It modifies neither the program nor the Go
// installation. All packages are compiled as by `go build`, so the build cache applies, and a few
// standard library packages are replaced at link time.
//
// Child processes, pwritev, epoll, poll and select are not simulated. A program that uses them
// exits with code 97 and prints a stack trace. IPv6 (except for "[::]"), inotify, io_uring and
// system calls newer than Linux 4.10 fail as on a kernel without them. C code runs, but it blocks
// the whole process when it waits, and it sees the real clock and network. A power loss while C
// code has a file open for writing also exits with code 97. Assembly that makes system calls
// directly sees the real machine too: os.Getpid returns 1, but unix.Getpid of golang.org/x/sys
// returns the real PID. Timers behave as in Go 1.23 and later, whichever version go.mod names.
package toolchain

import (
	"bytes"
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Options configures Build.
type Options struct {
	// Dir is a directory in the module; "" is the current directory.
	Dir string
	// Package is the main package, in the form that `go build` accepts.
	Package string
	// Out is the path of the executable to write.
	Out string
	// Flags are passed to `go build`, for example "-tags=x".
	Flags []string
	// Env is added to the environment of `go build`. For example, "CGO_ENABLED=0" makes the program
	// start faster.
	Env []string
}

// Build writes an executable that runs as a simulated process if the environment variable SIM is
// set, and normally otherwise. It leaves an up-to-date executable unchanged.
//
// It returns an error for an unsupported Go version or platform, and for a build with the race
// detector.
func Build(ctx context.Context, options Options) (err error) {
	b := builder{ctx: ctx, Options: options}
	b.Out, err = filepath.Abs(b.Out)
	if err != nil {
		return err
	}
	if err := b.build(); err != nil {
		return fmt.Errorf("build %s for simulation: %w", options.Package, err)
	}
	return nil
}

// builder runs the go command for one program.
type builder struct {
	Options
	// ctx kills the running go command when it ends.
	ctx context.Context
	// goroot is "" until the module's Go installation has been determined.
	goroot string
}

// flags returns the flags for `go build`. PGO profiles and VCS stamps are disabled, because they
// would change the executable without a source change.
func (b builder) flags() []string { return append([]string{"-pgo=off", "-buildvcs=false"}, b.Flags...) }

// goCommand runs the go command in b.Dir with additional environment variables. Its error includes
// the command's standard error.
func (b builder) goCommand(environment []string, args ...string) (stdout, stderr []byte, err error) {
	program := "go"
	env := slices.Concat(os.Environ(), b.Env, environment)
	if b.goroot != "" {
		program = filepath.Join(b.goroot, "bin", "go")
		// Prevent the go command from switching to a toolchain that the overlay was not made for.
		env = append(env, "GOROOT="+b.goroot, "GOTOOLCHAIN=local")
	}
	command := exec.CommandContext(b.ctx, program, args...)
	command.Dir = b.Dir
	command.Env = env
	var out, errs bytes.Buffer
	command.Stdout = &out
	command.Stderr = &errs
	if err := command.Run(); err != nil {
		return nil, nil, fmt.Errorf("go %s: %w\n%s", args[0], err, errs.Bytes())
	}
	return out.Bytes(), errs.Bytes(), nil
}

// ID identifies the Go installation together with the simulation patches. Programs built with
// different IDs may behave differently. It uses the installation that the go command selects in the
// current directory, and writes the overlay if the cache lacks it.
func ID(ctx context.Context) (string, error) {
	b := builder{ctx: ctx}
	overlay, err := b.overlay()
	return filepath.Base(filepath.Dir(overlay)), err
}

// overlay writes the patched Go sources if necessary and returns the path of the overlay file.
// Later commands use the same Go installation.
func (b *builder) overlay() (string, error) {
	text, _, err := b.goCommand(nil, "env", "-json", "GOVERSION", "GOROOT", "GOOS", "GOARCH", "GOMODCACHE")
	if err != nil {
		return "", err
	}
	var installation goInstallation
	if err := json.Unmarshal(text, &installation); err != nil {
		return "", err
	}
	if err := installation.check(); err != nil {
		return "", err
	}
	if err := installation.linkOutsideModuleCache(); err != nil {
		return "", err
	}
	b.goroot = installation.GOROOT
	return installation.writeOverlay()
}

// build compiles the program as usual, compiles only the patched standard packages with the
// overlay, and links the two. Compiling the whole program with the overlay would rebuild every
// package, because all of them depend on the runtime.
func (b *builder) build() error {
	overlay, err := b.overlay()
	if err != nil {
		return err
	}

	// With all packages in the build cache, the plan refers to their archives there.
	if _, err := b.compile(nil, append(b.flags(), b.Package)...); err != nil {
		return err
	}
	plan, err := b.linkPlan()
	if err != nil {
		return err
	}
	if plan.packages["runtime/race"] != "" {
		return errors.New("the race detector is not supported: build without -race")
	}
	id := plan.id(overlay)
	if buildID(b.Out) == id {
		return nil // up to date
	}

	// Disable cgo to get the pure Go resolver, which is simulated.
	args := append([]string{"-pgo=off", "-overlay=" + overlay}, changedPackages()...)
	patched, err := b.compile([]string{"CGO_ENABLED=0"}, args...)
	if err != nil {
		return err
	}
	return b.link(plan, patched, id)
}

// compile compiles packages and their dependencies, and returns their archives by import path. It
// uses `go list -export`, which fills the build cache without linking. Packages without an archive,
// such as unsafe, are omitted.
func (b builder) compile(environment []string, args ...string) (map[string]string, error) {
	args = append([]string{"list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}"}, args...)
	text, _, err := b.goCommand(environment, args...)
	if err != nil {
		return nil, err
	}
	files := make(map[string]string)
	for line := range strings.Lines(string(text)) {
		if name, file, _ := strings.Cut(strings.TrimSpace(line), " "); file != "" {
			files[name] = file
		}
	}
	return files, nil
}

// linkPlan describes how `go build` would link the program.
type linkPlan struct {
	// args holds the arguments of the linker, without -o, -importcfg and -buildid.
	args []string
	// packages maps each import path to the package's archive.
	packages map[string]string
	// others holds the remaining lines of the linker's configuration.
	others []string
}

// linkPlan parses the linker's configuration and command from the output of `go build -n`. All
// packages must already be in the build cache, or the plan would refer to temporary files that do
// not exist.
func (b builder) linkPlan() (linkPlan, error) {
	plan := linkPlan{packages: make(map[string]string)}
	args := append([]string{"build", "-n", "-o", b.Out + ".unused"}, b.flags()...)
	_, text, err := b.goCommand(nil, append(args, b.Package)...)
	if err != nil {
		return plan, err
	}

	// The output is a shell script, which writes the configuration as a here-document.
	configuration := false
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(line, "cat >") && strings.Contains(line, "importcfg.link"):
			configuration = true
		case line == "EOF":
			configuration = false
		case configuration:
			if entry, ok := strings.CutPrefix(line, "packagefile "); ok {
				name, file, _ := strings.Cut(entry, "=")
				plan.packages[name] = file
			} else {
				plan.others = append(plan.others, line)
			}
		case strings.Contains(line, "/link -o "):
			_, rest, _ := strings.Cut(line, "/link -o ")
			words, err := splitWords(rest)
			if err != nil {
				return plan, err
			}
			plan.addArgs(words)
		}
	}

	// The last argument is the archive of the main package.
	if len(plan.args) == 0 || strings.HasPrefix(plan.args[len(plan.args)-1], "$WORK") {
		return plan, errors.New("no link command in the output of `go build -n`: the package must be a main package")
	}
	return plan, nil
}

// addArgs adds the words that follow "link -o", except for those that builder.link supplies itself.
func (p *linkPlan) addArgs(words []string) {
	for i := 1; i < len(words); i++ { // the first is the output
		if words[i] == "-importcfg" {
			i++ // skip its value too
		} else if !strings.HasPrefix(words[i], "-buildid=") {
			p.args = append(p.args, withSynchronousTimers(words[i]))
		}
	}
}

// withSynchronousTimers changes the linker argument that gives a module for Go 1.22 or older the
// asynchronous timer channels of that version, with which a synctest bubble cannot start.
func withSynchronousTimers(arg string) string {
	return strings.Replace(arg, "asynctimerchan=1", "asynctimerchan=0", 1)
}

// splitWords splits a line of `go build -n` into words, which may be Go-quoted.
func splitWords(line string) ([]string, error) {
	var words []string
	for line = strings.TrimSpace(line); line != ""; line = strings.TrimSpace(line) {
		if line[0] != '"' {
			word, rest, _ := strings.Cut(line, " ")
			words = append(words, word)
			line = rest
			continue
		}
		quoted, err := strconv.QuotedPrefix(line)
		if err != nil {
			return nil, fmt.Errorf("parse linker arguments: %w", err)
		}
		word, _ := strconv.Unquote(quoted) // QuotedPrefix has validated it
		words = append(words, word)
		line = line[len(quoted):]
	}
	return words, nil
}

// id returns the build ID of a program. It covers the content, because Go's cache files are
// content-addressed.
func (p *linkPlan) id(overlay string) string {
	text, _ := json.Marshal([]any{overlay, p.args, p.packages, p.others}) // cannot fail
	return fmt.Sprintf(idPrefix+"%x", sha256.Sum256(text))
}

// Check returns nil if a program was built for simulation, and otherwise an error with the reason.
// It reads only the build ID, so it also accepts a program that was built with older patches.
func Check(program string) error {
	if strings.HasPrefix(buildID(program), idPrefix) {
		return nil
	}
	if _, err := os.Stat(program); err != nil {
		return err
	}
	if _, err := buildinfo.ReadFile(program); err != nil {
		return fmt.Errorf("%s is not written in Go; only Go programs can run in simulated time", program)
	}
	return fmt.Errorf("%s was not built for simulated time; build it with package harness/simproc/toolchain", program)
}

// idPrefix starts the build ID of every executable that Build writes, by which Check recognizes it.
const idPrefix = "simproc/"

// buildID returns the Go build ID of an executable, or "".
func buildID(program string) string {
	file, err := elf.Open(program)
	if err != nil {
		return ""
	}
	defer file.Close()
	const header = 16 // note header size; its second word is the length
	section := file.Section(".note.go.buildid")
	if section == nil {
		return ""
	}
	note, err := section.Data()
	if err != nil || len(note) < header {
		return ""
	}
	size := int(binary.LittleEndian.Uint32(note[4:]))
	return string(note[header:min(len(note), header+size)])
}

// link links the program with the patched archives in place of the original ones. It writes to a
// temporary directory and renames the result, so b.Out is never incomplete. id becomes the build
// ID. Patched packages that the program does not import are skipped, and plan.packages is modified.
func (b builder) link(plan linkPlan, patched map[string]string, id string) error {
	changed := slices.DeleteFunc(changedPackages(), func(name string) bool { return plan.packages[name] == "" })
	relinker, err := newRelinker(plan.packages, patched, changed)
	if err != nil {
		return err
	}
	temporary, err := os.MkdirTemp(filepath.Dir(b.Out), ".link")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)

	for i, name := range changed {
		archive, err := relinker.rewrite(name)
		if err != nil {
			return err
		}
		file := filepath.Join(temporary, fmt.Sprint(i, ".a"))
		if err := os.WriteFile(file, archive, 0o600); err != nil {
			return err
		}
		plan.packages[name] = file
	}

	var configuration bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(plan.packages)) {
		fmt.Fprintf(&configuration, "packagefile %s=%s\n", name, plan.packages[name])
	}
	configuration.WriteString(strings.Join(plan.others, "\n") + "\n")
	file := filepath.Join(temporary, "importcfg")
	if err := os.WriteFile(file, configuration.Bytes(), 0o600); err != nil {
		return err
	}

	program := filepath.Join(temporary, "program")
	// The overlay uses linknames that the linker rejects by default.
	args := []string{"tool", "link", "-o", program, "-importcfg", file, "-buildid=" + id, "-checklinkname=0", "-w"}
	if _, _, err := b.goCommand(nil, append(args, plan.args...)...); err != nil {
		return err
	}
	return os.Rename(program, b.Out)
}
