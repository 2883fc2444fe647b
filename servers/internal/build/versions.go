package build

import (
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/simproc/toolchain"
)

var (
	// commitPattern matches a commit's hash or pseudo-version, and captures the hash.
	commitPattern = regexp.MustCompile(`^(?:v\d\S*[-.]\d{14}-)?([0-9a-f]{7,40})(?:\+incompatible)?$`)
	// releasePattern matches the start of a complete version number.
	releasePattern = regexp.MustCompile(`^v\d+\.\d+\.\d`)
)

// IsRelease reports whether a version is the number of a release, rather than a commit or a branch.
func IsRelease(version string) bool {
	return releasePattern.MatchString(version) && !commitPattern.MatchString(version)
}

// Pin returns the program with a version whose meaning cannot change, because builds are cached by
// version. A branch, or a query such as v3.5, is looked up every time, and the result is printed to
// status. A path or a Git revision becomes a Dir. The source at a path may still change, which
// Cached notices.
func Pin(p Program, status io.Writer) (Program, error) {
	switch {
	case filepath.IsAbs(p.Version):
		return p.inCheckout()
	case p.Module == "" && p.Version != "":
		return p.atRevision()
	case p.Module == "" || IsRelease(p.Version) || commitPattern.MatchString(p.Version):
		return p, nil
	}
	var m toolchain.Module
	o := toolchain.Options{Dir: os.TempDir(), Env: []string{"GOWORK=off", toolchain.OwnGoFlags()}}
	if err := goCommand(o, &m, "list", "-m", "-json", p.Module+"@"+p.Version); err != nil {
		return p, fmt.Errorf("look up %s (want a release, a commit or a branch): %w", p.title(), err)
	}
	fmt.Fprintf(status, "%s is %s\n", p.title(), m.Version)
	p.Version = m.Version
	return p, nil
}

// download makes o.Dir a module that requires the program.
//
// The module is temporary, so the versions that it selects affect nothing else.
func (p Program) download(o toolchain.Options) error {
	if err := goCommand(o, nil, "mod", "init", "built"); err != nil {
		return err
	}
	if commit := commitPattern.FindStringSubmatch(p.Version); commit != nil {
		if err := p.pinSiblings(o, commit[1]); err != nil {
			return err
		}
	}
	if err := goCommand(o, nil, "get", o.Package+"@"+p.Version); err != nil {
		return err
	}

	var sdk toolchain.Module
	if err := goCommand(o, &sdk, "list", "-m", "-json", assertionsModule); err != nil {
		return nil // the program does not use the SDK
	}
	if !oldAssertions.MatchString(sdk.Version) {
		return nil
	}
	return goCommand(o, nil, "get", assertionsModule+"@"+assertionsVersion)
}

// Old versions of the Antithesis SDK need cgo once assertions are enabled, so a build replaces them
// with assertionsVersion.
const (
	assertionsModule  = "github.com/antithesishq/antithesis-sdk-go"
	assertionsVersion = "v0.9.0-default-no-op"
)

// oldAssertions matches those old versions.
var oldAssertions = regexp.MustCompile(`^v0\.[0-8]\.`)

// pinSiblings selects a commit for the other modules of the program's repository. They are the
// requirements that its go.mod file replaces with directories. The go command ignores those
// directives in a dependency, and between releases, the required versions are out of date.
func (p Program) pinSiblings(o toolchain.Options, commit string) error {
	var m toolchain.Module
	if err := goCommand(o, &m, "list", "-m", "-json", p.Module+"@"+p.Version); err != nil {
		return err
	}
	var file struct {
		Require []toolchain.Module
		Replace []struct{ Old, New toolchain.Module }
	}
	if err := goCommand(o, &file, "mod", "edit", "-json", m.GoMod); err != nil {
		return err
	}
	edit := []string{"mod", "edit", "-fmt"}
	for _, r := range file.Replace {
		required := slices.ContainsFunc(file.Require, func(m toolchain.Module) bool { return m.Path == r.Old.Path })
		if required && r.New.Version == "" { // a directory has no version
			edit = append(edit, "-replace="+r.Old.Path+"="+r.Old.Path+"@"+commit)
		}
	}
	return goCommand(o, nil, edit...)
}

// VersionName shortens a commit's hash or a path for messages.
func VersionName(version string) string {
	const (
		hashLength = 40 // of a complete Git hash
		shown      = 12 // as in a pseudo-version
	)
	if IsPath(version) {
		return ".../" + filepath.Base(version)
	}
	if len(version) == hashLength && commitPattern.MatchString(version) {
		return version[:shown]
	}
	return version
}

// IsPath reports whether a version names a file or a directory. The name of a branch may contain a
// slash too, so a relative path must exist or start with a dot.
func IsPath(version string) bool {
	if strings.HasPrefix(version, ".") || filepath.IsAbs(version) {
		return true
	}
	_, err := os.Stat(version)
	return err == nil && strings.Contains(version, "/")
}

// inCheckout returns the same program in another checkout of its source, whose absolute path is
// p.Version. That directory may correspond to p.Dir or to any of its parents.
//
// For example, if p.Dir is /src/db/cmd/server, both /old/db and /old/db/cmd/server select the
// program in /old/db/cmd/server.
func (p Program) inCheckout() (Program, error) {
	if _, err := os.Stat(p.Version); err != nil {
		return p, err
	}
	if p.Module != "" {
		p.Dir = p.Version
		p.Package = path.Join(p.Module, p.Package)
		return p, nil
	}
	// Try ever longer suffixes of p.Dir below the checkout, until one has the same import path.
	want := importPath(p.Dir)
	within := "."
	for ancestor := p.Dir; ancestor != filepath.Dir(ancestor); ancestor = filepath.Dir(ancestor) {
		dir := filepath.Join(p.Version, within)
		if _, err := os.Stat(dir); err == nil && importPath(dir) == want {
			p.Dir = dir
			return p, nil
		}
		within = filepath.Join(filepath.Base(ancestor), within)
	}
	return p, fmt.Errorf("%s does not contain %s: want another checkout of the server's source", p.Version, want)
}

// modulePattern captures the module path in a go.mod file, without its major version.
var modulePattern = regexp.MustCompile(`(?m)^\s*module\s+"?(\S+?)(/v\d+)?"?(\s|$)`)

// importPath returns the import path of a directory without its module's major version, or "" if
// the directory is not in a module.
func importPath(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, "go.mod")) // most directories have none
	if m := modulePattern.FindSubmatch(text); m != nil {
		return string(m[1])
	}
	if parent := filepath.Dir(dir); parent != dir {
		if module := importPath(parent); module != "" {
			return module + "/" + filepath.Base(dir)
		}
	}
	return ""
}

// atRevision returns the program of a directory as of the Git revision p.Version, which becomes the
// hash of the commit.
func (p Program) atRevision() (Program, error) {
	dir, commit, err := toolchain.Checkout(p.Dir, p.Version)
	if err != nil {
		return p, err
	}
	p.Version = commit
	p.Dir = dir
	return p, nil
}

// Describe returns the version of a pinned program for reports. For a directory, that is its Git
// revision, such as v1.2.0-3-g1a2b3c4-dirty, or "" outside of a repository.
func (p Program) Describe() string {
	if p.Version != "" && !IsPath(p.Version) {
		return VersionName(p.Version)
	}
	return toolchain.DescribeCheckout(p.Dir)
}
