// Package toolchain builds Go programs that run as simulated processes, with deterministic time,
// network, disks, randomness and scheduling. It modifies neither the program nor the Go
// installation: `go build -overlay` replaces a few files of the standard library. Every package
// depends on those, so the first build compiles all packages again. Later builds use Go's cache.
//
// Child processes, pwritev, epoll, poll, select, the kernel's timers, runtime/trace, CPU profiles and
// the profile goroutineleak are not simulated. A program that uses them reports that to the world,
// prints a stack trace and exits with code 97. IPv6 (except for "[::]"), inotify, io_uring and
// system calls newer than Linux 4.10 fail as on a kernel without them. C code runs, but it blocks
// the whole process when it waits, and it sees the real clock and network. A power loss while C
// code has a file open for writing also exits with code 97. Assembly that makes system calls
// directly sees the real machine too: os.Getpid returns 1, but unix.Getpid of golang.org/x/sys
// returns the real PID. Timers behave as in Go 1.23 and later, whichever version go.mod names.
package toolchain

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"
)

// Options configures Build.
type Options struct {
	// Dir is a directory in the module; "" is the current directory.
	Dir string
	// Package is the main package or, with Test, any package, in the form that `go build` accepts.
	Package string
	// Out is the path of the executable to write.
	Out string
	// Tags holds build tags. Except with Test, those of GOFLAGS are added.
	Tags []string
	// Overlay, if not "", is a file for `go build -overlay` that replaces sources of the program. It takes
	// the place of that in GOFLAGS, which [Changes] therefore includes.
	Overlay string
	// Env is added to the environment of `go build`. For example, "CGO_ENABLED=0" makes the program
	// start faster.
	Env []string
	// Stripped omits the debug information, which saves time in linking. The program behaves the same.
	Stripped bool
	// Test builds the tests of the package, as `go test -c` does.
	Test bool
	// Race enables the race detector. It requires Test.
	Race bool
}

// Build writes an executable that runs as a simulated process if the environment variable SIM is
// set, and normally otherwise. It leaves an up-to-date executable unchanged. The executable contains no
// path of this machine; see [Roots] and [SourceDirs].
//
// It returns an error for an unsupported Go version or platform, and for a server with the race
// detector. If the go command fails, the error wraps a [GoError].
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
	// moduleCache is set together with goroot.
	moduleCache string
}

// GoError is the failure of a go command.
type GoError struct {
	// Command is its first argument, such as "build".
	Command string
	// Output is its standard error.
	Output string
	// Err is the error of its process.
	Err error
}

// Error implements error.
func (e *GoError) Error() string { return fmt.Sprintf("go %s: %v\n%s", e.Command, e.Err, e.Output) }

// Unwrap returns e.Err.
func (e *GoError) Unwrap() error { return e.Err }

// Go runs the go command in a directory, and returns its output. The error is a [GoError].
func Go(ctx context.Context, dir string, args ...string) ([]byte, error) {
	return builder{ctx: ctx, Options: Options{Dir: dir}}.goCommand(args...)
}

// goCommand runs the go command in b.Dir and returns its output. Its error includes the command's
// standard error.
func (b builder) goCommand(args ...string) ([]byte, error) {
	program := "go"
	env := slices.Clone(b.Env)
	if b.goroot != "" {
		program = filepath.Join(b.goroot, "bin", "go")
		// Prevent the go command from switching to a toolchain that the overlay was not made for.
		env = append(env, "GOROOT="+b.goroot, "GOTOOLCHAIN=local")
	}
	command := exec.CommandContext(b.ctx, program, args...)
	command.Dir = b.Dir
	command.Env = append(command.Environ(), env...)
	if cache, err := os.Open(b.moduleCache); err == nil {
		defer cache.Close()
		command.ExtraFiles = []*os.File{cache} // see moduleCacheAlias
	}
	var out, errs bytes.Buffer
	command.Stdout = &out
	command.Stderr = &errs
	if err := command.Run(); err != nil {
		return nil, &GoError{Command: args[0], Output: errs.String(), Err: err}
	}
	return out.Bytes(), nil
}

// ID identifies the Go installation together with the simulation patches. Programs built with
// different IDs may behave differently. It uses the installation that the go command selects outside
// of any module, and writes the overlay if the cache lacks it.
func ID(ctx context.Context) (string, error) {
	b := builder{ctx: ctx, Options: Options{Dir: "/"}}
	overlay, err := b.overlay()
	return filepath.Base(filepath.Dir(overlay)), err
}

// overlay writes the patched Go sources if necessary and returns the path of the overlay file.
// Later commands use the same Go installation.
func (b *builder) overlay() (string, error) {
	text, err := b.goCommand("env", "-json", "GOVERSION", "GOROOT", "GOOS", "GOARCH", "GOMODCACHE", "GOEXPERIMENT")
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
	b.goroot, b.moduleCache = installation.GOROOT, filepath.Clean(installation.GOMODCACHE)
	b.Env = append(slices.Clone(b.Env), "GOEXPERIMENT="+installation.experiments())
	return installation.writeOverlay()
}

// simulatedTag is a build tag that marks the executables of Build.
const simulatedTag = "ordeal_simulated"

// build compiles the program with the patched standard library.
func (b *builder) build() error {
	overlay, err := b.overlay()
	if err != nil {
		return err
	}
	finish := awaitFirstBuild(b.ctx, filepath.Dir(overlay))
	defer finish()
	work, err := os.MkdirTemp("", "overlay")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	changes, err := NewChanges(b.ctx, b.Options, true /* simulated */)
	if err != nil {
		return err
	}
	if err := changes.addOverlay("" /* dir */, overlay); err != nil {
		return err
	}
	if b.Overlay, err = changes.Write(work); err != nil {
		return err
	}
	// Only the resolver that is written in Go is simulated. C code would also make the executable depend
	// on the machine's compiler.
	b.Tags = append([]string{simulatedTag, "netgo", "osusergo"}, b.Tags...)

	packages, err := b.listWithDependencies()
	if err != nil {
		return err
	}
	ldflags, err := b.linkerFlags(packages)
	if err != nil {
		return err
	}
	if err := redirectProgram(packages, changes); err != nil {
		return err
	}
	if b.Overlay, err = changes.Write(work); err != nil {
		return err
	}

	args := []string{"build"}
	if b.Test {
		args = []string{"test", "-c", "-vet=off"}
	}
	if _, err := b.onPackage(ldflags, append(args, "-json=false", "-trimpath", "-o", b.Out)...); err != nil {
		return err
	}
	dirs := moduleDirs(packages, b.moduleCache)
	dirs[""] = filepath.Join(b.goroot, "src")
	saveSourceDirs(b.Out, dirs)
	return nil
}

// firstBuildPollInterval is the interval at which a build checks whether the first one has ended.
const firstBuildPollInterval = 100 * time.Millisecond

// awaitFirstBuild waits while another build is the first with the overlay in dir. Concurrent go commands share
// no work, so each of them would compile the patched standard library. The caller must call finish after its
// build. Errors are ignored, because they only cost time.
func awaitFirstBuild(ctx context.Context, dir string) (finish func()) {
	lock := flock.New(filepath.Join(dir, "first-build.lock"))
	marker := filepath.Join(dir, "first-build.done")
	if _, err := os.Stat(marker); err != nil {
		_, _ = lock.TryLockContext(ctx, firstBuildPollInterval)
	}
	if _, err := os.Stat(marker); err == nil {
		lock.Close()
		return func() {}
	}
	return func() {
		_ = os.WriteFile(marker, nil, 0o644)
		lock.Close()
	}
}

// listWithDependencies returns all packages of the program. The main package comes last.
func (b builder) listWithDependencies() (all []Package, err error) {
	args := []string{"list", "-deps", "-json=Imports,DefaultGODEBUG," + listedFields}
	if b.Test {
		// With -e, the build reports errors as `go test` does.
		args = append(args, "-test", "-e", "-json=TestEmbedFiles,XTestEmbedFiles")
	}
	text, err := b.onPackage("" /* linkerFlags */, args...)
	if err != nil {
		return nil, err
	}
	return decodePackages(text)
}

// onPackage is goCommand with the flags and the package of the build after args.
func (b builder) onPackage(linkerFlags string, args ...string) ([]byte, error) {
	flags, err := b.Flags(b.ctx, linkerFlags)
	if err != nil {
		return nil, err
	}
	return b.goCommand(slices.Concat(args, flags, []string{b.Package})...)
}

// linkerFlags returns the value of -ldflags for a result of listWithDependencies. It returns an error unless
// that is a program that can be simulated.
func (b builder) linkerFlags(packages []Package) (string, error) {
	if len(packages) == 0 {
		return "", errors.New("no package matches")
	}
	p := packages[len(packages)-1]
	if p.Name != "main" && !b.Test {
		return "", errors.New("the package must be a main package")
	}
	isRace := func(p Package) bool { return p.ImportPath == "runtime/race" }
	if slices.ContainsFunc(packages, isRace) && !b.Test {
		return "", errors.New("the race detector is not supported: build without -race")
	}

	checkout := "" // a server may be built from a copy in any directory
	if b.Test {
		checkout = CheckoutRoot(p.Dir)
	}
	modules := moduleTable(moduleDirs(packages, b.moduleCache), checkout, b.moduleCache)
	// A module for Go 1.22 or older has asynchronous timer channels, with which a synctest bubble
	// cannot start.
	godebug := strings.Replace(p.DefaultGODEBUG, "asynctimerchan=1", "asynctimerchan=0", 1)
	// Compression would slow down both the linker and the start of a debugger.
	debugInformation := "-w=false -compressdwarf=false"
	if b.Stripped {
		debugInformation = "-w"
	}
	// The symbols are needed even if GOFLAGS has -s. The overlay uses linknames that the linker rejects by default.
	return debugInformation + " -s=false -checklinkname=0 -X=runtime.godebugDefault=" + godebug +
		` "-X=runtime.simModules=` + modules + `"`, nil
}

// Check returns nil if a program was built for simulation, and otherwise an error with the reason.
// It reads only the build tags, so it also accepts a program that was built with older patches.
func Check(program string) error {
	if _, err := os.Stat(program); err != nil {
		return err
	}
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return fmt.Errorf("%s is not written in Go; only Go programs can run in simulated time", program)
	}
	for _, setting := range info.Settings {
		if setting.Key == "-tags" && strings.Contains(setting.Value, simulatedTag) {
			return nil
		}
	}
	return fmt.Errorf("%s was not built for simulated time; build it with package simproc/toolchain", program)
}
