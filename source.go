// Package ordeal is the root of Ordeal, which tests distributed key-value stores. While clients run,
// Ordeal injects faults and forces leader transfers, conf changes and splits. It then checks the
// history for consistency violations. In simulation, a seed determines the whole run, so failures
// can be replayed and shrunk. Ordeal tests unmodified servers such as etcd, and includes a
// multi-raft store of its own.
//
// The command is in cmd/ordeal. To test a server from `go test`, use package servers/ordealtest. To
// describe a server in Go, use package servers. To check a history, use package checker/lincheck.
//
// # Directories
//
// The harness tests any system:
//
//   - harness performs one run, and searches over many.
//   - workloads generates the clients' requests.
//   - nemesis injects faults.
//   - checker judges histories, and writes reports.
//   - servers runs other people's servers.
//   - simproc runs unmodified Go programs in simulated time.
//
// The built-in store is modeled on TiKV:
//
//   - raft drives one Raft group.
//   - system has the storage node, its server and its clients.
//   - pd is the placement driver, which spreads the regions over the nodes.
//   - cluster assembles these parts, and puts them under test.
//
// Both halves build on world, which abstracts the clock, the network and the disk, and on the
// libraries in internal. docs/ARCHITECTURE.md follows the main paths through the code.
//
// # Supported packages
//
// docs/reference/api.md lists the packages that are meant to be imported. Their names change only
// with a note in the changelog. Any release may change all other packages, including this one.
//
// # Embedded source
//
// This package itself only holds a copy of Ordeal's source code; see [SourceDir]. Simulated time,
// planted bugs and coverage compile parts of Ordeal again, and must work for an executable that was
// installed without a checkout.
//
// Downloading the source from a module proxy would fail for every unpublished or modified build.
// Users wait for these builds, so compile time decides among libraries: the Redis client is redigo,
// and there are no packet captures.
package ordeal

import (
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// source holds every file that a build of the commands needs; a test checks that. The patterns name
// files rather than directories, in which runs may have left their output.
//
//go:embed go.mod go.sum source.go
//go:embed checker/*.go checker/*/*.go checker/*/*/*.go checker/report/page
//go:embed cluster/*.go cluster/*/*.go cluster/*/*/*.go cluster/daemon/page.* cluster/simtest/bugs
//go:embed cluster/ordealkv/ordeal.yaml cluster/simtest/internal/*/*.go
//go:embed cmd/*/*.go cmd/internal/*/*.* cmd/ordeal/_client/*.*
//go:embed harness/*.go harness/*/*.go harness/*/*/*.go harness/*/*.tmpl harness/results/*.*
//go:embed servers/*.go servers/*/*.go servers/internal/*/*.* servers/internal/build/_hook
//go:embed servers/adapters/*/*.go servers/adapters/internal/*/*.*
//go:embed simproc/*.go simproc/toolchain/*.go simproc/toolchain/_overlay
//go:embed internal/*/*.go internal/kv/*/*.go internal/kv/*/*/*.go internal/webstyle/*.css
//go:embed nemesis/*.go nemesis/*/*.go pd/*.go pd/*/*.go raft/*.go raft/*/*.go world/*.go world/*/*.go
//go:embed system/backup/*.go system/client/*.go system/client/internal/*/*.go system/internal/*/*.go
//go:embed system/kvclient/*.go system/mvcc/*.go system/recovery/*.go
//go:embed system/server/*.go system/store/*.go system/tikvrpc/*.go
//go:embed workloads/*.go workloads/internal/*/*.go
var source embed.FS

// SourceDir returns the root of a module with the source from which this program was built. That is
// the checkout if it still exists unchanged, because Go's build cache is specific to a directory.
// Otherwise it is a copy in the user's cache directory, which the first call creates.
func SourceDir() (string, error) {
	sum, err := checksum(source)
	if err != nil {
		return "", err
	}
	if dir := Checkout(); dir != "" && hasChecksum(dir, sum) {
		return dir, nil
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("locate the cache directory: %w", err)
	}
	dir := filepath.Join(cache, "ordeal", "source", sum)
	if err := extract(dir, sum); err != nil {
		return "", fmt.Errorf("extract Ordeal's source: set XDG_CACHE_HOME to a writable directory: %w", err)
	}
	return dir, nil
}

// Checkout returns the checkout in which this program was built, or "" if there is none. Its files
// may have changed since.
func Checkout() string {
	_, file, _, _ := runtime.Caller(0)
	dir := filepath.Dir(file) // relative after a build with -trimpath
	// A directory in the module cache lacks the nested modules. Overlays cannot replace its files.
	_, err := os.Stat(filepath.Join(dir, "tools", "go.mod"))
	if err != nil || !filepath.IsAbs(dir) {
		return ""
	}
	return dir
}

// checksum returns a hash of those files in fsys that source has too, apart from tests.
func checksum(fsys fs.FS) (string, error) {
	hash := sha256.New()
	err := fs.WalkDir(source, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(fsys, name)
		fmt.Fprintln(hash, name, len(text))
		hash.Write(text)
		return err
	})
	return fmt.Sprintf("%.8x", hash.Sum(nil)), err
}

// hasChecksum reports whether dir holds the source with the given checksum.
func hasChecksum(dir, want string) bool {
	sum, err := checksum(os.DirFS(dir))
	return err == nil && sum == want
}

// extract atomically creates dir with the source, unless it has the given checksum already. It
// replaces a damaged copy. Several processes may call it at once.
func extract(dir, sum string) error {
	if _, err := os.Stat(dir); err == nil {
		if hasChecksum(dir, sum) {
			return nil
		}
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	temporary, err := os.MkdirTemp(filepath.Dir(dir), "new")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	if err := os.CopyFS(temporary, source); err != nil {
		return err
	}
	err = os.Rename(temporary, dir)
	if errors.Is(err, fs.ErrExist) {
		return nil // another process was faster
	}
	return err
}
