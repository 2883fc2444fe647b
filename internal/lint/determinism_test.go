package lint_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// exemptPackages lists the packages that are exempt from the determinism check. A run must be
// reproducible, so it must not depend on the wall clock, goroutine scheduling, unseeded randomness
// or map order. The check covers the non-test files of all other packages in the module.
var exemptPackages = []struct{ pkg, why string }{
	{pkg: "world/real", why: "implements the real runtime"},
	{pkg: "system/server/...", why: "serves real clients from a real node"},
	{pkg: "system/client/...", why: "used by real applications"},
	{pkg: "cmd/...", why: "commands run outside the simulation"},
	{pkg: "harness/driver", why: "distributes runs across CPUs but is not part of one"},
	{pkg: "internal/nightly", why: "schedules runs but is not part of one"},
	{pkg: "internal/results", why: "reads the files of finished runs"},
	{pkg: "harness/ordealtest", why: "starts the command from a test"},
	{pkg: "harness/process/...", why: "manages real processes"},
	{pkg: "harness/adapters/...", why: "manages real processes"},
	{pkg: "harness/internal/...", why: "manages real processes"},
	{pkg: "cluster/ordealkv", why: "manages real processes"},
	{pkg: "cluster/daemon/...", why: "runs real clusters"},
	{pkg: "cluster/simtest/runner/...", why: "distributes runs across processes but is not part of one"},
	{pkg: "cmd/internal/serve", why: "displays finished runs"},
	{pkg: "world/secure", why: "certificates are only used on real connections"},
	{pkg: "internal/engine/osmem", why: "manages the memory of a real process"},
	{pkg: "internal/failpoint", why: "runs at build time"},
	{pkg: "harness/simproc/...", why: "connects real processes to a run"},
	{pkg: "internal/browsertest", why: "used only by tests"},
	{pkg: "internal/testutil", why: "used only by tests"},
	{pkg: "cluster/servertest", why: "used only by tests"},
	{pkg: "internal/proto/...", why: "generated code starts no background work"},
}

// exemptFiles lists exempt files, as path.Match patterns, in packages that are
// otherwise checked. An entry that suppresses no violation must be removed.
var exemptFiles = []struct{ files, why string }{
	{files: "cluster/remote.go", why: "queries a real cluster"},
	{files: "cluster/single_node.go", why: "exposes the state of a real node"},
	{files: "internal/engine/reclaim_real.go", why: "compacts a real disk in the background"},
	{files: "internal/engine/blobs_real.go", why: "repairs a real disk in the background"},
	{files: "internal/engine/space_guard.go", why: "delays the compactions of a real disk"},
	{files: "checker/parallel.go", why: "checks the histories of finished runs in parallel"},
	{files: "harness/wall.go", why: "executes runs in real time and measures the duration of simulated ones"},
	{files: "harness/runner.go", why: "waits for a run or a signal but is not part of the run"},
}

var bannedImports = map[string]string{
	"crypto/rand":  "use the seeded source of world.Env or Proc",
	"hash/maphash": "its seeds differ between processes; use xxhash",
	"math/rand":    "use math/rand/v2 with a source derived from the seed",
	"net":          "send messages through package world",
	"net/http":     "send messages through package world",
	"os/exec":      "processes are not simulated",
	"os/signal":    "signals are not simulated",
	"sync":         "actors run one at a time; if other goroutines call this package, name them in a trailing " + syncDirective + " comment",
	"sync/atomic":  "actors run one at a time; if other goroutines call this package, name them in a trailing " + syncDirective + " comment",
}

// bannedFunctions maps qualified function names to the reason or the alternative.
var bannedFunctions = map[string]string{
	"context.WithDeadline":      "it sets a timer on the wall clock",
	"context.WithDeadlineCause": "it sets a timer on the wall clock",
	"context.WithTimeout":       "it sets a timer on the wall clock",
	"context.WithTimeoutCause":  "it sets a timer on the wall clock",
	"context.AfterFunc":         "it starts a goroutine",
	"time.After":                "set a timer in Effects, or use Proc.Sleep",
	"time.AfterFunc":            "set a timer in Effects, or use Proc.Sleep",
	"time.NewTicker":            "set a timer in Effects, or use Proc.Sleep",
	"time.NewTimer":             "set a timer in Effects, or use Proc.Sleep",
	"time.Now":                  "use the time passed to Step, or Proc.Now",
	"time.Since":                "use the time passed to Step, or Proc.Now",
	"time.Sleep":                "set a timer in Effects, or use Proc.Sleep",
	"time.Tick":                 "set a timer in Effects, or use Proc.Sleep",
	"time.Until":                "use the time passed to Step, or Proc.Now",
}

// TestSimulatedCodeIsDeterministic checks that simulated packages use no source of nondeterminism
// outside the exempt files, and that every exemption is still needed.
func TestSimulatedCodeIsDeterministic(t *testing.T) {
	t.Parallel()
	repo := load(t)
	files := make(map[string][]goFile)
	for _, file := range repo.sources {
		if !file.test && !file.nested && !isExempt(file.pkg()) {
			files[file.pkg()] = append(files[file.pkg()], file)
		}
	}
	if len(files) == 0 {
		t.Skip("there are no simulated packages")
	}
	packages := slices.Sorted(maps.Keys(files))
	checker := newTypeChecker(t, repo.fset, packages)
	usedExemptions := make(map[string]bool)
	for _, pkg := range packages {
		info, built := checker.check(t, pkg, files[pkg])
		for _, file := range built {
			for _, found := range findViolations(repo.fset, info, file.syntax) {
				pattern := exemptionFor(file.path)
				usedExemptions[pattern] = true
				if pattern == "" {
					t.Errorf("%s: %s", found.pos, found.text)
				}
			}
		}
	}
	for _, row := range exemptFiles {
		if len(files[path.Dir(row.files)]) > 0 && !usedExemptions[row.files] {
			t.Errorf("%s suppresses no violation: remove it from the exempt files", row.files)
		}
	}
}

func isExempt(pkg string) bool {
	for _, row := range exemptPackages {
		if matches(row.pkg, pkg) {
			return true
		}
	}
	return false
}

// exemptionFor returns the pattern that exempts file, or "".
func exemptionFor(file string) string {
	for _, row := range exemptFiles {
		if ok, err := path.Match(row.files, file); err != nil {
			panic(err)
		} else if ok {
			return row.files
		}
	}
	return ""
}

// listedPackage is the output of `go list` for one package.
type listedPackage struct {
	ImportPath string
	// Export is the file with the package's export data.
	Export string
	// GoFiles lists the non-test files that are built on this platform.
	GoFiles []string
}

// typeChecker type-checks a set of packages using the export data of their dependencies.
type typeChecker struct {
	fset     *token.FileSet
	listed   map[string]listedPackage
	importer types.Importer
}

// newTypeChecker runs `go list`, which compiles any packages that are not cached. Package paths are
// relative to the module.
func newTypeChecker(t *testing.T, fset *token.FileSet, packages []string) *typeChecker {
	t.Helper()
	arguments := []string{"list", "-e", "-export", "-deps", "-json=ImportPath,Export,GoFiles"}
	for _, pkg := range packages {
		arguments = append(arguments, module+"/"+pkg)
	}
	command := exec.Command("go", arguments...)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	output, err := command.Output()
	require.NoError(t, err, "go %s\n%s", strings.Join(arguments, " "), &stderr)

	checker := &typeChecker{fset: fset, listed: make(map[string]listedPackage)}
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var pkg listedPackage
		require.NoError(t, decoder.Decode(&pkg), "decode the output of go list")
		checker.listed[pkg.ImportPath] = pkg
	}
	checker.importer = importer.ForCompiler(fset, "gc", func(imported string) (io.ReadCloser, error) {
		export := checker.listed[imported].Export
		if export == "" {
			return nil, fmt.Errorf("%s does not compile", imported)
		}
		return os.Open(export)
	})
	return checker
}

// check type-checks a package. It returns the type information and the files that are built on this
// platform.
func (c *typeChecker) check(t *testing.T, pkg string, files []goFile) (*types.Info, []goFile) {
	t.Helper()
	var built []goFile
	var syntax []*ast.File
	for _, file := range files {
		if slices.Contains(c.listed[module+"/"+pkg].GoFiles, path.Base(file.path)) {
			built = append(built, file)
			syntax = append(syntax, file.syntax)
		}
	}
	info, err := typeCheck(c.fset, c.importer, syntax)
	if err != nil {
		t.Errorf("cannot check package %s: it does not compile: %v", pkg, err)
	}
	return info, built
}

// typeCheck type-checks the files of one package. It returns the possibly partial type information
// and the first error.
func typeCheck(fset *token.FileSet, imports types.Importer, files []*ast.File) (*types.Info, error) {
	info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue), Uses: make(map[*ast.Ident]types.Object)}
	// With an error handler, type checking continues after the first error.
	config := types.Config{Importer: imports, Error: func(error) {}}
	_, err := config.Check("checked", fset, files, info)
	return info, err
}
