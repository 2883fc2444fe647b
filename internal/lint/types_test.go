package lint_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/build"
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
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// checkedFiles holds files that were type-checked together: a package, its internal tests, or its
// external tests.
type checkedFiles struct {
	files []goFile
	pkg   *types.Package
	info  *types.Info
	// errs holds the type errors. The files of a nested module have some, because its dependencies
	// are not loaded. The rest of info is valid nevertheless.
	errs []error
}

// typedRepository is a repository with the types of the Go files that are built on this platform.
//
// The module's packages are checked from source, so the position of an object identifies it. All
// other packages come from the compiler's export data.
type typedRepository struct {
	repository
	// packages holds the packages without their tests, by their path relative to the module.
	packages map[string]*checkedFiles
	// tests holds the tests of all packages.
	tests []*checkedFiles
	// built holds the files that are built on this platform, by package.
	built     map[string][]goFile
	libraries types.Importer
}

var loadTypesOnce = sync.OnceValues(func() (*typedRepository, error) {
	repo, err := loadOnce()
	if err != nil {
		return nil, err
	}
	return checkRepository(repo)
})

func loadTypes(t *testing.T) *typedRepository {
	t.Helper()
	repo, err := loadTypesOnce()
	require.NoError(t, err, "type-check the repository")
	return repo
}

// checkRepository type-checks all packages and their tests, in the long form.
func checkRepository(repo repository) (*typedRepository, error) {
	r := &typedRepository{repository: repo, packages: map[string]*checkedFiles{}, built: map[string][]goFile{}}
	platform := build.Default
	platform.BuildTags = []string{"long"}
	platform.OpenFile = func(name string) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(repo.texts[name])), nil
	}
	libraries := map[string]bool{}
	for _, file := range repo.sources {
		built, err := platform.MatchFile(file.pkg(), path.Base(file.path))
		if err != nil {
			return nil, err
		}
		if !built || strings.Contains(file.path, "/_") {
			continue
		}
		r.built[file.pkg()] = append(r.built[file.pkg()], file)
		for _, imported := range importPaths(file) {
			if !file.nested && !matches(module+"/...", imported) {
				libraries[imported] = true
			}
		}
	}
	var err error
	if r.libraries, err = libraryImporter(repo.fset, slices.Sorted(maps.Keys(libraries))); err != nil {
		return nil, err
	}
	for _, dir := range slices.Sorted(maps.Keys(r.built)) {
		r.checkTests(dir)
	}
	return r, nil
}

// libraryImporter returns an importer of the given packages. It runs `go list`, which compiles
// those that are not cached.
func libraryImporter(fset *token.FileSet, libraries []string) (types.Importer, error) {
	if len(libraries) == 0 { // go list would compile the current directory
		return importer.Default(), nil
	}
	arguments := append([]string{"list", "-e", "-export", "-deps", "-json=ImportPath,Export"}, libraries...)
	command := exec.Command("go", arguments...)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, &stderr)
	}
	exports := map[string]string{}
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var listed struct{ ImportPath, Export string }
		if err := decoder.Decode(&listed); err != nil {
			return nil, fmt.Errorf("decode the output of go list: %w", err)
		}
		exports[listed.ImportPath] = listed.Export
	}
	return importer.ForCompiler(fset, "gc", func(imported string) (io.ReadCloser, error) {
		if exports[imported] == "" {
			return nil, fmt.Errorf("%s does not compile", imported)
		}
		return os.Open(exports[imported])
	}), nil
}

// Import implements types.Importer.
func (r *typedRepository) Import(imported string) (*types.Package, error) {
	dir, inModule := strings.CutPrefix(imported, module+"/")
	if imported == module {
		dir, inModule = ".", true
	}
	if !inModule {
		return r.libraries.Import(imported)
	}
	if r.built[dir] == nil {
		return nil, fmt.Errorf("%s has no Go files", dir)
	}
	return r.checkPackage(dir).pkg, nil
}

// checkPackage type-checks the package in dir without its tests, once.
func (r *typedRepository) checkPackage(dir string) *checkedFiles {
	if r.packages[dir] == nil {
		files := slices.DeleteFunc(slices.Clone(r.built[dir]), func(f goFile) bool { return f.test })
		r.packages[dir] = r.check(path.Join(module, dir), files)
	}
	return r.packages[dir]
}

// checkTests type-checks the package in dir and its tests.
//
// External tests import the package without its internal tests, as all other packages do. The names
// that an export_test.go declares are therefore type errors.
func (r *typedRepository) checkTests(dir string) {
	plain := r.checkPackage(dir)
	var internal, external []goFile
	for _, file := range r.built[dir] {
		if strings.HasSuffix(file.syntax.Name.Name, "_test") {
			external = append(external, file)
		} else if file.test {
			internal = append(internal, file)
		}
	}
	if len(internal) > 0 {
		var declarations []*ast.File
		for _, file := range plain.files {
			declarations = append(declarations, withoutBodies(file.syntax))
		}
		r.tests = append(r.tests, r.check(plain.pkg.Path(), internal, declarations...))
	}
	if len(external) > 0 {
		r.tests = append(r.tests, r.check(plain.pkg.Path()+"_test", external))
	}
}

// withoutBodies returns a copy of a file whose functions are empty, and thus quick to check again.
func withoutBodies(file *ast.File) *ast.File {
	short := *file
	short.Decls = slices.Clone(file.Decls)
	for i, decl := range short.Decls {
		if function, ok := decl.(*ast.FuncDecl); ok {
			empty := *function
			empty.Body = nil
			short.Decls[i] = &empty
		}
	}
	return &short
}

// check type-checks files as one package, which also has the declarations of others.
func (r *typedRepository) check(name string, files []goFile, others ...*ast.File) *checkedFiles {
	checked := &checkedFiles{files: files, info: newInfo()}
	for _, file := range files {
		others = append(others, file.syntax)
	}
	// With an error handler, type checking continues after the first error.
	config := types.Config{
		Importer:    r,
		FakeImportC: true,
		Error:       func(err error) { checked.errs = append(checked.errs, err) },
	}
	checked.pkg, _ = config.Check(name, r.fset, others, checked.info)
	return checked
}

func newInfo() *types.Info {
	return &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
}
