package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"ordeal/internal/failpoint"
)

const (
	// unitMax bounds how long the tests of a package may take. Slower ones are not used.
	unitMax = 2 * time.Minute
	// With a mutant tests may take unitPatience times as long as without, and unitMin in any case, before they count as
	// stuck.
	unitPatience = 5
	unitMin      = 20 * time.Second
)

// unit is the tests of a package as a program. One without a program kills nothing.
type unit struct {
	program, folder string
	limit           time.Duration
}

// buildTests builds the tests of all packages with mutants, and runs them once without any.
func (l *mutantBuild) buildTests(ctx context.Context, trials []MutantResult) error {
	for _, pkg := range packagesOf(trials) {
		l.console.Status("building the tests of " + pkg)
		u := &unit{
			program: filepath.Join(l.folder, strings.ReplaceAll(pkg, "/", "-")+".test"),
			folder:  filepath.Join(l.root, filepath.FromSlash(pkg)), limit: unitMax,
		}
		cmd := exec.CommandContext(ctx, l.goCommand, "test", "-c", "-overlay="+l.overlay, "-o", u.program, "./"+pkg)
		cmd.Dir = l.root
		if out, err := cmd.CombinedOutput(); err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return fmt.Errorf("build the tests of %s: %w\n%s", pkg, err, out)
		}
		if _, err := os.Stat(u.program); errors.Is(err, os.ErrNotExist) {
			u.program = "" // it has none
		}
		l.console.Status("running the tests of " + pkg + " without a mutant")
		began := time.Now()
		how, err := u.kill(ctx, "")
		if err != nil {
			return err
		}
		if how != "" {
			l.console.Line("the tests of %s are not used, since they fail without any mutant: %s", pkg, how)
			u.program = ""
		}
		u.limit = min(max(unitPatience*time.Since(began), unitMin), unitMax)
		l.units[pkg] = u
	}
	l.console.Done()
	return nil
}

// kill runs the tests with a mutant, or with none for "". It returns what fails, "" for nothing. The error is that of
// ctx, or that the tests can't be run.
func (u *unit) kill(ctx context.Context, mutant string) (how string, err error) {
	if u.program == "" {
		return "", nil
	}
	args := limited(u.program, "-test.failfast", "-test.timeout="+u.limit.String())
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.WaitDelay = u.folder, stopTimeout
	if mutant != "" {
		cmd.Env = append(os.Environ(), failpoint.EnvironmentOf(mutant))
	}
	output := &capture{}
	cmd.Stdout, cmd.Stderr = output, output
	err = cmd.Run()
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.As(err, &exit):
		return failedTest(output.String(), exit), nil
	}
	return "", err
}

var testFailure = regexp.MustCompile(`(?m)^\s*--- FAIL: (\S+)|^panic: (.*)$|^fatal error: (.*)$`)

// failedTest names what failed first.
func failedTest(output string, exit *exec.ExitError) string {
	found := testFailure.FindStringSubmatch(output)
	if found == nil {
		return exit.Error()
	}
	return found[1] + found[2] + found[3]
}
