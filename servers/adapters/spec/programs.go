package spec

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/servers"
	"ordeal/simproc"
)

// build describes how to build a Go program.
type build struct {
	// Dir is the directory of the source, relative to this file. Its go.work file and its replace
	// directives apply. It cannot be combined with `module`.
	//
	// Default: the directory of this file
	// Example: ../mydb
	Dir string `yaml:"dir"`
	// Module is a published module to download instead of local source, with a release, a commit or
	// a branch.
	//
	// Example: example.com/mydb@v1.4.0
	Module string `yaml:"module"`
	// Package is the main package, relative to `dir` or `module`.
	//
	// Default: .
	// Example: ./cmd/mydb
	Package string `yaml:"package"`
	// Tags lists build tags.
	//
	// Example: [json]
	Tags []string `yaml:"tags"`
	// Cgo enables cgo even if the program compiles without it. Ordeal enables cgo by itself when a
	// package cannot do without it. Either way, cgo needs a C compiler.
	//
	// Example: true
	Cgo bool `yaml:"cgo"`
}

// UnmarshalYAML implements yaml.Unmarshaler. A string is short for a build with only a package.
func (b *build) UnmarshalYAML(node *yaml.Node) error {
	type keys build // without this method, which would otherwise recurse
	if node.Kind == yaml.ScalarNode {
		return node.Decode(&b.Package)
	}
	return decode(node, (*keys)(b))
}

// moduleVersion splits MODULE@VERSION.
var moduleVersion = regexp.MustCompile(`^([^@\s]+)@(\S+)$`)

// addProgram validates the build at the given line and records it under a name. bin, if not "",
// names the executable.
func (a loader) addProgram(name, bin string, b build, line int) error {
	p := servers.GoProgram{Package: cmp.Or(b.Package, "."), Tags: b.Tags, Cgo: b.Cgo}
	m := moduleVersion.FindStringSubmatch(b.Module)
	switch {
	case b.Module == "" && a.embedded:
		p.Name = path.Base(p.Package) // the Go package of the file locates the source
	case b.Module == "":
		p.Dir = a.path(b.Dir)
		p.Name = filepath.Base(filepath.Join(p.Dir, p.Package))
		p.NameIsDefault = bin == ""
		if _, err := os.Stat(p.Dir); err != nil {
			return errorAt(line, "build: %v", err)
		}
		if !strings.HasPrefix(p.Package, ".") {
			break // an import path
		}
		packagePath := a.path(filepath.Join(b.Dir, p.Package))
		info, err := os.Stat(packagePath)
		if err != nil {
			return errorAt(line, "build: %v", err)
		}
		if info.IsDir() {
			// Build in the package's own directory, because it may belong to a nested module.
			p.Dir = packagePath
			p.Package = "."
		}
	case b.Dir != "":
		return errorAt(line, "build: want dir or module, not both")
	case m == nil:
		return errorAt(line, "build: want a module with a version, commit or branch, such as example.com/db@v1.2.3")
	default:
		p.Module = m[1]
		p.Version = m[2]
		importPath := path.Join(p.Module, p.Package)
		p.Name = path.Base(majorVersion.ReplaceAllString(importPath, ""))
	}
	p.Name = filepath.Base(cmp.Or(bin, p.Name))
	a.programs[name] = p
	return nil
}

// majorVersion matches the suffix of an import path that is not part of the executable's name.
var majorVersion = regexp.MustCompile(`/v\d+$`)

// executable resolves the name of a program. Without a slash, it is left to be found in PATH.
func (a *Adapter) executable(name string) string {
	if strings.Contains(name, "/") {
		return a.path(name)
	}
	return name
}

// path resolves a path that is relative to the file.
func (a *Adapter) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return simproc.JoinPath(a.dir, name)
}

// bin returns the value of $BIN. In order of precedence, that is the executable that was built or
// given with -bin, the key bin, and the name of a program that is yet to be built.
func (s scope) bin() (string, error) {
	name := s.programOf(s.node.Service)
	owner := s.file.Server
	built := s.node.Settings.Bin
	if name != servers.Server {
		owner = s.file.Services[name]
		built = s.node.Settings.Programs[name]
	}
	if !owner.hasExecutable() {
		return "", errors.New("the file needs build or bin")
	}
	if built != "" {
		return built, nil
	}
	return cmp.Or(s.findExecutable(owner.Bin), s.programs[name].Name), nil
}

// findExecutable returns the first installed executable among the candidates of the key bin. Among
// the matches of a pattern, it prefers the last in alphabetical order, which is usually the newest
// version. If none is installed, it returns the first candidate, or "" if there is none.
func (a *Adapter) findExecutable(candidates list) string {
	for _, candidate := range candidates {
		paths := []string{a.executable(candidate)}
		if strings.Contains(candidate, "/") {
			matches, _ := filepath.Glob(paths[0]) // parseService has checked the pattern
			paths = append(matches, paths[0])
		}
		for _, path := range slices.Backward(paths) {
			if _, err := exec.LookPath(path); err == nil {
				return path
			}
		}
	}
	return a.executable(candidates.first())
}
