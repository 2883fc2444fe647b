package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ordeal/harness/simproc/toolchain"
)

// pathFile is the file in a version's cache directory that holds the path of its executable.
const pathFile = "path"

// source selects the server's executable. The zero value selects the adapter's default.
type source struct {
	// version is a version of the source code, as in GoProgram.Version.
	version string
	// bin is the path of an existing executable.
	bin string
}

// fetch locates the system's executables, and fetches and builds them if necessary. With
// forSimulation, the results can run in both simulated and real time. A dry run builds nothing.
func (c *command) fetch(forSimulation bool) error {
	settings, err := c.fetchSource(&c.source, forSimulation)
	if err != nil {
		return err
	}
	c.Settings = settings
	if c.upgradeTo == "" {
		return nil
	}
	return c.fetchUpgrade(forSimulation)
}

// fetchSource returns a copy of c.Settings with the executables and failpoints of a source. It
// replaces a branch in from with its commit, and makes the path of a checkout absolute.
func (c *command) fetchSource(from *source, forSimulation bool) (s Settings, err error) {
	version := from.version
	switch {
	case version == "latest":
		version = ""
	case isPath(version):
		if version, err = filepath.Abs(version); err != nil {
			return s, err
		}
		from.version = version
	case version != "" && '0' <= version[0] && version[0] <= '9' && strings.Contains(version, "."):
		version = "v" + version // Go module versions start with v
	}
	var programs map[string]GoProgram
	if b, ok := c.Adapter.(Builder); ok {
		programs, err = b.Programs(version)
	} else if from.version != "" {
		err = ErrNoVersions
	}
	if err != nil {
		return s, err
	}
	paths := map[string]string{}
	if from.bin != "" {
		if from.version != "" {
			return s, errors.New("want a version or -bin, not both")
		} else if paths[Server], err = filepath.Abs(from.bin); err != nil {
			return s, err
		} else if _, err := os.Stat(from.bin); err != nil {
			return s, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(programs)) {
		if paths[name] != "" {
			continue
		}
		p, err := programs[name].pinned(c.status)
		if err != nil {
			return s, err
		} else if name == Server && version != "" && p.Version != version {
			from.version = p.Version
		}
		if c.dryRun {
			dir, _ := p.cacheDir(forSimulation) // without one, nothing has been built
			paths[name] = builtIn(dir)
		} else if paths[name], err = p.cached(forSimulation, c.status); err != nil {
			return s, err
		}
	}
	s = c.Settings
	s.Args = slices.Clone(s.Args)
	names, _ := os.ReadFile(paths[Server] + failpointsSuffix) // only Build writes this file
	s.Failpoints = strings.Fields(string(names))
	if _, ok := programs[Server]; ok && paths[Server] == "" {
		fmt.Fprintln(c.status, "crash-at requires gofail failpoints, which are unknown until the server has been built")
		s.Failpoints = []string{"unknown"}
	}
	s.Bin, s.Programs = paths[Server], paths
	delete(paths, Server)
	return s, nil
}

// ErrNoVersions is the error of a [Builder] that is asked for a version of a server that it does not
// build.
var ErrNoVersions = errors.New("this system cannot be fetched by version: install it, and pass the path of " +
	"its executable to -bin or -upgrade-to")

// builtIn returns the path of the executable in a program's cache directory, or "".
func builtIn(dir string) string {
	path, _ := os.ReadFile(filepath.Join(dir, pathFile)) // Stat then fails too
	if _, err := os.Stat(string(path)); err != nil {
		return ""
	}
	return string(path)
}

// cached returns the path of the program in the user's cache. A version of a module is built once,
// and a directory whenever it has changed.
func (p GoProgram) cached(simulated bool, status io.Writer) (string, error) {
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
	return path, os.WriteFile(filepath.Join(dir, pathFile), []byte(path), 0o644)
}

// Each change to Go or to the simulation produces new simulated builds. For each system, the most
// recently used builds are kept, along with those that a run may still be using.
const (
	buildsKept  = 10
	buildAgeMin = 24 * time.Hour
)

// removeOldBuilds removes a system's old simulated builds, ignoring errors.
func removeOldBuilds(system string) {
	builds, _ := filepath.Glob(filepath.Join(system, "*"+simulatedInfix+"*")) // the pattern is valid
	age := func(path string) time.Duration {
		if at, err := os.Stat(path); err == nil {
			return time.Since(at.ModTime())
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
func (p GoProgram) cacheDir(simulated bool) (string, error) {
	name := fmt.Sprintf("%s-%08x", filepath.Base(cmp.Or(p.Version, "dir")), crc32.ChecksumIEEE(fmt.Appendf(nil, "%#v %d %s", p, buildRevision, hookSource)))
	if simulated {
		id, err := toolchainID()
		if err != nil {
			return "", err
		}
		name += simulatedInfix + id
	}
	return toolchain.CacheDir("programs", p.Name, name)
}
