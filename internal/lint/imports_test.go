package lint_test

import (
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// layers lists the top-level directories from the lowest layer to the highest. A package may import
// its own directory and the listed ones, which must appear earlier in the table, so there are no
// cycles. Tests are exempt, except from the restrictions on third-party libraries.
var layers = []struct {
	dir     string
	imports []string
	why     string
}{
	{dir: "world", imports: nil, why: "clocks, networks and disks must not depend on the code that uses them"},
	{
		dir:     "internal",
		imports: []string{"world"},
		why:     "libraries depend on neither the store nor the harness",
	},
	{
		dir:     "internal/kv",
		imports: []string{"world", "internal"},
		why:     "the store's engine, messages and events do not depend on the code that uses them",
	},
	{
		dir:     "raft",
		imports: []string{"world", "internal", "internal/kv"},
		why:     "a Raft group depends on its log, not on the store",
	},
	{dir: "pd", imports: []string{"world", "internal", "internal/kv", "raft"}, why: "PD reaches stores by messages only"},
	{
		dir:     "system",
		imports: []string{"world", "internal", "internal/kv", "raft"},
		why:     "a store reaches PD by messages only, and does not depend on test code",
	},
	{dir: "nemesis", imports: []string{"world"}, why: "faults apply to any system"},
	{dir: "checker", imports: []string{"world", "internal"}, why: "histories come from any system"},
	{dir: "workloads", imports: []string{"world", "checker"}, why: "workloads run against any system"},
	{dir: "simproc", imports: []string{"world"}, why: "the simulator of Go programs knows nothing of runs and faults"},
	{
		dir:     "harness",
		imports: []string{"world", "nemesis", "checker", "workloads"},
		why:     "the harness does not depend on the store",
	},
	{
		dir:     "servers",
		imports: []string{"world", "simproc", "nemesis", "checker", "workloads", "harness"},
		why:     "testing another server does not depend on the store",
	},
	{
		dir: "cluster",
		imports: []string{
			"world", "internal", "internal/kv", "raft", "pd", "system",
			"simproc", "nemesis", "checker", "workloads", "harness", "servers",
		},
		why: "this is the only layer that combines the store and the harness",
	},
	{
		dir: "cmd",
		imports: []string{
			"world", "internal", "internal/kv", "pd", "system",
			"simproc", "nemesis", "checker", "workloads", "harness", "servers", "cluster",
		},
		why: "commands only parse and complete flags, and print",
	},
}

// sharedPackage is a package in internal that belongs to no layer. It is there because several
// top-level directories use it, and it is not part of the API.
type sharedPackage struct {
	pkg string
	// importers lists the layers and shared packages that may import it. nil permits all.
	importers []string
	// imports lists those that it may import.
	imports []string
	why     string
}

var sharedPackages = []sharedPackage{
	{pkg: "internal/xslices", why: "it extends the standard library, and must not tie one layer to another"},
	{pkg: "internal/xrand", why: "it extends the standard library, and must not tie one layer to another"},
	{pkg: "internal/heap", why: "it extends the standard library, and must not tie one layer to another"},
	{pkg: "internal/cputime", why: "it extends the standard library, and must not tie one layer to another"},
	{pkg: "internal/dirlock", why: "it extends the standard library, and must not tie one layer to another"},
	{
		pkg:       "internal/phrase",
		importers: []string{"nemesis", "checker", "workloads", "harness", "servers", "cluster", "cmd", "internal/delve"},
		imports:   []string{"world"},
		why:       "it formats the messages of checks and faults",
	},
	{
		pkg:       "internal/nodelog",
		importers: []string{"checker", "harness", "servers", "cluster", "cmd"},
		imports:   []string{"world", "internal/secret"},
		why:       "it holds the log lines that reports show",
	},
	{
		pkg:       "internal/turnlog",
		importers: []string{"simproc", "harness", "servers", "cmd"},
		why:       "the simulator fills the log, and the harness compares those of two runs",
	},
	{pkg: "internal/webstyle", importers: []string{"checker", "harness", "cluster"}, why: "all pages share its style"},
	{pkg: "internal/secret", why: "each layer that writes output uses it"},
	{
		pkg:       "internal/sandbox",
		importers: []string{"simproc", "servers"},
		why:       "it confines the processes of servers, in real and in simulated time",
	},
	{
		pkg:       "internal/disktest",
		importers: []string{"simproc"},
		imports:   []string{"world"},
		why:       "it tests both models of power losses",
	},
	{pkg: "internal/secure", why: "it configures TLS for the connections between nodes and for those of clients"},
	{pkg: "internal/framing", why: "clients use the frames of nodes"},
	{pkg: "internal/socket", why: "it wraps the same connections"},
	{
		pkg:       "internal/delve",
		importers: []string{"harness", "cmd"},
		imports:   []string{"internal/phrase"},
		why:       "it drives a debugger, for any system",
	},
	{
		pkg:       "internal/apigen",
		importers: []string{"servers", "cluster"},
		why:       "it fills the requests of any system",
	},
}

// layerOf returns the top-level directory of a package, or the package itself if it is shared.
func layerOf(pkg string) (layer string, shared *sharedPackage) {
	for i, s := range sharedPackages {
		if s.pkg == pkg {
			return pkg, &sharedPackages[i]
		}
	}
	if matches("internal/kv/...", pkg) {
		return "internal/kv", nil
	}
	layer, _, _ = strings.Cut(pkg, "/")
	return layer, nil
}

// restrictedLibraries restricts third-party libraries to specific packages. It also applies to
// tests.
var restrictedLibraries = []struct {
	library string
	only    []string
	why     string
}{
	{
		library: "github.com/urfave/cli/v3",
		only:    []string{"cmd/ordeal"},
		why:     "the guest of a simulated run imports the harness, and is compiled again on each machine",
	},
	{
		library: "go.etcd.io/raft/v3",
		only:    []string{"raft", "world/raftjitter"},
		why: "package raft encapsulates the library, so that its contract is upheld in one place; " +
			"raftjitter works with any user of the library",
	},
	{
		library: "github.com/cockroachdb/pebble",
		only:    []string{"internal/kv/engine", "internal/kv/engine/crashfs"},
		why:     "all disk access goes through the engine, so that durability is decided in one place",
	},
	{
		library: "google.golang.org/grpc",
		only: []string{
			"system/server", "system/client/...",
			"servers/adapters/internal/etcd", "servers/adapters/internal/tinykv", "servers/adapters/internal/grpcdial",
		},
		why: "nodes use their own framing; gRPC is only for clients",
	},
	{
		library: "go.etcd.io/gofail",
		only:    []string{"system/store", "cluster/simtest/..."},
		why:     "the store declares failpoints, and only the simulation enables them",
	},
}

// requiredDirectories lists the top-level directories required by the project's specification.
var requiredDirectories = []string{"system", "nemesis", "checker", "workloads", "raft", "pd", "cluster"}

func TestLayout(t *testing.T) {
	t.Parallel()
	sources := load(t).sources
	for _, dir := range requiredDirectories {
		if !slices.ContainsFunc(sources, func(f goFile) bool { return !f.test && matches(dir+"/...", f.pkg()) }) {
			t.Errorf("directory %s is missing or has no Go code: the specification requires it", dir)
		}
	}
	for _, file := range sources {
		if path.Dir(file.path) == "." && !strings.HasPrefix(file.path, "source") {
			t.Errorf("%s: the root package must only embed the source", file.path)
		}
	}
}

// rootFiles lists the files in the root of the repository, which every visitor sees first.
var rootFiles = []string{
	".gitignore", ".goreleaser.yaml", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", "Makefile", "NOTICE",
	"README.md", "SECURITY.md", "action.yml", "go.mod", "go.sum", "go.work", "go.work.sum", "source.go", "source_test.go",
}

// TestRootFiles rejects stray files in the root. It ignores those that Git does not track, such as
// a developer's own build.
func TestRootFiles(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat(".git"); err != nil {
		t.Skip("this is not a Git checkout")
	}
	tracked, err := exec.Command("git", "ls-files", "--", ":(glob)*").Output()
	require.NoError(t, err, "git ls-files")
	require.ElementsMatch(t, rootFiles, strings.Split(strings.TrimSpace(string(tracked)), "\n"),
		"move the file to a directory, or update rootFiles")
}

func TestImportLayering(t *testing.T) {
	t.Parallel()
	allowedImports := make(map[string][]string) // by the result of layerOf
	for _, layer := range layers {
		for _, lower := range layer.imports {
			if allowedImports[lower] == nil {
				t.Errorf("%s may import %s, which does not precede it in layers", layer.dir, lower)
			}
		}
		allowedImports[layer.dir] = append([]string{layer.dir}, layer.imports...)
	}
	for _, s := range sharedPackages {
		allowedImports[s.pkg] = append([]string{s.pkg}, s.imports...)
	}
	for _, file := range load(t).sources {
		if file.nested || file.test || file.pkg() == "." {
			continue
		}
		own, _ := layerOf(file.pkg())
		if allowedImports[own] == nil {
			t.Errorf("%s: add %s to layers, with its allowed imports and the reason", file.path, own)
			continue
		}
		for _, imported := range importPaths(file) {
			name, inModule := strings.CutPrefix(imported, module+"/")
			layer, shared := layerOf(name)
			allowed := slices.Contains(allowedImports[own], layer)
			if shared != nil {
				allowed = shared.importers == nil || slices.Contains(shared.importers, own)
			}
			if inModule && !allowed {
				t.Errorf("%s imports %s, which is not allowed in %s: see layers and sharedPackages",
					file.path, name, own)
			}
		}
	}
}

// nemesisLayers lists the packages of nemesis from the lowest to the highest.
var nemesisLayers = []string{
	"nemesis/target", "nemesis/fault", "nemesis/catalog", "nemesis", "nemesis/generate", "nemesis/steps",
}

// TestLayersOfNemesis checks that a reader of one package can skip all later ones.
func TestLayersOfNemesis(t *testing.T) {
	t.Parallel()
	for i, pkg := range nemesisLayers {
		forbidDependencies(t, pkg, nemesisLayers[i+1:]...)
	}
}

// TestSearchDoesNotImportPlayer checks that these packages treat a run as data.
func TestSearchDoesNotImportPlayer(t *testing.T) {
	t.Parallel()
	for _, pkg := range []string{"runs", "search", "cases", "internal/shrink", "nightly", "results", "known"} {
		forbidDependencies(t, "harness/"+pkg, "harness")
	}
}

// TestGuestDoesNotImportStore checks that the first simulated test of a user's server does not
// compile Ordeal's store.
func TestGuestDoesNotImportStore(t *testing.T) {
	t.Parallel()
	forbidDependencies(t, "cmd/internal/guest", "cluster/...", "system/...", "internal/kv/...")
}

// TestDaemonDoesNotImportTestCode checks that a node in production depends neither on the harness
// nor on the simulation.
func TestDaemonDoesNotImportTestCode(t *testing.T) {
	t.Parallel()
	forbidDependencies(t, "cluster/daemon", "nemesis/...", "workloads/...", "checker/...", "harness/...",
		"servers/...", "simproc/...", "world/sim", "internal/kv/engine/simdisk", "internal/kv/engine/crashfs")
}

// TestModelOfPDDoesNotImportStore checks that an edit of the store does not compile the model again.
func TestModelOfPDDoesNotImportStore(t *testing.T) {
	t.Parallel()
	forbidDependencies(t, "cluster/simtest/internal/pdcheck", "system/store")
}

// TestWorkloadTestsAvoidLargeLibraries keeps the first `go test ./workloads` of a checkout short.
func TestWorkloadTestsAvoidLargeLibraries(t *testing.T) {
	t.Parallel()
	const format = `{{range .Imports}}{{$.ImportPath}} imports {{.}}{{"\n"}}{{end}}`
	imports, err := exec.Command("go", "list", "-deps", "-test", "-f", format, "./workloads").Output()
	require.NoError(t, err, "go list")
	require.Contains(t, string(imports), " imports testing\n")
	large := regexp.MustCompile(`(?m)^.* imports (go/types|google\.golang\.org/grpc)$`)
	require.Empty(t, large.FindAllString(string(imports), -1))
	require.NotContains(t, string(imports), "/harness [",
		"a test file in package workloads makes Go compile the harness again; use package workloads_test")
}

// forbidDependencies fails if a package imports a forbidden one, directly or through others.
func forbidDependencies(t *testing.T, pkg string, forbidden ...string) {
	sources := load(t).sources
	require.True(t, slices.ContainsFunc(sources, func(f goFile) bool { return f.pkg() == pkg }), "%s is missing", pkg)
	reached := []string{pkg}
	for i := 0; i < len(reached); i++ {
		for _, file := range sources {
			if file.test || file.pkg() != reached[i] {
				continue
			}
			for _, imported := range importPaths(file) {
				name, inModule := strings.CutPrefix(imported, module+"/")
				if inModule && matchesAny(forbidden, name) {
					t.Errorf("%s imports %s, on which %s must not depend: move the code", file.path, name, pkg)
				} else if inModule && !slices.Contains(reached, name) {
					reached = append(reached, name)
				}
			}
		}
	}
}

func TestThirdPartyImportsAreRestricted(t *testing.T) {
	t.Parallel()
	for _, file := range load(t).sources {
		if file.nested {
			continue
		}
		for _, imported := range importPaths(file) {
			for _, row := range restrictedLibraries {
				if matches(row.library+"/...", imported) && !matchesAny(row.only, file.pkg()) {
					t.Errorf("%s imports %s, which is only allowed in %s: %s",
						file.path, imported, strings.Join(row.only, ", "), row.why)
				}
			}
		}
	}
}

// TestModuleNameIsOnlyInImports checks that editing go.mod files and import lines is enough to
// rename the module. It only searches for package paths, because the bare module name is also the
// command's name.
func TestModuleNameIsOnlyInImports(t *testing.T) {
	t.Parallel()
	dirs := []string{"examples", "tools"}
	for _, layer := range layers {
		dirs = append(dirs, layer.dir)
	}
	name := regexp.QuoteMeta(module)
	packagePath := regexp.MustCompile(`(^|[^\w/.-]|\\[nt])` + name + `/(` + strings.Join(dirs, "|") + `)\b`)
	importLine := regexp.MustCompile(`^\s*(import )?([\w.]+ )?"` + name + `/[\w/]+"( //.*)?$`)
	for file, text := range load(t).texts {
		if path.Base(file) == "go.mod" {
			continue
		}
		for i, line := range strings.Split(string(text), "\n") {
			if strings.Contains(line, module+"/") && packagePath.MatchString(line) && !importLine.MatchString(line) {
				t.Errorf("%s:%d: module name outside an import: use a relative path, or reflect's PkgPath", file, i+1)
			}
		}
	}
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		return pattern == "..." || matches(pattern, name)
	})
}

func importPaths(file goFile) []string {
	var paths []string
	for _, spec := range file.syntax.Imports {
		imported, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			panic("parser accepted an invalid import path: " + spec.Path.Value)
		}
		paths = append(paths, imported)
	}
	return paths
}
