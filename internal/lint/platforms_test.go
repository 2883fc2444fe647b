package lint_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
)

// platform is a target of the compiler, with the packages that must compile for it.
type platform struct {
	os, arch string
	// packages holds arguments of `go list`.
	packages string
}

const allPackages = "-test -tags=long ./..."

var platforms = []platform{
	{"darwin", "arm64", allPackages},
	{"darwin", "amd64", "./cmd/ordeal"},
	{"linux", "arm64", allPackages},
	{"windows", "amd64", "./checker/..."},
}

// TestPlatforms type-checks the module for the platforms on which the gate does not run. That takes
// seconds, whereas `go vet` would compile all dependencies for each platform.
func TestPlatforms(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	repo := load(t)
	checker := crossChecker{fset: repo.fset, parsed: map[string]*ast.File{}}
	for _, file := range repo.sources {
		name, err := filepath.Abs(file.path)
		require.NoError(t, err)
		checker.parsed[name] = file.syntax
	}
	for _, p := range platforms {
		t.Run(p.os+"-"+p.arch, func(t *testing.T) {
			for _, err := range checker.check(t, ".", p) {
				t.Error(err)
			}
		})
	}
}

// TestPlatformsRejectLinuxCalls verifies that only the files of Linux may use its system calls.
func TestPlatformsRejectLinuxCalls(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	call := func(pkg string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte("package " + pkg + `; import "syscall"; func _() { syscall.Gettid() }`)}
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"go.mod":             {Data: []byte("module example")},
		"a/untested.go":      call("a"),
		"b/tested.go":        call("b"),
		"b/internal_test.go": call("b"),
		"b/external_test.go": call("b_test"),
		"b/allowed_linux.go": call("b"),
	}))
	checker := crossChecker{fset: token.NewFileSet(), parsed: map[string]*ast.File{}}
	var rejected []string
	for _, err := range checker.check(t, dir, platform{"darwin", "arm64", allPackages}) {
		rejected = append(rejected, filepath.Base(checker.fset.Position(err.Pos).Filename))
	}
	require.ElementsMatch(t, []string{"untested.go", "tested.go", "internal_test.go", "external_test.go"}, rejected)
}

// listedPackage is a package in the output of `go list`.
type listedPackage struct {
	// ImportPath has a suffix such as " [p.test]" if the package is compiled again for the tests of p.
	ImportPath string
	Dir        string
	GoFiles    []string
	ImportMap  map[string]string
	DepOnly    bool
}

// listPackages returns a platform's packages in the module at dir, each after its dependencies.
func listPackages(t *testing.T, dir string, p platform) (packages []listedPackage) {
	command := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly")
	command.Args = append(command.Args, strings.Fields(p.packages)...)
	command.Dir = dir
	command.Env = append(command.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0")
	var stderr bytes.Buffer
	command.Stderr = &stderr
	output, err := command.Output()
	require.NoError(t, err, "go list: %s", &stderr)
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var listed listedPackage
		require.NoError(t, decoder.Decode(&listed))
		// Neither unsafe nor the generated main package of a test has ordinary source.
		if listed.ImportPath != "unsafe" && !strings.HasSuffix(listed.ImportPath, ".test") {
			packages = append(packages, listed)
		}
	}
	return packages
}

// crossChecker type-checks packages and their dependencies from source.
type crossChecker struct {
	fset *token.FileSet
	// parsed caches files by their absolute path, because the platforms share most of them.
	parsed map[string]*ast.File
}

// check returns the type errors of the module at dir on a platform.
func (c crossChecker) check(t *testing.T, dir string, p platform) (errs []types.Error) {
	packages := listPackages(t, dir, p)
	isListed := map[string]bool{}
	for _, listed := range packages {
		isListed[listed.ImportPath] = true
	}
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for _, listed := range packages {
		isCheckedWithTests := isListed[listed.ImportPath+" ["+listed.ImportPath+".test]"]
		config := types.Config{
			IgnoreFuncBodies: listed.DepOnly || isCheckedWithTests,
			Sizes:            types.SizesFor("gc", p.arch),
			Error:            func(err error) { errs = append(errs, err.(types.Error)) },
			Importer: importerFunc(func(imported string) (*types.Package, error) {
				return checked[cmp.Or(listed.ImportMap[imported], imported)], nil
			}),
		}
		name, _, _ := strings.Cut(listed.ImportPath, " ")
		checked[listed.ImportPath], _ = config.Check(name, c.fset, c.parse(t, listed), nil)
	}
	return errs
}

// parse returns the syntax of a package's files.
func (c crossChecker) parse(t *testing.T, listed listedPackage) (files []*ast.File) {
	for _, name := range listed.GoFiles {
		name = filepath.Join(listed.Dir, name)
		if c.parsed[name] == nil {
			file, err := parser.ParseFile(c.fset, name, nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			c.parsed[name] = file
		}
		files = append(files, c.parsed[name])
	}
	return files
}

// importerFunc implements types.Importer.
type importerFunc func(string) (*types.Package, error)

func (f importerFunc) Import(imported string) (*types.Package, error) { return f(imported) }
