package toolchain

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Changes holds the files that a build replaces or adds, beginning with those of the user's overlay. No source file
// is modified.
type Changes struct {
	builder builder
	// overlay maps absolute paths to the files that replace them. It was read from overlayFiles.
	overlay      map[string]string
	overlayFiles []string
	// files holds further replacements, by their absolute paths.
	files map[string][]byte
	// links holds the directories that replace downloaded modules, by path@version; see link.
	links map[string]string
	// moduleFile is the go.work or go.mod file, which gets the replace directives for links.
	moduleFile  string
	moduleCache string
	// isSimulated is set if the changes are for Build.
	isSimulated bool
}

// NewChanges returns the changes of o.Overlay, or else those of the overlay in GOFLAGS. simulated is set if the
// result is for Build.
func NewChanges(ctx context.Context, o Options, simulated bool) (*Changes, error) {
	flags, flagsErr := ReadGoFlags(ctx, o)
	b := builder{ctx: ctx, Options: o}
	text, envErr := b.goCommand("env", "-json", "GOWORK", "GOMOD", "GOMODCACHE")
	dir, dirErr := filepath.Abs(o.Dir)
	var env struct{ GOWORK, GOMOD, GOMODCACHE string }
	if err := cmp.Or(flagsErr, envErr, dirErr, json.Unmarshal(text, &env)); err != nil {
		return nil, err
	}
	c := &Changes{
		builder:     b,
		overlay:     map[string]string{},
		files:       map[string][]byte{},
		links:       map[string]string{},
		moduleFile:  resolve(dir, cmp.Or(flags.Value("modfile"), env.GOMOD)),
		moduleCache: filepath.Clean(env.GOMODCACHE),
		isSimulated: simulated,
	}
	if filepath.IsAbs(env.GOWORK) { // otherwise it is "" or "off"
		c.moduleFile = env.GOWORK
	}
	if file := cmp.Or(o.Overlay, flags.Value("overlay")); file != "" {
		return c, c.addOverlay(dir, file)
	}
	return c, nil
}

// resolve returns a path as the go command takes it if it runs in dir. "" remains.
func resolve(dir, path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// addOverlay adds the replacements of a file for `go build -overlay`, which runs in dir.
func (c *Changes) addOverlay(dir, file string) error {
	file = resolve(dir, file)
	c.overlayFiles = append(c.overlayFiles, file)
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var overlay struct{ Replace map[string]string }
	if err := json.Unmarshal(text, &overlay); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	for path, replacement := range overlay.Replace {
		c.overlay[filepath.Clean(resolve(dir, path))] = resolve(dir, replacement)
	}
	return nil
}

// Source returns the file that has the text of a path of `go list`, regardless of Replace.
func (c *Changes) Source(path string) string {
	return cmp.Or(c.overlay[path], withoutAlias(path, c.moduleCache))
}

// Replace replaces or adds a file of a package.
func (c *Changes) Replace(p Package, name string, text []byte) error {
	dir := p.Dir
	if p.Downloaded() {
		link, err := c.link(p.Module)
		if err != nil {
			return err
		}
		dir = link + strings.TrimPrefix(dir, p.Module.Dir)
	}
	c.files[filepath.Join(dir, name)] = text
	return nil
}

// link returns another path of a downloaded module, because an overlay cannot replace files in the module cache.
// That path is stable, since it is part of the executable and of the keys of Go's build cache. For simulated time,
// it is even the same on all machines.
func (c *Changes) link(m Module) (string, error) {
	link := moduleCacheAlias + strings.TrimPrefix(m.Dir, c.moduleCache)
	if !c.isSimulated {
		checksum := fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(m.Dir)))
		dir, err := CacheDir("modules", checksum, path.Dir(m.Path))
		if err != nil {
			return "", err
		}
		link = filepath.Join(dir, filepath.Base(m.Dir))
		if err := os.Symlink(m.Dir, link); err != nil && !errors.Is(err, fs.ErrExist) {
			return "", err
		}
	}
	c.links[m.Path+"@"+m.Version] = link
	// A module that predates go.mod files has one only in the download cache.
	c.overlay[filepath.Join(link, "go.mod")] = m.GoMod
	return link, nil
}

// Write writes the changes to dir, and returns the value for Options.Overlay.
func (c *Changes) Write(dir string) (overlayFile string, err error) {
	if len(c.links) > 0 {
		if c.files[c.moduleFile], err = c.withDirectives(); err != nil {
			return "", err
		}
	}
	return filepath.Join(dir, overlayName), writeOverlayTo(dir, dir, "" /* root */, c.files, c.overlay)
}

// withDirectives returns the text of c.moduleFile with a replace directive for each link.
func (c *Changes) withDirectives() ([]byte, error) {
	args := []string{"work", "edit", "-json=false", "-print"}
	if strings.HasSuffix(c.moduleFile, ".mod") {
		args[0] = "mod"
	}
	var directives []byte // `go work edit -replace` would take a part of a link for a version
	for _, module := range slices.Sorted(maps.Keys(c.links)) {
		args = append(args, "-dropreplace="+module)
		path, version, _ := strings.Cut(module, "@")
		directives = fmt.Appendf(directives, "replace %s %s => %q\n", path, version, c.links[module])
	}
	text, err := c.builder.goCommand(append(args, c.Source(c.moduleFile))...)
	return append(text, directives...), err
}

// Embedded returns the paths of the files that some packages embed. They must not be replaced, since the program
// would see the change.
func Embedded(packages []Package) map[string]bool {
	paths := map[string]bool{}
	for _, p := range packages {
		for _, name := range slices.Concat(p.EmbedFiles, p.TestEmbedFiles, p.XTestEmbedFiles) {
			paths[filepath.Join(p.Dir, name)] = true
		}
	}
	return paths
}
