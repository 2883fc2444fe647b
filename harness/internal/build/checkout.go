package build

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"ordeal/harness/simproc/toolchain"
)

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
