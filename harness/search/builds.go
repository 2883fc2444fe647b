package search

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync" //tidy:sync runs that fail at the same time share one copy of their build
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/harness/cases"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

// The rate of a case can be measured only on a build that has the failure. A user who asks whether a
// failure is fixed has already replaced that build. The executables of each failed run are therefore kept
// in the user's cache, under the hash of their content, so that a case can still be made then.

// keptBytesMax bounds the size of the kept executables. Those that were used least recently are removed.
const keptBytesMax = 2 << 30

// OwnExecutable returns a path that refers to the running program, if possible even after its file has
// been replaced.
func OwnExecutable() string {
	const running = "/proc/self/exe"
	if runs.Exists(running) {
		return running
	}
	path, _ := os.Executable() // without it, the build is unknown
	return path
}

// fileHashes remembers which files have been hashed and kept. It is safe for concurrent use.
type fileHashes struct {
	// mu guards the fields below.
	mu sync.Mutex
	// hashes holds the result of hashFile, by path.
	hashes map[string]string
	// kept holds the files that keepFile has been called with.
	kept map[runs.BuildFile]bool
}

// newFileHashes returns an empty fileHashes.
func newFileHashes() *fileHashes {
	return &fileHashes{hashes: map[string]string{}, kept: map[runs.BuildFile]bool{}}
}

// identifyBuild returns the build under test.
func (vf verifier) identifyBuild() runs.Build { return vf.identify(vf.Build) }

// identify adds the hashes and the terms to a build. A file that cannot be read has no hash.
func (vf verifier) identify(b runs.Build) runs.Build {
	if vf.files == nil {
		return runs.Build{}
	}
	b.Files = slices.Clone(b.Files)
	if len(b.Files) == 0 {
		b.Files = []runs.BuildFile{{Path: OwnExecutable()}}
	}
	vf.files.mu.Lock()
	defer vf.files.mu.Unlock()
	for i, f := range b.Files {
		if f.Hash != "" { // the build is a recorded one
			continue
		}
		if _, isKnown := vf.files.hashes[f.Path]; !isKnown {
			vf.files.hashes[f.Path] = hashFile(f.Path)
		}
		b.Files[i].Hash = vf.files.hashes[f.Path]
	}
	// In real time, a system that does not describe itself may run any other program.
	b.Terms = cmp.Or(b.Terms, &runs.Terms{Incomplete: vf.Wall})
	b.Terms = termsOf(b)
	return b
}

// termsOf returns the terms of a build whose files have been hashed, with the system's executables.
func termsOf(b runs.Build) *runs.Terms {
	terms := *b.Terms
	isOfSystem := func(f runs.BuildFile) bool { return !f.OfTest }
	hashes := xslices.Select(b.Files, isOfSystem, func(f runs.BuildFile) string { return f.Hash })
	system := map[string]string{}
	maps.Copy(system, terms.System)
	system[cases.ExecutableTerm] = strings.Join(hashes, " ")
	terms.System = system
	terms.Incomplete = terms.Incomplete || slices.Contains(hashes, "")
	return &terms
}

// keepBuild returns the build of a run, after keeping its executables.
func (vf verifier) keepBuild(c runs.Config) runs.Build {
	b := vf.Build
	if vf.BuildOf != nil {
		b = vf.BuildOf(c)
	}
	b = vf.identify(b)
	if vf.files == nil {
		return b
	}
	vf.files.mu.Lock()
	defer vf.files.mu.Unlock()
	for _, f := range b.Files {
		if vf.files.kept[f] {
			continue
		}
		vf.files.kept[f] = true
		if err := keepFile(f); err != nil {
			vf.Console.Line("warning: cannot keep %s, so only a shrunk failure can be checked on another build: %v",
				f.Path, err)
		}
	}
	return b
}

// hashFile returns the hash of a file's content, or "" if it cannot be read.
func hashFile(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	hash := xxhash.New()
	if _, err := io.Copy(hash, f); err != nil {
		return ""
	}
	return fmt.Sprintf("%016x", hash.Sum64())
}

// keptPath returns the path of the copy of a file. It has the name of the original, on which the behavior
// of some programs depends.
func keptPath(f runs.BuildFile) (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "ordeal", "builds", filepath.Base(f.Hash), filepath.Base(f.Path)), err
}

// keepFile copies a needed file to the cache, unless it is there.
func keepFile(f runs.BuildFile) error {
	if !f.Needed || f.Hash == "" {
		return nil
	}
	path, err := keptPath(f)
	if err != nil {
		return err
	}
	if runs.Exists(path) {
		return os.Chtimes(path, time.Now(), time.Now())
	}
	original, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	defer original.Close()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	err = runs.ReplaceFile(path, func(w io.Writer) error {
		_, err := io.Copy(w, original)
		return err
	})
	if err != nil {
		return err
	}
	removeOldFiles(filepath.Dir(filepath.Dir(path)), keptBytesMax)
	return os.Chmod(path, 0o755)
}

// removeOldFiles removes the oldest files of the cache in dir until it has at most bytesMax. It ignores
// errors, because other processes may do the same.
func removeOldFiles(dir string, bytesMax int64) {
	files := map[string]fs.FileInfo{}
	paths, _ := filepath.Glob(filepath.Join(dir, "*", "*"))
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			files[path] = info
		}
	}
	paths = slices.Sorted(maps.Keys(files))
	slices.SortFunc(paths, func(a, b string) int { return files[b].ModTime().Compare(files[a].ModTime()) })
	for _, path := range paths {
		if bytesMax -= files[path].Size(); bytesMax < 0 {
			_ = os.Remove(path)
			_ = os.Remove(filepath.Dir(path))
		}
	}
}

// onRecordedBuild returns a searcher that performs runs on the build of an earlier run. The caller must
// close it. The error completes a sentence about why that is impossible.
func (vf verifier) onRecordedBuild(recorded *runs.Summary) (*Searcher, error) {
	b := recorded.Build
	if vf.OpenBuild == nil || len(b.Files) == 0 {
		return nil, errors.New("the build that failed was not kept")
	}
	paths := map[string]string{}
	for _, f := range b.Files {
		if !f.Needed {
			continue
		}
		if hashFile(f.Path) == f.Hash { // an installed program may need the files next to it
			paths[f.Path] = f.Path
			continue
		}
		kept, err := keptPath(f)
		if err != nil || hashFile(kept) != f.Hash {
			return nil, errors.New("the build that failed is not in this machine's cache")
		}
		paths[f.Path] = kept
	}
	executor, err := vf.OpenBuild(b, paths)
	if err != nil {
		return nil, fmt.Errorf("the build that failed cannot be used: %w", err)
	}
	old := vf.withExecutor(executor, recorded.System)
	old.Options = recorded.Config.Options
	old.Build = b
	return old, nil
}

// withExecutor returns a copy of sr that performs its runs on another build.
func (sr *Searcher) withExecutor(executor runs.Executor, subject runs.Subject) *Searcher {
	other := *sr
	other.Executor = executor
	other.Subject = cmp.Or(subject, sr.Subject)
	other.Base = nil
	other.overrides = nil
	other.given = nil
	return &other
}
