package build

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"ordeal/simproc/toolchain"
)

// pathFile is the file in a version's cache directory that holds the path of its executable.
const pathFile = "path"

// Lookup returns the path at which Cached has last built the program, or "" if it has not. It
// builds nothing, so the executable of a directory may be out of date.
func Lookup(p Program, simulated bool) string {
	dir, _ := p.cacheDir(simulated) // without one, nothing has been built
	return builtIn(dir)
}

// builtIn returns the path of the executable in a program's cache directory, or "".
func builtIn(dir string) string {
	path, _ := os.ReadFile(filepath.Join(dir, pathFile)) // Stat then fails too
	if _, err := os.Stat(string(path)); err != nil {
		return ""
	}
	return string(path)
}

// Cached returns the path of the program in the user's cache. A version of a module is built once,
// and a directory whenever it has changed.
//
// It prints the progress of a build to status. The version must have been resolved by Pin, or a
// branch would never be built again.
func Cached(p Program, simulated bool, status io.Writer) (string, error) {
	dir, err := p.cacheDir(simulated)
	if err != nil {
		return "", err
	}
	now := time.Now()
	_ = os.Chtimes(dir, now, now) // best effort, for removeOldBuilds
	if path := builtIn(dir); path != "" && p.Dir == "" {
		return path, nil
	}

	path, err := p.Build(dir, simulated, status)
	if err != nil {
		return "", err
	}
	if simulated {
		removeOldBuilds(filepath.Dir(dir))
	}
	err = os.WriteFile(filepath.Join(dir, pathFile), []byte(path), 0o644)
	return path, err
}

// Each change to Go or to the simulation produces new simulated builds. For each system, the most
// recently used builds are kept, along with those that a run may still be using.
const (
	// buildsKept is the number of builds that are kept regardless of their age.
	buildsKept = 10
	// buildAgeMin is the time since its last use during which any build is kept.
	buildAgeMin = 24 * time.Hour
)

// removeOldBuilds removes a system's old simulated builds, ignoring errors.
func removeOldBuilds(system string) {
	builds, _ := filepath.Glob(filepath.Join(system, "*"+simulatedInfix+"*")) // the pattern is valid
	age := func(path string) time.Duration {
		if info, err := os.Stat(path); err == nil {
			return time.Since(info.ModTime())
		}
		return 0
	}
	slices.SortFunc(builds, func(a, b string) int { return cmp.Compare(age(a), age(b)) })
	for _, path := range builds[min(buildsKept, len(builds)):] {
		if age(path) > buildAgeMin {
			_ = os.RemoveAll(path)
		}
	}
}

// simulatedInfix separates the version from the toolchain ID in the directory name of a simulated
// build.
const simulatedInfix = "-simulated-"

// toolchainID is computed once, because that parses part of Go's runtime.
var toolchainID = sync.OnceValues(func() (string, error) { return toolchain.ID(context.Background()) })

// cacheDir returns the program's directory in the user's cache directory.
//
// Its name is the version and a checksum of everything else that affects the executable, such as
// programs/etcd/v3.5.4-1a2b3c4d. That of a simulated build also has the ID of the toolchain.
func (p Program) cacheDir(simulated bool) (string, error) {
	inputs := fmt.Appendf(nil, "%#v %d %s %s %q", p, buildRevision, hookSource, blocksHookSource, p.fetchedFlags())
	checksum := crc32.ChecksumIEEE(inputs)
	name := fmt.Sprintf("%s-%08x", filepath.Base(cmp.Or(p.Version, "dir")), checksum)
	if simulated {
		id, err := toolchainID()
		if err != nil {
			return "", err
		}
		name += simulatedInfix + id
	}
	return toolchain.CacheDir("programs", p.Name, name)
}
