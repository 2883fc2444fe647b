package toolchain

import (
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// supportedVersions lists the tested Go versions. Test a new version with pairs of runs, since it
// can break determinism even if all edits apply.
var supportedVersions = []string{"go1.26", "go1.27"}

// overlayFiles holds the files that are added to standard library packages, in directories named
// after the packages.
//
//go:embed _overlay
var overlayFiles embed.FS

// addedRoot is the top directory of overlayFiles. Its underscore hides it from the go command.
const addedRoot = "_overlay"

// goInstallation is the output of `go env` in a module's directory.
type goInstallation struct {
	// GOVERSION is a release such as "go1.26.1", possibly followed by a space and experiments.
	GOVERSION string
	// GOROOT may be replaced with a symbolic link; see linkOutsideModuleCache.
	GOROOT string
	// GOOS is the target's operating system.
	GOOS string
	// GOARCH is the target's architecture.
	GOARCH string
	// GOMODCACHE is the module cache, which also holds downloaded toolchains.
	GOMODCACHE string
	// GOEXPERIMENT lists the experiments that the user has turned on or off, with commas.
	GOEXPERIMENT string
}

// experiments returns the value of GOEXPERIMENT for a simulated program. Since Go 1.27, the compiler calls
// specialized functions for small allocations, which would bypass the edits of mallocgc.
func (g goInstallation) experiments() string {
	return strings.TrimPrefix(g.GOEXPERIMENT+",nosizespecializedmalloc", ",")
}

// version returns the release version without experiment tags.
func (g goInstallation) version() string { return strings.Fields(g.GOVERSION)[0] }

// check returns an error unless the patches support the installation's version and platform.
func (g goInstallation) check() error {
	version := g.version()
	known := func(s string) bool { return version == s || strings.HasPrefix(version, s+".") }
	if !slices.ContainsFunc(supportedVersions, known) {
		return fmt.Errorf("unsupported Go version %s for simulation (supported: %s); select one with GOTOOLCHAIN",
			version, strings.Join(supportedVersions, ", "))
	}
	if g.GOOS != "linux" || (g.GOARCH != "amd64" && g.GOARCH != "arm64") {
		return fmt.Errorf("simulation requires linux/amd64 or linux/arm64, got %s/%s", g.GOOS, g.GOARCH)
	}
	return nil
}

// CacheDir returns the named subdirectory of Ordeal's cache directory, creating it if necessary.
func CacheDir(names ...string) (string, error) {
	const failure = "create cache directory: set XDG_CACHE_HOME to a writable directory: %w"
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf(failure, err)
	}
	dir := filepath.Join(cache, "ordeal", filepath.Join(names...))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf(failure, err)
	}
	return dir, nil
}

// linkOutsideModuleCache accesses a downloaded toolchain through a symbolic link, because overlays
// cannot replace files in the module cache. It sets g.GOROOT to the link, and does nothing for an
// installation elsewhere.
func (g *goInstallation) linkOutsideModuleCache() error {
	if !strings.HasPrefix(g.GOROOT, g.GOMODCACHE+string(filepath.Separator)) {
		return nil
	}
	cache, err := CacheDir("simproc")
	if err != nil {
		return err
	}
	link := filepath.Join(cache, g.version())
	if target, err := os.Readlink(link); err != nil || target != g.GOROOT {
		_ = os.Remove(link) // Symlink reports any problem
		if err := os.Symlink(g.GOROOT, link); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	g.GOROOT = link
	return nil
}

// patchedSources returns all changed and added files by their path below GOROOT/src. It fails if an
// edit does not match the installation's source. It writes nothing.
func (g goInstallation) patchedSources() (map[string][]byte, error) {
	byFile := make(map[string][]edit)
	for _, e := range slices.Concat(edits, testEdits) {
		byFile[e.file] = append(byFile[e.file], e)
	}
	sources := make(map[string][]byte)
	for file, edits := range byFile {
		text, err := os.ReadFile(filepath.Join(g.GOROOT, "src", file))
		if err != nil {
			return nil, fmt.Errorf("patch the standard library of %s: %w", g.GOVERSION, err)
		}
		sources[file], err = apply(text, edits)
		if err != nil {
			return nil, fmt.Errorf("patch the standard library of %s: %w", g.GOVERSION, err)
		}
	}
	for _, file := range atomicCallers {
		text, err := os.ReadFile(filepath.Join(g.GOROOT, "src", file))
		if err != nil {
			return nil, fmt.Errorf("patch the standard library of %s: %w", g.GOVERSION, err)
		}
		sources[file] = redirectAtomics(text, strings.HasPrefix(file, atomicPackage))
	}
	sources[atomicPackage+"/wrappers.go"] = atomicWrappers()

	err := fs.WalkDir(overlayFiles, addedRoot, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := overlayFiles.ReadFile(name)
		sources[strings.TrimPrefix(name, addedRoot+"/")] = text
		return err
	})
	return sources, err
}

// overlayName is the file that writeOverlayTo creates for `go build -overlay`.
const overlayName = "overlay.json"

// writeOverlayTo writes overlayName and the contents of files to dir, which must have the path final
// when the overlay is used. The keys of files are the paths to replace, relative to root. others holds
// the replacements that already exist as files.
//
// Separating dir from final lets the caller write to a temporary directory and rename it.
func writeOverlayTo(dir, final, root string, files map[string][]byte, others map[string]string) error {
	replace := map[string]string{}
	for path, text := range files {
		name := fmt.Sprint(len(replace), ".overlay", filepath.Ext(path)) // cgo accepts only Go files
		replace[filepath.Join(root, path)] = filepath.Join(final, name)
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return err
		}
	}
	for path, replacement := range others {
		replace[path] = cmp.Or(replace[path], replacement)
	}
	text, _ := json.Marshal(map[string]any{"Replace": replace}) // cannot fail
	return os.WriteFile(filepath.Join(dir, overlayName), text, 0o644)
}

// writeOverlay returns the file for `go build -overlay`. It is in a content-addressed cache
// directory, so that Go's build cache can reuse the compiled packages.
func (g goInstallation) writeOverlay() (string, error) {
	sources, err := g.patchedSources()
	if err != nil {
		return "", err
	}
	hash := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		fmt.Fprintf(hash, "%s %d\n%s", name, len(sources[name]), sources[name])
	}
	// Include GOROOT in the hash, because the overlay refers to files in it.
	fmt.Fprint(hash, g.GOROOT)

	cache, err := CacheDir("simproc")
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, fmt.Sprintf("%s-%x", g.version(), hash.Sum(nil)[:8]))
	overlay := filepath.Join(dir, overlayName)
	if _, err := os.Stat(overlay); err == nil {
		return overlay, nil
	}

	// The directory appears atomically, because other processes may be building at the same time.
	temporary, err := os.MkdirTemp(cache, "new")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(temporary)
	if err := writeOverlayTo(temporary, dir, filepath.Join(g.GOROOT, "src"), sources, nil /* others */); err != nil {
		return "", err
	}
	// ErrExist means that another process has written the same overlay first.
	if err := os.Rename(temporary, dir); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return overlay, nil
}
