// Package toolchain builds Go programs that can run as processes of a simulation: with simulated time, network, disks,
// chance and scheduling. The program and the installation of Go stay as they are. All packages are compiled as
// `go build` does, so that they come from Go's cache; then a few of the standard library are replaced at linking.
//
// Not simulated are child processes, writes by pwritev, and waiting by epoll, poll or select: a program that asks for them
// ends with exit code 97, and says where it asked. IPv6 (but for "[::]"), inotify, io_uring and what else is newer than
// Linux 4.10 fail as on a kernel without them.
// Code in C runs, but what it waits for stands still with all else, and it sees the real clock and network. A loss of power
// while it has a file open for writing is refused in the same way. Assembly that calls the kernel itself sees the real machine
// too: os.Getpid is 1, but unix.Getpid of golang.org/x/sys is the real number.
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

// Options say what to build.
type Options struct {
	// Dir is a folder of the module; "" is the current one.
	Dir string
	// Package is that of the program, as `go build` takes it.
	Package string
	// Out is the file to write.
	Out string
	// Flags are for `go build`, for example "-tags=x".
	Flags []string
	// Env is added to the environment of `go build`, for example "CGO_ENABLED=0", with which a program starts faster.
	Env []string
}

// Build writes a program that takes part in a simulation if the environment has SIM, and runs as ever otherwise. An
// up-to-date file is left as it is.
func Build(ctx context.Context, options Options) error {
	b := builder{ctx: ctx, Options: options}
	out, err := filepath.Abs(options.Out)
	if err != nil {
		return err
	}
	b.Out = out
	if err := b.build(); err != nil {
		return fmt.Errorf("build %s for simulation: %w", options.Package, err)
	}
	return nil
}

type builder struct {
	Options
	ctx context.Context
	// goroot is "" until it is known which installation of Go the module wants.
	goroot string
}

// flags are those of `go build`. Profiles and the state of a repository would change the program without its sources.
func (b builder) flags() []string { return append([]string{"-pgo=off", "-buildvcs=false"}, b.Flags...) }

func (b builder) goCommand(environment []string, args ...string) (stdout, stderr []byte, err error) {
	environment = append(slices.Clone(b.Env), environment...)
	command := exec.CommandContext(b.ctx, "go", args...)
	command.Env = append(os.Environ(), environment...)
	if b.goroot != "" {
		command = exec.CommandContext(b.ctx, filepath.Join(b.goroot, "bin", "go"), args...)
		command.Env = append(os.Environ(), append(environment, "GOROOT="+b.goroot, "GOTOOLCHAIN=local")...)
	}
	command.Dir = b.Dir
	var out, errs bytes.Buffer
	command.Stdout, command.Stderr = &out, &errs
	if err := command.Run(); err != nil {
		return nil, nil, fmt.Errorf("go %s: %w\n%s", args[0], err, errs.Bytes())
	}
	return out.Bytes(), errs.Bytes(), nil
}

// ID names the installed Go with the simulation that is added to it. A program that was built with another one may run
// differently.
func ID(ctx context.Context) (string, error) {
	b := builder{ctx: ctx}
	overlay, err := b.overlay()
	return filepath.Base(filepath.Dir(overlay)), err
}

// overlay writes the sources of Go that are changed, if they are not there, and returns their list. From then on the
// same installation of Go is used.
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
	if err := installation.outsideModuleCache(); err != nil {
		return "", err
	}
	b.goroot = installation.GOROOT
	return installation.writeOverlay()
}

func (b *builder) build() error {
	overlay, err := b.overlay()
	if err != nil {
		return err
	}
	if _, err := b.compiled(nil, append(b.flags(), b.Package)...); err != nil {
		return err
	}
	plan, err := b.linkPlan()
	if err != nil {
		return err
	}
	if plan.packages["runtime/race"] != "" {
		return errors.New("the race detector can't be simulated: build without -race")
	}
	id := plan.id(overlay)
	if buildID(b.Out) == id {
		return nil
	}
	// Without cgo names are looked up in Go, which is simulated.
	args := append([]string{"-pgo=off", "-overlay=" + overlay}, changedPackages()...)
	patched, err := b.compiled([]string{"CGO_ENABLED=0"}, args...)
	if err != nil {
		return err
	}
	return b.link(plan, patched, id)
}

// compiled has packages and what they import compiled. It returns their files.
func (b builder) compiled(environment []string, args ...string) (map[string]string, error) {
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

// linkPlan is how `go build` would link the program.
type linkPlan struct {
	args     []string // without -o, -importcfg and -buildid
	packages map[string]string
	others   []string // further lines of the linker's configuration
}

// linkPlan asks `go build -n`, which prints the linker's configuration and its command.
func (b builder) linkPlan() (linkPlan, error) {
	plan := linkPlan{packages: make(map[string]string)}
	args := append([]string{"build", "-n", "-o", b.Out + ".unused"}, b.flags()...)
	_, text, err := b.goCommand(nil, append(args, b.Package)...)
	if err != nil {
		return plan, err
	}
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
			for i := 1; i < len(words); i++ { // the first is the output
				if words[i] == "-importcfg" {
					i++
				} else if !strings.HasPrefix(words[i], "-buildid=") {
					plan.args = append(plan.args, words[i])
				}
			}
		}
	}
	if len(plan.args) == 0 || strings.HasPrefix(plan.args[len(plan.args)-1], "$WORK") {
		return plan, errors.New("`go build -n` does not say how it links the program: is the package a command?")
	}
	return plan, nil
}

// splitWords takes a line of `go build -n` apart, which has Go's quotes.
func splitWords(line string) ([]string, error) {
	var words []string
	for line = strings.TrimSpace(line); line != ""; line = strings.TrimSpace(line) {
		if line[0] != '"' {
			word, rest, _ := strings.Cut(line, " ")
			words, line = append(words, word), rest
			continue
		}
		quoted, err := strconv.QuotedPrefix(line)
		if err != nil {
			return nil, fmt.Errorf("read the linker's arguments: %w", err)
		}
		word, err := strconv.Unquote(quoted)
		if err != nil {
			return nil, fmt.Errorf("read the linker's arguments: %w", err)
		}
		words, line = append(words, word), line[len(quoted):]
	}
	return words, nil
}

// id tells programs apart. The files of Go's cache are named by what is in them.
func (p linkPlan) id(overlay string) string {
	text, _ := json.Marshal([]any{overlay, p.args, p.packages, p.others}) // strings can always be written
	return fmt.Sprintf(idPrefix+"%x", sha256.Sum256(text))
}

// Check returns nil if a program can take part in a simulation, and otherwise why not.
func Check(program string) error {
	if strings.HasPrefix(buildID(program), idPrefix) {
		return nil
	}
	if _, err := os.Stat(program); err != nil {
		return err
	}
	if _, err := buildinfo.ReadFile(program); err != nil {
		return fmt.Errorf("%s is not written in Go, and only programs in Go can run in simulated time", program)
	}
	return fmt.Errorf("%s was not built for simulated time, as package harness/simproc/toolchain does", program)
}

const idPrefix = "simproc/"

// buildID returns what the linker wrote into a program, or "".
func buildID(program string) string {
	file, err := elf.Open(program)
	if err != nil {
		return ""
	}
	defer file.Close()
	const header = 16 // of the note, with its length in the second word
	section := file.Section(".note.go.buildid")
	if section == nil {
		return ""
	}
	note, err := section.Data()
	if err != nil || len(note) < header {
		return ""
	}
	return string(note[header:min(len(note), header+int(binary.LittleEndian.Uint32(note[4:])))])
}

func (b builder) link(plan linkPlan, patched map[string]string, id string) error {
	var changed []string
	for _, name := range changedPackages() {
		if plan.packages[name] != "" {
			changed = append(changed, name)
		}
	}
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
	file, program := filepath.Join(temporary, "importcfg"), filepath.Join(temporary, "program")
	if err := os.WriteFile(file, configuration.Bytes(), 0o600); err != nil {
		return err
	}
	// The overlay uses names of other packages that Go's linker wants to be kept private.
	args := []string{"tool", "link", "-o", program, "-importcfg", file, "-buildid=" + id, "-checklinkname=0", "-w"}
	if _, _, err := b.goCommand(nil, append(args, plan.args...)...); err != nil {
		return err
	}
	return os.Rename(program, b.Out)
}
