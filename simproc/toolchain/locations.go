package toolchain

import (
	"context"
	"crypto/sha256"
	"debug/elf"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Build uses -trimpath, so that the same source yields the same executable on every machine. This
// file leads from the names in such an executable back to the source files.

// Roots holds the directories that contain the sources of a test.
type Roots struct {
	// Checkout is the CheckoutRoot of the tested package.
	Checkout string
	// GOROOT and GOMODCACHE are as in `go env`.
	GOROOT, GOMODCACHE string
}

// The environment variables of Roots. The runtime's overlay shares them.
const (
	checkoutVariable    = "SIM_CHECKOUT"
	gorootVariable      = "SIM_GOROOT"
	moduleCacheVariable = "SIM_GOMODCACHE"
)

// FindRoots returns the roots for the package in packageDir, if the go command runs in dir.
func FindRoots(ctx context.Context, dir, packageDir string) (Roots, error) {
	roots := Roots{Checkout: CheckoutRoot(packageDir)}
	text, err := Go(ctx, dir, "env", "-json", "GOROOT", "GOMODCACHE")
	if err == nil {
		err = json.Unmarshal(text, &roots)
	}
	return roots, err
}

// Environment returns the variables with which runtime.Caller returns paths below the roots, in a test
// that runs in either simulated or real time.
func (r Roots) Environment() []string {
	return []string{
		checkoutVariable + "=" + r.Checkout,
		gorootVariable + "=" + r.GOROOT,
		moduleCacheVariable + "=" + r.GOMODCACHE,
		"GOROOT=" + r.GOROOT, // for runtime.GOROOT
	}
}

// CheckoutRoot returns the top of the project that contains an absolute directory. That is its Git work
// tree, or else the outermost module or workspace, or else dir itself.
func CheckoutRoot(dir string) string {
	root := dir
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		has := func(name string) bool {
			_, err := os.Stat(filepath.Join(dir, name))
			return err == nil
		}
		if has(".git") {
			return dir
		}
		if has("go.mod") || has("go.work") {
			root = dir
		}
	}
	return root
}

// moduleCacheAlias is another path of the module cache during Build. An overlay can replace files
// below it. It is the same on all machines, since an executable lists its replace directives.
const moduleCacheAlias = "/proc/self/fd/3"

// withoutAlias returns a path of the go command as one that this process can open.
func withoutAlias(path, moduleCache string) string {
	return strings.Replace(path, moduleCacheAlias, moduleCache, 1)
}

// moduleDirs returns the directories of the packages' modules, by the names that -trimpath gives them.
func moduleDirs(packages []Package, moduleCache string) map[string]string {
	dirs := map[string]string{}
	for _, p := range packages {
		m := p.Module
		importPath, _, _ := strings.Cut(p.ImportPath, " ") // a test's variant has a suffix
		name := strings.TrimSuffix(m.Path+"@"+m.Version, "@")
		switch {
		case p.Standard:
		case m.Path == "":
			dirs[importPath] = p.Dir
		case m.Dir == "": // it is vendored
			dirs[name] = strings.TrimSuffix(p.Dir, strings.TrimPrefix(importPath, m.Path))
		default:
			dirs[name] = withoutAlias(m.Dir, moduleCache)
		}
	}
	return dirs
}

// moduleTable returns the value of runtime.simModules for a result of moduleDirs. Without a checkout,
// only the modules in the cache get locations.
func moduleTable(dirs map[string]string, checkout, moduleCache string) string {
	var table strings.Builder
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(dirs))) {
		location := ""
		inCache, isCached := strings.CutPrefix(dirs[name], moduleCache+"/")
		inCheckout, isLocal := strings.CutPrefix(dirs[name]+"/", checkout+"/")
		switch {
		case isCached && inCache == name:
			continue
		case isCached && strings.Contains(name, "@"):
			location = moduleCacheVariable + "/" + inCache + "/"
		case isLocal && checkout != "":
			location = checkoutVariable + "/" + inCheckout
		}
		fmt.Fprintf(&table, "%s/=%s\n", name, location)
	}
	return table.String()
}

// SourceDirs returns the directories from which this machine has last built an executable, by the
// prefixes of the names of their files. That of the standard library is "". The result is nil if they
// are unknown.
func SourceDirs(executable string) (dirs map[string]string) {
	if path, err := sourceDirsFile(executable); err == nil {
		text, _ := os.ReadFile(path) // Unmarshal then fails
		_ = json.Unmarshal(text, &dirs)
	}
	return dirs
}

// saveSourceDirs sets the result of SourceDirs. It ignores errors, because only debuggers need that.
func saveSourceDirs(executable string, dirs map[string]string) {
	if path, err := sourceDirsFile(executable); err == nil {
		text, _ := json.Marshal(dirs) // cannot fail
		_ = os.WriteFile(path, text, 0o644)
	}
}

// sourceDirsFile returns the file of SourceDirs. It is named after the build ID, which copies share.
func sourceDirsFile(executable string) (string, error) {
	f, err := elf.Open(executable)
	if err != nil {
		return "", err
	}
	defer f.Close()
	note := f.Section(".note.go.buildid")
	if note == nil {
		return "", fmt.Errorf("%s has no build ID", executable)
	}
	id, err := note.Data()
	if err != nil {
		return "", err
	}
	cache, err := CacheDir("locations")
	return filepath.Join(cache, fmt.Sprintf("%.8x.json", sha256.Sum256(id))), err
}
