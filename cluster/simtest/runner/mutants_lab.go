package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"ordeal/cluster/simtest"
	"ordeal/harness"
	"ordeal/internal/failpoint"
)

const (
	// refusalsMax bounds how often a build is tried again without the mutants that the compiler refuses. It names the
	// first ten mistakes of a package.
	refusalsMax = 20
	// mutantMemory bounds the address space of a process with a mutant, in KiB: some allocate for ever.
	mutantMemory = 8 << 20
)

// mutantBuild is one program that all mutants are compiled into, each switched on by the environment of a process.
type mutantBuild struct {
	console *harness.Console
	// folder has all that is built; close removes it.
	folder, root, goCommand, overlay string
	runs                             []simtest.Config
	// program is the worker, and env its environment beside the mutant.
	program string
	env     []string
	// usual are the runs without any mutant.
	usual []Result
	// units are the tests by package.
	units map[string]*unit
}

// openLab builds the worker and the tests. Trials whose mutants do not compile become refused.
func (m Mutants) openLab(ctx context.Context, trials []MutantResult) (l *mutantBuild, err error) {
	l = &mutantBuild{console: m.Console, runs: m.Runs, units: map[string]*unit{}}
	if l.root, err = failpoint.ModuleRoot(sources()); err != nil {
		return nil, simtest.Usagef("mutants are compiled in from source: run inside a checkout, with Go installed: %v", err)
	}
	if l.goCommand, err = failpoint.Toolchain(); err != nil {
		return nil, simtest.Usagef("mutants: %v", err)
	}
	cache := cacheFolder(l.root)
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return nil, fmt.Errorf("make the cache of workers: %w", err)
	}
	removeOldLinks(cache)
	if l.folder, err = os.MkdirTemp(cache, linkPrefix); err != nil {
		return nil, fmt.Errorf("make a folder for mutants: %w", err)
	}
	if err = l.build(ctx, trials); err == nil {
		err = l.buildTests(ctx, trials)
	}
	if err != nil {
		return nil, errors.Join(err, l.close())
	}
	return l, nil
}

func (l *mutantBuild) close() error { return os.RemoveAll(l.folder) }

// build builds the worker, again and again without the mutants that the compiler refuses.
func (l *mutantBuild) build(ctx context.Context, trials []MutantResult) (err error) {
	l.program = filepath.Join(l.folder, workerName)
	for range refusalsMax {
		texts := map[string]string{}
		for _, t := range trials {
			if t.Fate != Refused {
				texts[t.Path()] = t.Text
			}
		}
		if l.overlay, _, err = failpoint.BuildWith(l.root, l.folder, texts); err != nil {
			return err
		}
		err = goBuild(ctx, l.console, l.goCommand, l.root, l.overlay, l.program)
		if err == nil || ctx.Err() != nil || !refuse(err.Error(), trials) {
			return err
		}
	}
	return err
}

// complaint is a message of the compiler about a mutant, or about a line of the product.
var complaint = regexp.MustCompile(`(?m)^(?:\./)?(\S+?):(\d+)(?::\d+)?: (.*)$`)

// refuse marks the mutants that the compiler complains about. A message about the product is due to a mutant whose
// statement ends there, such as the last return of a function. It is false if there are none.
func refuse(output string, trials []MutantResult) (any bool) {
	for _, found := range complaint.FindAllStringSubmatch(output, -1) {
		line, err := strconv.Atoi(found[2])
		if err != nil {
			continue
		}
		for i, t := range trials {
			blamed := t.Path() == found[1] || t.File == found[1] && t.Line <= line && line <= t.Line+len(t.Old)
			if blamed && t.Fate != Refused {
				trials[i].Fate, trials[i].How, any = Refused, found[3], true
			}
		}
	}
	return any
}

// worker is what makes runs with one mutant, or with none for "".
func (l *mutantBuild) worker(mutant string) *Binary {
	args := limited(l.program, WorkerCommand)
	b := &Binary{Path: args[0], Args: args[1:], Env: slices.Clone(l.env), Failpoints: true}
	if mutant != "" {
		b.Env = append(b.Env, failpoint.EnvironmentOf(mutant))
	}
	return b
}

// limited is a command that may not take all memory of the machine, where the system can see to that.
func limited(command ...string) []string {
	shell, err := exec.LookPath("sh")
	if err != nil {
		return command
	}
	script := fmt.Sprintf(`ulimit -v %d 2>/dev/null; exec "$0" "$@"`, mutantMemory)
	return append([]string{shell, "-c", script}, command...)
}

// packagesOf are the packages of the mutants that compile, by name.
func packagesOf(trials []MutantResult) (all []string) {
	for _, t := range trials {
		if t.Fate != Refused {
			all = append(all, t.Package)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// MutantsOf returns the mutants of some packages, which are folders of the source tree; of all parts of a cluster if
// none is named.
func MutantsOf(packages []string) ([]*failpoint.Mutant, error) {
	root, err := failpoint.ModuleRoot(sources())
	if err != nil {
		return nil, simtest.Usagef("mutants are made of the source: run inside a checkout: %v", err)
	}
	if len(packages) == 0 {
		packages = failpoint.MutantPackages()
	}
	for i, p := range packages {
		packages[i] = filepath.ToSlash(filepath.Clean(p))
		if !slices.Contains(failpoint.MutantPackages(), packages[i]) {
			return nil, simtest.Usagef("mutants: %q is no part of a cluster: want some of %v", p, failpoint.MutantPackages())
		}
	}
	return failpoint.FindMutants(root, packages)
}
