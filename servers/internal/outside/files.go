package outside

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"ordeal/harness/runs"
	"ordeal/simproc"
)

// Files holds the accesses of the nodes of one run. The zero value has none. It is safe for
// concurrent use.
type Files struct {
	mu sync.Mutex
	// dirs lists the data directories of the nodes, without symbolic links.
	dirs []string
	// creators holds, by path, the incarnation that has last created or emptied a file.
	creators map[string]*incarnation
	// uses holds the uses of files and directories, by their paths without the numbers in their names.
	uses map[string]use
	// gaps describes the first data that was detected, or is nil.
	gaps []runs.Gap
}

// incarnation is a node's process and its descendants, from one start to the exit.
type incarnation struct{ dir string }

// use is a set of the flags below.
type use byte

const (
	written use = 1 << iota
	readBack
)

// disposable matches the files that are read back, but hold no data by convention: the kernel's files,
// those that describe a running process, the caches of compilers, and the counters of coverage.
var disposable = regexp.MustCompile(`^/(proc|sys)/` +
	`|(?i:[^a-z](lock|pid)(file)?)$|/hsperfdata_|^/dev/shm/PostgreSQL\.` +
	`|\.pyc$|/go(-build|/pkg|/telemetry)/` +
	`|\.(gcda|profraw|coverage)$`)

// reason is the format of the gap, for the name of a node and a path.
const reason = "%s keeps data in %s, which no fault reaches and other nodes and runs share; keep it in $DIR"

// Incarnation returns the function that receives the accesses of a new process of the node whose
// data directory is dir.
func (f *Files) Incarnation(dir string) func(simproc.FileAccess) {
	resolved, _ := filepath.EvalSymlinks(dir) // the start of the process reports a missing directory
	process := &incarnation{dir: cmp.Or(resolved, dir)}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dirs == nil {
		f.creators, f.uses = map[string]*incarnation{}, map[string]use{}
	}
	f.dirs = append(f.dirs, process.dir)
	return func(a simproc.FileAccess) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.gaps == nil && !isOnDisk(a.Path, process.dir) && f.showsData(process, a) {
			f.gaps = []runs.Gap{{Name: runs.GapUntrackedWrites, Reason: fmt.Sprintf(reason, filepath.Base(dir), a.Path)}}
		}
	}
}

// isOnDisk reports whether a path is below a node's data directory or its temporary directory.
func isOnDisk(path, dir string) bool {
	return strings.HasPrefix(path, dir+"/") || strings.HasPrefix(path, dir+simproc.TempSuffix+"/")
}

// showsData records an access outside the process's directories, and reports whether it completes the
// evidence of data. f.mu must be held.
func (f *Files) showsData(process *incarnation, a simproc.FileAccess) bool {
	writes := a.Flags&(os.O_WRONLY|os.O_RDWR) != 0
	holdsFile := func(dir string) bool { return isOnDisk(a.Path, dir) }
	if a.Crosses || (writes && slices.ContainsFunc(f.dirs, holdsFile)) {
		return true
	}
	if a.Flags&os.O_TRUNC != 0 || (a.Flags&os.O_EXCL != 0 && a.Size == 0) {
		f.creators[a.Path] = process
	}
	if writes && f.addUse(a.Path, written) {
		return true
	}

	// Logs are often opened with O_RDWR and O_APPEND. Each read of such a descriptor is an access of its own.
	reads := a.Flags&(os.O_WRONLY|os.O_APPEND) == 0
	if !reads || a.Size == 0 || f.creators[a.Path] == process || disposable.MatchString(a.Path) {
		return false
	}
	// The file may have got its path through the rename of a directory.
	for path := a.Path; path != filepath.Dir(path); path = filepath.Dir(path) {
		if f.addUse(path, readBack) {
			return true
		}
	}
	return false
}

// numberPattern matches a decimal or hexadecimal number in the name of a file.
var numberPattern = regexp.MustCompile(`[0-9a-f]*[0-9][0-9a-f]*`)

// addUse records a use of a path, and reports whether files of its kind are both written and read back.
func (f *Files) addUse(path string, u use) bool {
	dir, name := filepath.Split(path)
	kind := dir + numberPattern.ReplaceAllString(name, "*")
	f.uses[kind] |= u
	return f.uses[kind] == written|readBack
}

// Err returns the error of the setup if a node keeps data outside, unless c accepts that.
func (f *Files) Err(c runs.Config) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if gaps := c.Unaccepted(f.gaps...); len(gaps) > 0 {
		return errors.New(c.DescribeGaps(gaps))
	}
	return nil
}
