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

// besideTheSimulation lists the packages that are exempt from the determinism check. A run must be
// reproducible, so it must not depend on the wall clock, goroutine scheduling, unseeded randomness
// or map order. The check covers the non-test files of all other packages in the module.
var besideTheSimulation = []struct{ pkg, why string }{
	{"world/real", "it is the real world"},
	{"system/server/...", "it serves real clients, in the process of a real node"},
	{"system/client/...", "applications live in the real world"},
	{"cmd/...", "commands are used by people, outside of a run"},
	{"harness/nightly", "it schedules runs and never takes part in one"},
	{"harness/results", "it reads the files of runs that have ended"},
	{"harness/process", "processes live in the real world"},
	{"harness/adapters/...", "processes live in the real world"},
	{"harness/internal/...", "processes live in the real world"},
	{"cluster/ordealkv", "processes live in the real world"},
	{"cluster/daemon/...", "and so do clusters that people use"},
	{"cluster/simtest/runner/...", "it spreads runs over processes and never takes part in one"},
	{"cmd/internal/serve", "it shows runs that are over"},
	{"world/secure", "certificates are for real connections"},
	{"internal/failpoint", "it works while the product is built"},
	{"harness/simproc/...", "it has processes on the real machine take part in a run"},
	{"internal/browsertest", "only tests show pages"},
	{"internal/testutil", "only tests use it"},
	{"cluster/servertest", "only tests start it"},
	{"internal/proto/...", "generated code holds nothing that runs by itself"},
}

// besideTheSimulationFiles lists exempt files, as path.Match patterns, in packages that are
// otherwise checked. An entry that suppresses no violation must be removed.
var besideTheSimulationFiles = []struct{ files, why string }{
	{"cluster/remote.go", "it asks a cluster in the real world"},
	{"cluster/single_node.go", "it lets others look at a node that runs in the real world"},
	{"checker/internal/linear/parallel.go", "it judges histories of runs that are over, on all cores"},
	{"harness/wall.go", "it plays trials in wall time, and measures how long others take"},
	{"harness/driver.go", "it spreads runs over processors and never takes part in one"},
	{"harness/main.go", "it handles signals between runs"},
	{"harness/search.go", "it shows how long a series of runs takes"},
	{"harness/shrinking.go", "it limits the time of a series of runs"},
	{"harness/tally.go", "it sums up runs that have ended"},
	{"harness/console.go", "it shows people how far something is"},
}

var bannedImports = map[string]string{
	"crypto/rand":  "draw from the seed, by world.Env or Proc",
	"hash/maphash": "its seeds differ in every process; use xxhash",
	"math/rand":    "use math/rand/v2 with a source drawn from the seed",
	"net":          "send through the world",
	"net/http":     "send through the world",
	"os/exec":      "processes belong to the real world",
	"os/signal":    "signals belong to the real world",
	"sync":         "actors run one at a time; what others call at any time says who in a " + syncImport + " behind this",
	"sync/atomic":  "actors run one at a time; what others call at any time says who in a " + syncImport + " behind this",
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
	"time.Now":                  "use the time that Step or Proc.Now gives",
	"time.Since":                "use the time that Step or Proc.Now gives",
	"time.Sleep":                "set a timer in Effects, or use Proc.Sleep",
	"time.Tick":                 "set a timer in Effects, or use Proc.Sleep",
	"time.Until":                "use the time that Step or Proc.Now gives",
}

func TestNothingAboveTheSeamDependsOnChance(t *testing.T) {
	t.Parallel()
	repo := load(t)
	files := make(map[string][]goFile)
	for _, file := range repo.sources {
		if !file.test && !file.nested && !isBesideTheSimulation(file.pkg()) {
			files[file.pkg()] = append(files[file.pkg()], file)
		}
	}
	if len(files) == 0 {
		t.Skip("there is no package above the seam yet")
	}
	packages := slices.Sorted(maps.Keys(files))
	checker := newTypeChecker(t, repo.fset, packages)
	excused := make(map[string]bool)
	for _, pkg := range packages {
		info, built := checker.check(t, pkg, files[pkg])
		for _, file := range built {
			for _, found := range findViolations(repo.fset, info, file.syntax) {
				pattern := excuse(file.path)
				excused[pattern] = true
				if pattern == "" {
					t.Errorf("%s: %s", found.pos, found.text)
				}
			}
		}
	}
	for _, row := range besideTheSimulationFiles {
		if len(files[path.Dir(row.files)]) > 0 && !excused[row.files] {
			t.Errorf("%s excuses nothing: delete it from besideTheSimulationFiles", row.files)
		}
	}
}

func isBesideTheSimulation(pkg string) bool {
	for _, row := range besideTheSimulation {
		if matches(row.pkg, pkg) {
			return true
		}
	}
	return false
}

// excuse returns the pattern that exempts file, or "".
func excuse(file string) string {
	for _, row := range besideTheSimulationFiles {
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
		require.NoError(t, decoder.Decode(&pkg), "decode the answer of go list")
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
	info, err := typesOf(c.fset, c.importer, syntax)
	if err != nil {
		t.Errorf("package %s does not compile, so what it does cannot be judged: %v", pkg, err)
	}
	return info, built
}

// typesOf type-checks the files of one package. It returns the possibly partial type information
// and the first error.
func typesOf(fset *token.FileSet, imports types.Importer, files []*ast.File) (*types.Info, error) {
	info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue), Uses: make(map[*ast.Ident]types.Object)}
	// With an error handler, type checking continues after the first error.
	config := types.Config{Importer: imports, Error: func(error) {}}
	_, err := config.Check("checked", fset, files, info)
	return info, err
}
