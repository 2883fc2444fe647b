package build

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/simproc/toolchain"
)

// Program describes a program that is built from a public Go module or from a directory. The go
// command fetches the dependencies. Without cgo, the executable is static and runs in any
// container.
type Program struct {
	// Name is the system's name, such as etcd.
	Name string
	// NameIsDefault is set if Name is only that of the package's directory.
	NameIsDefault bool
	// Module is the path of the module to fetch, such as go.etcd.io/etcd/server/v3.
	Module string
	// Version is a release such as v3.5.4, a commit, a branch, or the absolute path of another
	// checkout. With Dir, it may be "" or any revision of Dir's Git repository.
	Version string
	// Package is the main package, relative to Module or Dir. "" is the root of Module.
	Package string
	// Dir, if not "", is a directory to build Package in, as `go build` would, instead of fetching
	// Module. Its go.work file and replace directives apply.
	Dir string
	// Tags holds build tags, in addition to those of GOFLAGS.
	Tags []string
	// Cgo enables cgo, which requires a C compiler. Otherwise cgo is enabled only if a package cannot
	// do without it.
	Cgo bool
	// Constants lists the constants that the build makes adjustable.
	Constants []Constant
	// RecordsBlocks makes the program record the basic blocks of its own packages that it enters; see
	// BlocksVariable. It requires 64-bit Linux. The harness sets it for a simulated server.
	RecordsBlocks bool
}

// assertionsTag enables the assertions of the Antithesis SDK. It has no effect on a program that
// does not use the SDK.
const assertionsTag = "enable_antithesis_sdk"

// buildRevision is part of the name of a cached build. Increment it when Build starts to produce
// different executables.
const buildRevision = 4

// Build builds the program in dir and returns the path of the executable. It requires the go
// command and either a module proxy or a complete module cache. The executable is installed
// atomically, so concurrent builds are safe. The program's gofail failpoints are compiled in, and
// listed in a file next to the executable.
//
// With simulated, the executable can also run in simulated time. Progress is printed to status.
func (p Program) Build(dir string, simulated bool, status io.Writer) (string, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return "", fmt.Errorf("build %s: go command not found in PATH; install Go from "+
			"go.dev, or set -bin to an existing executable", p.title())
	}
	tags := append([]string{assertionsTag}, p.Tags...)
	o := toolchain.Options{
		Dir:     p.Dir,
		Package: p.Package,
		Out:     filepath.Join(dir, p.fileName(simulated)),
		Tags:    tags,
		// The build is for this machine, even if the user cross-compiles. chooseCgo may enable cgo.
		Env: []string{"CGO_ENABLED=0", "GOOS=", "GOARCH="},
	}

	// Only the source in a directory can change between two builds.
	build := func() error { return p.build(o, simulated, status) }
	if p.Dir == "" {
		return o.Out, build()
	}
	return o.Out, toolchain.IfChanged(o, fmt.Sprint(simulated, p.Cgo, p.Constants, p.RecordsBlocks), build)
}

// fileName returns the name of the executable. A simulated process sees it, so it must not be the name
// that a user has given to a checkout.
func (p Program) fileName(simulated bool) string {
	if simulated && p.NameIsDefault {
		goMod, _ := os.ReadFile(filepath.Join(p.Dir, p.Package, "go.mod")) // only the top of a module has one
		if match := moduleName.FindSubmatch(goMod); match != nil {
			return path.Base(string(match[1]))
		}
	}
	return p.Name
}

// moduleName captures the path in a go.mod file, without its major version.
var moduleName = regexp.MustCompile(`(?m)^module\s+"?(\S+?)(/v\d+)?"?(\s|$)`)

// title returns the program's name and version for messages, such as "etcd v3.5.4".
func (p Program) title() string { return strings.TrimSpace(p.Name + " " + VersionName(p.Version)) }

// build fetches the program if necessary, compiles it in a temporary directory and moves it to
// o.Out.
func (p Program) build(o toolchain.Options, simulated bool, status io.Writer) error {
	work, err := os.MkdirTemp(filepath.Dir(o.Out), "build-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }() // leftovers in the cache are harmless
	installed := o.Out
	o.Out = filepath.Join(work, "program")
	note := ""
	if p.Dir == "" {
		o.Dir = work
		o.Package = path.Join(p.Module, p.Package)
		o.Env = append(o.Env, "GOWORK=off", append(p.fetchedFlags(), "-mod=mod").Variable())
		note = " (takes a minute or two; the result is cached)"
		fmt.Fprintf(status, "%s: fetching source\n", p.title())
		if err := p.download(o); err != nil {
			return fmt.Errorf("fetch %s (check that the version exists): %w", p.title(), err)
		}
	}

	o, err = p.chooseCgo(o, status)
	if err != nil {
		return fmt.Errorf("build %s: %w", p.title(), err)
	}
	fmt.Fprintf(status, "%s: compiling%s\n", p.title(), note)
	in, err := p.compileWithFallback(o, simulated, status)
	if err != nil {
		return fmt.Errorf("build %s: %w", p.title(), err)
	}

	// The lists come first, so that a process that sees the executable also sees them.
	failpointsErr := os.WriteFile(installed+failpointsSuffix, []byte(strings.Join(in.failpoints, "\n")), 0o644)
	blocksErr := runs.ReplaceFile(installed+blocksSuffix, func(w io.Writer) error {
		return json.NewEncoder(w).Encode(in.blocks)
	})
	renameErr := os.Rename(o.Out, installed)
	return errors.Join(failpointsErr, blocksErr, renameErr)
}

// compileWithFallback compiles the program. If that succeeds only without some of the optional
// instrumentation, it prints the reason to status.
func (p Program) compileWithFallback(o toolchain.Options, simulated bool, status io.Writer) (*instrumentation, error) {
	in, err := p.compile(o, simulated)
	if err != nil && len(p.Constants) > 0 {
		// This version may use one of them where Go requires a constant.
		reason := err
		fixed := p
		fixed.Constants = nil
		in, err = fixed.compile(o, simulated)
		if err == nil {
			fmt.Fprintf(status, "%s: its constants cannot be made adjustable: %v\n", p.title(), reason)
		}
	}
	if err != nil && p.RecordsBlocks {
		// If the source itself is invalid, this attempt yields errors with the original columns.
		reason := err
		p.RecordsBlocks = false
		in, err = p.compileWithFallback(o, simulated, status)
		if err == nil {
			fmt.Fprintf(status, "%s: its coverage cannot be measured: %v\n", p.title(), reason)
		}
	}
	return in, err
}

// compile instruments and compiles the program.
func (p Program) compile(o toolchain.Options, simulated bool) (*instrumentation, error) {
	in, err := p.instrument(o, simulated)
	if err != nil {
		return nil, err
	}
	if o.Overlay, err = in.changes.Write(filepath.Dir(o.Out)); err != nil {
		return nil, err
	}
	if simulated {
		return in, toolchain.Build(context.Background(), o)
	}
	flags, err := o.Flags(context.Background(), "-s -w")
	if err != nil {
		return nil, err
	}
	return in, goCommand(o, nil, slices.Concat([]string{"build", "-o", o.Out}, flags, []string{o.Package})...)
}

// moduleFlag matches a setting of GOFLAGS that concerns the files of the user's own module.
var moduleFlag = regexp.MustCompile(`^-(mod|modfile|overlay|pgo)=`)

// fetchedFlags returns the GOFLAGS with which a fetched program is built. It returns nil for a directory, which
// gets all of them.
func (p Program) fetchedFlags() toolchain.GoFlags {
	if p.Dir != "" {
		return nil
	}
	flags, _ := toolchain.ReadGoFlags(context.Background(), toolchain.Options{Dir: "/"}) // the build reports it
	return slices.DeleteFunc(flags, moduleFlag.MatchString)
}

// goCommand runs the go command in the directory and environment of a build. It decodes the output
// into result, unless that is nil.
func goCommand(o toolchain.Options, result any, args ...string) error {
	out, err := goOutput(o, args...)
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(out, result)
}

// goOutput is like goCommand, but returns the output.
func goOutput(o toolchain.Options, args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Dir = o.Dir
	cmd.Env = append(cmd.Environ(), o.Env...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		lines := strings.Split(cmp.Or(strings.TrimSpace(stderr.String()), err.Error()), "\n")
		tail := lines[max(0, len(lines)-linesShown):]
		return nil, fmt.Errorf("go %s: %s", args[0], strings.Join(tail, "\n"))
	}
	return out, nil
}

// linesShown is the number of trailing lines of the go command's output that an error includes.
const linesShown = 8
