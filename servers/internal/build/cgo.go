package build

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"ordeal/simproc/toolchain"
)

// Programs are built without cgo where possible, because the executable is then static and its
// build needs no C compiler.

// cgoStubs lists the packages that compile without cgo, but then fail on every call.
var cgoStubs = []string{"github.com/mattn/go-sqlite3"}

// cgoFlag matches a setting of GOFLAGS that requires cgo.
var cgoFlag = regexp.MustCompile(`^-(race|msan|asan)=[1tT]|^-ldflags=.*-linkmode[= ]+external`)

// chooseCgo returns the options of a build with cgo enabled, if the program requests or needs it.
// It returns an error if there is then no C compiler. The source must have been fetched.
func (p Program) chooseCgo(o toolchain.Options, status io.Writer) (toolchain.Options, error) {
	flags, err := toolchain.ReadGoFlags(context.Background(), o)
	if err != nil {
		return o, err
	}
	reason := "its build asks for cgo"
	cgoPackage := ""
	if !p.Cgo && !slices.ContainsFunc(flags, cgoFlag.MatchString) {
		cgoPackage = packageThatNeedsCgo(o)
		if cgoPackage == "" {
			return o, nil
		}
		reason = "package " + cgoPackage + " needs cgo"
	}
	o = withCgo(o)
	var env struct{ CC string }
	if err := goCommand(o, &env, "env", "-json", "CC"); err != nil {
		return o, err
	}
	compiler, _, _ := strings.Cut(cmp.Or(env.CC, "gcc"), " ") // CC may include flags
	if _, err := exec.LookPath(strings.Trim(compiler, `"'`)); err != nil {
		return o, fmt.Errorf("%s, but the C compiler %q is not installed; "+
			"install one (Debian: apt install gcc libc6-dev), or name it in the variable CC", reason, compiler)
	}
	if cgoPackage != "" {
		fmt.Fprintf(status, "%s: enabling cgo, which %s needs\n", p.title(), cgoPackage)
	}
	return o, nil
}

// withCgo returns the options with cgo enabled.
func withCgo(o toolchain.Options) toolchain.Options {
	o.Env = append(slices.Clone(o.Env), "CGO_ENABLED=1")
	return o
}

// packageThatNeedsCgo returns a package that a build without cgo would contain, and that loses
// files in such a build without gaining a replacement. It returns "" if there is none, or if the
// packages cannot be listed, which the build then reports.
func packageThatNeedsCgo(o toolchain.Options) string {
	with, err := toolchain.List(withCgo(o))
	usesCgo := func(p toolchain.Package) bool { return len(p.CgoFiles) > 0 }
	if err != nil || !slices.ContainsFunc(with, usesCgo) {
		return ""
	}
	// With -e, the list includes the packages that have no files left.
	args := []string{"list", "-e", "-deps", "-f={{.ImportPath}}{{range .GoFiles}} {{.}}{{end}}"}
	flags, flagsErr := o.Flags(context.Background(), "" /* linkerFlags */)
	out, err := goOutput(o, slices.Concat(args, flags, []string{o.Package})...)
	if flagsErr != nil || err != nil {
		return ""
	}
	without := map[string][]string{} // the files of each package
	for line := range strings.Lines(string(out)) {
		if words := strings.Fields(line); len(words) > 0 {
			without[words[0]] = words[1:]
		}
	}
	for _, p := range with {
		files, isImported := without[p.ImportPath]
		isReplacement := func(file string) bool { return !slices.Contains(p.GoFiles, file) }
		works := slices.ContainsFunc(files, isReplacement) && !slices.Contains(cgoStubs, p.ImportPath)
		if usesCgo(p) && isImported && !works {
			return p.ImportPath
		}
	}
	return ""
}
