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
	{"world/real", "implements the real runtime"},
	{"system/server/...", "serves real clients from a real node"},
	{"system/client/...", "used by real applications"},
	{"cmd/...", "commands run outside the simulation"},
	{"harness/driver", "distributes runs across CPUs but is not part of one"},
	{"harness/nightly", "schedules runs but is not part of one"},
	{"harness/results", "reads the files of finished runs"},
	{"harness/process/...", "manages real processes"},
	{"harness/adapters/...", "manages real processes"},
	{"harness/internal/...", "manages real processes"},
	{"cluster/ordealkv", "manages real processes"},
	{"cluster/daemon/...", "runs real clusters"},
	{"cluster/simtest/runner/...", "distributes runs across processes but is not part of one"},
	{"cmd/internal/serve", "displays finished runs"},
	{"world/secure", "certificates are only used on real connections"},
	{"internal/engine/osmem", "manages the memory of a real process"},
	{"internal/failpoint", "runs at build time"},
	{"harness/simproc/...", "connects real processes to a run"},
	{"internal/browsertest", "used only by tests"},
	{"internal/testutil", "used only by tests"},
	{"cluster/servertest", "used only by tests"},
	{"internal/proto/...", "generated code starts no background work"},
}

// exemptFiles lists exempt files, as path.Match patterns, in packages that are
// otherwise checked. An entry that suppresses no violation must be removed.
var exemptFiles = []struct{ files, why string }{
	{"cluster/remote.go", "queries a real cluster"},
	{"cluster/single_node.go", "exposes the state of a real node"},
	{"internal/engine/reclaim_real.go", "compacts a real disk in the background"},
	{"internal/engine/space_guard.go", "delays the compactions of a real disk"},
	{"checker/parallel.go", "checks the histories of finished runs in parallel"},
	{"harness/wall.go", "executes runs in real time and measures the duration of simulated ones"},
	{"harness/runner.go", "waits for a run or a signal but is not part of the run"},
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
