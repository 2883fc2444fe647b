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

// pathFile is the file, in the folder of a version that was fetched, with the path of its program.
const pathFile = "path"

// fetch finds the system's program, and gets it if it is not there.
func (t *test) fetch() error {
	if t.Settings.Bin != "" {
		if t.version != "" {
			return errors.New("want a version or -bin, not both")
		}
		path, err := filepath.Abs(t.Settings.Bin)
		if err == nil {
			_, err = os.Stat(path)
		}
		t.Settings.Bin = path
		return err
	}
	v, ok := t.Adapter.(Versions)
	if !ok {
		if t.version != "" {
			return errors.New("no version of this system can be fetched: install one, and name its program with -bin")
		}
		return nil // the adapter looks in the usual places
	}
	version := t.version
	if version == "" || version == "latest" {
		version = v.Newest()
	} else if '0' <= version[0] && version[0] <= '9' && strings.Contains(version, ".") {
		version = "v" + version // as Go's modules have it
	}
	program, err := v.Program(version)
	if err != nil {
		return err
	}
	dir, err := t.cache(version)
	if err != nil {
		return err
	}
	if path, err := os.ReadFile(filepath.Join(dir, pathFile)); err == nil {
		if _, err := os.Stat(string(path)); err == nil {
			t.Settings.Bin = string(path)
			now := time.Now()
			_ = os.Chtimes(dir, now, now) // for removeOldBuilds; who can't change the folder won't remove it either
			return nil
		}
	}
	if t.Settings.Bin, err = program.Build(dir, t.simulated, t.status); err != nil {
		return err
	}
	if t.simulated {
		removeOldBuilds(filepath.Dir(dir))
	}
	return os.WriteFile(filepath.Join(dir, pathFile), []byte(t.Settings.Bin), 0o644)
}

// Each change of Go or of the simulation makes new programs for simulated time. Of each system those are kept that were used
// last, and those that a trial may still use.
const (
	buildsKept  = 10
	buildAgeMin = 24 * time.Hour
)

// removeOldBuilds removes the others. What can't be removed harms nobody.
func removeOldBuilds(system string) {
	builds, _ := filepath.Glob(filepath.Join(system, "*"+simulatedInfix+"*")) // the pattern is right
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

// simulatedInfix is in the names of folders with programs for simulated time, between the version and the toolchain's ID.
const simulatedInfix = "-simulated-"

// cache is the folder of a version, below that for the user's caches.
func (t *test) cache(version string) (string, error) {
	// An adapter is known by its package.
	name, _, _ := strings.Cut(strings.TrimLeft(fmt.Sprintf("%T", t.Adapter), "*"), ".")
	version = filepath.Base(version)
	if t.simulated {
		id, err := toolchain.ID(context.Background())
		if err != nil {
			return "", err
		}
		version += simulatedInfix + id
	}
	return toolchain.CacheFolder(name, version)
}
