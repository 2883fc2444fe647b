package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/harness/simproc/toolchain"
)

// pathFile is the file in a version's cache directory that holds the path of its executable.
const pathFile = "path"

// fetch locates the system's executable, and fetches and builds it if necessary.
func (c *command) fetch() error {
	if c.Settings.Bin != "" {
		if c.version != "" {
			return errors.New("want a version or -bin, not both")
		}
		path, err := filepath.Abs(c.Settings.Bin)
		if err == nil {
			_, err = os.Stat(path)
		}
		c.Settings.Bin = path
		return err
	}
	v, ok := c.Adapter.(Versions)
	if !ok {
		if c.version != "" {
			return errors.New("this system cannot be fetched by version: install it and set -bin")
		}
		return nil // the adapter searches the default locations
	}
	version := c.version
	if version == "" || version == "latest" {
		version = v.Newest()
	} else if '0' <= version[0] && version[0] <= '9' && strings.Contains(version, ".") {
		version = "v" + version // Go module versions start with v
	}
	program, err := v.Program(version)
	if err != nil {
		return err
	}
	dir, err := c.cacheDir(version)
	if err != nil {
		return err
	}
	if path, err := os.ReadFile(filepath.Join(dir, pathFile)); err == nil {
		if _, err := os.Stat(string(path)); err == nil {
			c.Settings.Bin = string(path)
			now := time.Now()
			_ = os.Chtimes(dir, now, now) // best effort, for removeOldBuilds
			return nil
		}
	}
	if c.Settings.Bin, err = program.Build(dir, c.simulated, c.status); err != nil {
		return err
	}
	if c.simulated {
		removeOldBuilds(filepath.Dir(dir))
	}
	return os.WriteFile(filepath.Join(dir, pathFile), []byte(c.Settings.Bin), 0o644)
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

// cacheDir returns the directory of a version in the user's cache directory.
func (c *command) cacheDir(version string) (string, error) {
	// An adapter is identified by its package name.
	name, _, _ := strings.Cut(strings.TrimLeft(fmt.Sprintf("%T", c.Adapter), "*"), ".")
	version = filepath.Base(version)
	if c.simulated {
		id, err := toolchain.ID(context.Background())
		if err != nil {
			return "", err
		}
		version += simulatedInfix + id
	}
	return toolchain.CacheDir(name, version)
}
