package stress

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/gofrs/flock"

	"ordeal/harness/runs"
	"ordeal/simproc"
	"ordeal/simproc/toolchain"
)

// A program is the executable with the tests of one package.
type program struct {
	// file is the path of the executable.
	file string
	// dir is the directory of the package, in which its tests run.
	dir string
	// roots holds the directories of its sources.
	roots toolchain.Roots
	// home is the user's home directory.
	home string
}

// mount returns the mounts of a world in worldDir, and the program with the paths that it sees there. With
// realPaths, only that of its executable is virtual.
func (p program) mount(worldDir string, realPaths bool) (mounts simproc.Mounts, virtual program) {
	if realPaths {
		p.file = mounts.AddFile(p.file)
		return mounts, p
	}
	mounts.Add(worldDir)
	virtual.roots.Checkout = mounts.Add(p.roots.Checkout)
	virtual.roots.GOMODCACHE = mounts.Add(p.roots.GOMODCACHE)
	virtual.roots.GOROOT = mounts.Add(p.roots.GOROOT)
	virtual.file = mounts.AddFile(p.file)
	virtual.home = mounts.Add(p.home)
	virtual.dir = mounts.Virtual(p.dir)
	return mounts, virtual
}

// build describes the program, so that the searcher keeps it after a failure.
func (p program) build() runs.Build {
	return runs.Build{Files: []runs.BuildFile{{Path: p.file, Needed: true}}}
}

// compile builds the tests of a package, by running the go command in dir. The executable is in a directory of
// its own, which the caller must remove. The user may therefore edit and replay while a search continues.
func (o options) compile(ctx context.Context, dir string, p testPackage) (program, error) {
	key := xxhash.Sum64String(fmt.Sprint(p.Dir, o.buildTags(), o.race))
	cache, err := toolchain.CacheDir("tests", fmt.Sprintf("%016x", key))
	if err != nil {
		return program{}, err
	}
	lock := flock.New(cache, flock.SetFlag(os.O_RDONLY)) // it is a directory
	_ = lock.Lock()                                      // the build also works on a file system without locks
	defer lock.Close()

	defer removeUnused(filepath.Dir(cache))

	name := path.Base(p.ImportPath) + ".test"
	latest := filepath.Join(cache, name) // the go command does not link it again if it is up to date
	build := toolchain.Options{
		Dir:     dir,
		Package: p.ImportPath,
		Out:     latest,
		Tags:    o.buildTags(),
		Test:    true,
		Race:    o.race,
	}
	if err := toolchain.Build(ctx, build); err != nil {
		return program{}, err
	}
	roots, err := toolchain.FindRoots(ctx, dir, p.Dir)
	if err != nil {
		return program{}, err
	}
	own := filepath.Join(cache, fmt.Sprintf("%016x", rand.Uint64()), name)
	if err := os.Mkdir(filepath.Dir(own), 0o755); err != nil {
		return program{}, err
	}
	return program{file: own, dir: p.Dir, roots: roots, home: os.Getenv("HOME")}, os.Link(latest, own)
}

// unusedMax is the time after which the executable of a package leaves the cache. No search lasts as long.
const unusedMax = 45 * 24 * time.Hour

// removeUnused removes the subdirectories of dir that have not changed for unusedMax. It ignores errors, because
// other processes may do the same.
func removeUnused(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > unusedMax {
			_ = os.RemoveAll(filepath.Join(dir, entry.Name()))
		}
	}
}
