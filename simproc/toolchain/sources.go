package toolchain

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"
)

// Package describes a package, as `go list` does.
type Package struct {
	// Name is the name in the package clause.
	Name string
	// ImportPath is the path by which other packages import it.
	ImportPath string
	// Dir is the directory of the source files. The lists of files are relative to it.
	Dir string
	// Standard is set for a package of the standard library.
	Standard bool
	// GoFiles lists the Go files that do not use cgo.
	GoFiles []string
	// CgoFiles lists the Go files that use cgo.
	CgoFiles []string
	// EmbedFiles lists the files that the package embeds.
	EmbedFiles []string
	// TestEmbedFiles and XTestEmbedFiles list those that its tests embed. List does not set them.
	TestEmbedFiles, XTestEmbedFiles []string
	// Imports lists the paths that the package imports. List does not set it.
	Imports []string
	// DefaultGODEBUG holds the default settings of a main package. List does not set it.
	DefaultGODEBUG string
	// Module is the module that contains the package.
	Module Module
}

// Module describes a module, as `go list` does.
type Module struct {
	// Path is the module path.
	Path string
	// Version is "" for the main module, and for a directory that replaces a module.
	Version string
	// Dir holds the module's files. It is "" for a vendored module.
	Dir string
	// GoMod is the path of its go.mod file.
	GoMod string
	// Replace is the target of a replace directive, or nil.
	Replace *Module
}

// Downloaded reports whether the package is in the module cache, where files never change.
func (p Package) Downloaded() bool {
	m := p.Module
	return m.Version != "" && m.Dir != "" && (m.Replace == nil || m.Replace.Version != "")
}

// listedFields names the fields of Package that List sets.
const listedFields = "Name,ImportPath,Dir,Standard,GoFiles,CgoFiles,EmbedFiles,Module"

// List returns the packages of a program, except for those of the standard library.
func List(o Options) (all []Package, err error) {
	b := builder{ctx: context.Background(), Options: o}
	text, err := b.onPackage("" /* linkerFlags */, "list", "-deps", "-json="+listedFields)
	if err != nil {
		return nil, err
	}
	all, err = decodePackages(text)
	return slices.DeleteFunc(all, func(p Package) bool { return p.Standard }), err
}

// decodePackages parses the output of `go list -json`, which is a sequence of objects, and not an array.
func decodePackages(text []byte) (all []Package, err error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	for decoder.More() {
		var p Package
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// stamp records the inputs of an executable.
type stamp struct {
	// Dirs lists the directories whose files can change the executable.
	Dirs []string
	// Inputs is a hash of the settings and those files' metadata.
	Inputs string
	// Output describes the executable, so that one that was replaced is built again.
	Output string
}

// IfChanged calls build, which must write o.Out, unless an earlier call has built that file from
// the same options, key, Go settings and source files. It compares the sizes and modification times
// of the files, which takes milliseconds, whereas the go command needs about a second for a large
// program. Calls for the same file wait for each other, even in different processes.
func IfChanged(o Options, key string, build func() error) error {
	if err := os.MkdirAll(filepath.Dir(o.Out), 0o755); err != nil {
		return err
	}
	lock := flock.New(o.Out + ".lock")
	_ = lock.Lock() // the build also works on a file system without locks
	defer lock.Close()

	began := time.Now()
	b := builder{ctx: context.Background(), Options: o}
	env, err := b.goCommand("env", "GOWORK", "GOMOD", "GOVERSION", "GOROOT", "GOFLAGS",
		"GOOS", "GOARCH", "GOAMD64", "GOARM64", "GOEXPERIMENT", "GOMODCACHE", "CGO_ENABLED", "CC")
	if err != nil {
		return build() // which explains the problem
	}
	cgo := slices.DeleteFunc(os.Environ(), func(v string) bool { return !strings.HasPrefix(v, "CGO_") })
	settings := fmt.Sprintf("%#v %q %q %q", o, key, env, cgo)
	path := o.Out + ".stamp"
	if isUpToDate(o.Out, path, settings) {
		return nil
	}

	if err := build(); err != nil {
		return err
	}
	packages, err := listWithAndWithoutCgo(o)
	if err != nil {
		return err
	}
	changes, err := NewChanges(context.Background(), o, false /* simulated */)
	if err != nil {
		return err
	}
	dirs := sourceDirs(packages, changes)
	output, _ := describeFile(o.Out)
	inputs, newest := hashInputs(settings, dirs)
	if newest.After(began.Add(-timestampLag)) {
		return nil // the build may have missed that change
	}
	text, _ := json.Marshal(stamp{Dirs: dirs, Inputs: inputs, Output: output}) // cannot fail
	return os.WriteFile(path, text, 0o644)
}

// listWithAndWithoutCgo returns the packages that a program has with either setting of cgo, because
// the caller's build may have enabled it. A package may appear twice.
func listWithAndWithoutCgo(o Options) ([]Package, error) {
	asGiven, err := List(o)
	if !slices.Contains(o.Env, "CGO_ENABLED=0") {
		return asGiven, err
	}
	o.Env = append(slices.Clone(o.Env), "CGO_ENABLED=1")
	withCgo, cgoErr := List(o)
	if err != nil && cgoErr != nil {
		return nil, err
	}
	return append(asGiven, withCgo...), nil
}

// isUpToDate reports whether the stamp in a file matches the executable, the settings and the
// current source files. A missing or corrupt stamp matches nothing.
func isUpToDate(executable, stampFile, settings string) bool {
	text, err := os.ReadFile(stampFile)
	if err != nil {
		return false
	}
	var s stamp
	if err := json.Unmarshal(text, &s); err != nil {
		return false
	}
	inputs, _ := hashInputs(settings, s.Dirs)
	output, _ := describeFile(executable)
	return inputs == s.Inputs && output == s.Output
}

// timestampLag bounds the time by which a modification time precedes the modification.
const timestampLag = 2 * time.Second

// sourceDirs returns the directories of a program's source files, go.mod files, go.work file and
// overlay, except for those in the module cache.
func sourceDirs(packages []Package, c *Changes) (dirs []string) {
	for _, file := range slices.Concat([]string{c.moduleFile}, c.overlayFiles, slices.Collect(maps.Values(c.overlay))) {
		if filepath.IsAbs(file) && file != os.DevNull { // that is GOMOD outside of a module
			dirs = append(dirs, filepath.Dir(file))
		}
	}
	for _, p := range slices.DeleteFunc(packages, Package.Downloaded) {
		dirs = append(dirs, p.Dir, p.Module.Dir)
		for _, file := range p.EmbedFiles {
			for dir := filepath.Dir(file); dir != "."; dir = filepath.Dir(dir) {
				dirs = append(dirs, filepath.Join(p.Dir, dir))
			}
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// hashInputs returns a hash of the settings and of the entries of the directories, and the time at
// which the newest file was modified.
func hashInputs(settings string, dirs []string) (sum string, newest time.Time) {
	hash := sha256.New()
	fmt.Fprintln(hash, settings)
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		fmt.Fprintln(hash, dir, err)
		for _, e := range entries {
			description, modified := describeFile(filepath.Join(dir, e.Name()))
			fmt.Fprintln(hash, e.Name(), description)
			if modified.After(newest) {
				newest = modified
			}
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil)), newest
}

// describeFile returns the size and modification time of a regular file as text, and that time. It
// returns zero values for any other path.
func describeFile(path string) (description string, modified time.Time) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return "", time.Time{}
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano()), info.ModTime()
}
