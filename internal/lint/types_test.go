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

	"ordeal/internal/xslices"
)

// typedPackage is a type-checked package, without its tests.
type typedPackage struct {
	files []goFile
	pkg   *types.Package
	info  *types.Info
}

// typedRepository is a repository with the types of the root module's packages on this platform.
//
// These packages are checked from source, so an object is the same in all that use it. All other
// packages come from the compiler's export data.
type typedRepository struct {
	repository
	// packages holds the packages by their path relative to the module.
	packages  map[string]*typedPackage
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

// checkRepository type-checks all packages. It fails if one does not compile.
func checkRepository(repo repository) (*typedRepository, error) {
	r := &typedRepository{repository: repo, packages: map[string]*typedPackage{}}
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
		if !built || file.test || file.nested || strings.Contains(file.path, "/_") {
			continue
		}
		if r.packages[file.pkg()] == nil {
			r.packages[file.pkg()] = &typedPackage{}
		}
		r.packages[file.pkg()].files = append(r.packages[file.pkg()].files, file)
		for _, imported := range importPaths(file) {
			if !matches(module+"/...", imported) {
				libraries[imported] = true
			}
		}
	}
	var err error
	if r.libraries, err = libraryImporter(repo.fset, slices.Sorted(maps.Keys(libraries))); err != nil {
		return nil, err
	}
	for _, dir := range slices.Sorted(maps.Keys(r.packages)) {
		if _, err := r.Import(path.Join(module, dir)); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// libraryImporter returns an importer of the given packages. It runs `go list`, which compiles
// those that are not cached.
func libraryImporter(fset *token.FileSet, libraries []string) (types.Importer, error) {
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

// Import implements types.Importer. It checks each package of the module once.
func (r *typedRepository) Import(imported string) (*types.Package, error) {
	dir, inModule := strings.CutPrefix(imported, module+"/")
	if imported == module {
		dir, inModule = ".", true
	}
	if !inModule {
		return r.libraries.Import(imported)
	}
	p := r.packages[dir]
	if p == nil {
		return nil, fmt.Errorf("%s has no Go files", dir)
	}
	if p.pkg != nil {
		return p.pkg, nil
	}
	var err error
	syntax := xslices.Map(p.files, func(file goFile) *ast.File { return file.syntax })
	config := types.Config{Importer: r, FakeImportC: true}
	p.info = newInfo()
	p.pkg, err = config.Check(imported, r.fset, syntax, p.info)
	return p.pkg, err
}

func newInfo() *types.Info {
	return &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
}
