package toolchain

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Package describes a package, as `go list` does.
type Package struct {
	Name, Dir                     string
	Standard                      bool
	GoFiles, CgoFiles, EmbedFiles []string
	Module                        Module
}

// Module describes a module, as `go list` does. Dir is "" for a vendored module.
type Module struct {
	Path, Version, Dir, GoMod string
	Replace                   *Module
}

// Downloaded reports whether the package is in the module cache, where files never change.
func (p Package) Downloaded() bool {
	m := p.Module
	return m.Version != "" && m.Dir != "" && (m.Replace == nil || m.Replace.Version != "")
}

// List returns the packages of a program, except for those of the standard library.
func List(o Options) (all []Package, err error) {
	b := builder{ctx: context.Background(), Options: o}
	args := []string{"list", "-deps", "-json=Name,Dir,Standard,GoFiles,CgoFiles,EmbedFiles,Module"}
	text, _, err := b.goCommand(nil, slices.Concat(args, b.flags(), []string{o.Package})...)
	for d := json.NewDecoder(bytes.NewReader(text)); err == nil && d.More(); {
		var p Package
		if err = d.Decode(&p); !p.Standard {
			all = append(all, p)
		}
	}
	return all, err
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

// IfChanged calls build, which must write o.Out, unless an earlier call has built that file from the
// same options, key, Go settings and source files. It compares the sizes and modification times of
// the files, which takes milliseconds, whereas the go command needs about a second for a large
// program.
func IfChanged(o Options, key string, build func() error) error {
	began := time.Now()
	b := builder{ctx: context.Background(), Options: o}
	env, _, err := b.goCommand(nil, "env", "GOWORK", "GOMOD", "GOVERSION", "GOROOT", "GOFLAGS",
		"GOOS", "GOARCH", "GOAMD64",
		"GOEXPERIMENT", "GOMODCACHE", "CGO_ENABLED", "CC")
	if err != nil {
		return build() // which explains the problem
	}
	cgo := slices.DeleteFunc(os.Environ(), func(v string) bool { return !strings.HasPrefix(v, "CGO_") })
	settings := fmt.Sprintf("%q %q %q %q", o, key, env, cgo)
	path := o.Out + ".stamp"
	var s stamp
	if text, err := os.ReadFile(path); err == nil && json.Unmarshal(text, &s) == nil {
		inputs, _ := hashInputs(settings, s.Dirs)
		if inputs == s.Inputs && describeFile(o.Out, new(time.Time)) == s.Output {
			return nil
		}
	}
	if err := build(); err != nil {
		return err
	}
	packages, err := List(o)
	if err != nil {
		return err
	}
	workFile, _, _ := strings.Cut(string(env), "\n")
	s = stamp{Dirs: sourceDirs(packages, workFile), Output: describeFile(o.Out, new(time.Time))}
	var newest time.Time
	s.Inputs, newest = hashInputs(settings, s.Dirs)
	if newest.After(began.Add(-timestampLag)) {
		return nil // the build may have missed that change
	}
	text, _ := json.Marshal(s) // cannot fail
	return os.WriteFile(path, text, 0o644)
}

// timestampLag bounds the time by which a modification time precedes the modification.
const timestampLag = 2 * time.Second

// sourceDirs returns the directories of a program's source files, go.mod files and go.work file,
// except for those in the module cache.
func sourceDirs(packages []Package, workFile string) (dirs []string) {
	if filepath.IsAbs(workFile) {
		dirs = append(dirs, filepath.Dir(workFile))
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
			fmt.Fprintln(hash, e.Name(), describeFile(filepath.Join(dir, e.Name()), &newest))
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil)), newest
}

// describeFile returns the size and modification time of a regular file, or "". It advances newest to
// that time.
func describeFile(path string, newest *time.Time) string {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	if info.ModTime().After(*newest) {
		*newest = info.ModTime()
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano())
}
