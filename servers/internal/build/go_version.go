package build

import (
	"errors"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/simproc/toolchain"
)

// ErrOldGo is wrapped by the error for a program that needs a newer Go than the installed one.
var ErrOldGo = errors.New("needs a newer Go")

// oldGoPattern matches the go command's refusal of a module. It captures the required and the
// running version.
var oldGoPattern = regexp.MustCompile(`requires go >= (\S+) \(running go ([^;)\s]+)`)

// explainOldGo replaces the error of a build that needs a newer Go with one that has the command to
// run instead. It returns other errors unchanged.
func (p Program) explainOldGo(err error) error {
	m := oldGoPattern.FindStringSubmatch(err.Error())
	if m == nil {
		return err
	}
	required := m[1]
	running := m[2]
	command := "GOTOOLCHAIN=" + toolchainFor("go"+required) + " " + runs.Command()
	for _, arg := range os.Args[1:] {
		command += " " + runs.ShellQuote(arg)
	}
	return fmt.Errorf("%s %w: %s or later, but this is %s. This command downloads and uses one:\n  %s",
		p.title(), ErrOldGo, required, running, command)
}

// toolchainFor returns a value of GOTOOLCHAIN that satisfies a version. It prefers a release of the
// same series that the go command has already downloaded.
func toolchainFor(required string) string {
	var env struct{ GOMODCACHE string }
	_ = goCommand(toolchain.Options{Dir: "/"}, &env, "env", "-json", "GOMODCACHE") // then none is found
	prefix := filepath.Join(env.GOMODCACHE, "golang.org", "toolchain@v0.0.1-")
	suffix := "." + runtime.GOOS + "-" + runtime.GOARCH
	downloaded, _ := filepath.Glob(prefix + version.Lang(required) + ".*" + suffix)
	for _, dir := range slices.Backward(downloaded) {
		name := strings.TrimSuffix(strings.TrimPrefix(dir, prefix), suffix)
		if version.Compare(name, required) >= 0 {
			return name
		}
	}
	return newestPatch(required)
}

// newestPatch returns the newest release in the series of a version, such as go1.27.3 for go1.27.1,
// because a dependency may need a later patch than the module that was refused first. If the
// releases cannot be listed, it returns the oldest release that suffices.
func newestPatch(required string) string {
	series := version.Lang(required)
	var newest toolchain.Module
	o := toolchain.Options{Dir: "/", Env: []string{"GOWORK=off", toolchain.OwnGoFlags()}}
	err := goCommand(o, &newest, "list", "-m", "-json", "go@"+strings.TrimPrefix(series, "go"))
	if err == nil && version.Compare("go"+newest.Version, required) > 0 {
		return "go" + newest.Version
	}
	if required == series {
		return series + ".0"
	}
	return required
}
