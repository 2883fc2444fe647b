package failpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// ModuleName is the path of the module that contains this package.
var ModuleName = strings.TrimSuffix(reflect.TypeFor[overlay]().PkgPath(), "/internal/failpoint")

// ModuleRoot returns the directory that contains this module's go.mod, searching dir and its
// parents. The error wraps fs.ErrNotExist if there is none, for example when a binary runs outside
// its source tree.
func ModuleRoot(dir string) (string, error) {
	start, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("find module root from %s: %w", dir, err)
	}
	for at := start; ; at = filepath.Dir(at) {
		text, err := os.ReadFile(filepath.Join(at, "go.mod"))
		if moduleLine.Match(text) {
			return at, nil
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("read module path: %w", err)
		}
		if at == filepath.Dir(at) {
			return "", fmt.Errorf("no go.mod of module %s in %s or its parents (run this inside a checkout): %w",
				ModuleName, start, fs.ErrNotExist)
		}
	}
}

// moduleLine matches the line of a go.mod that declares this module.
var moduleLine = regexp.MustCompile(`(?m)^\s*module\s+"?` + regexp.QuoteMeta(ModuleName) + `"?\s*(//.*)?$`)

// Toolchain returns the path of the go command, searching PATH, then GOROOT, then /usr/local/go.
// Programs started by go run or go test get the go command that started them.
func Toolchain() (goBin string, err error) {
	candidates := []string{"go", "/usr/local/go/bin/go"}
	if root := os.Getenv("GOROOT"); root != "" {
		candidates = slices.Insert(candidates, 1, filepath.Join(root, "bin", "go"))
	}
	for _, candidate := range candidates {
		if found, err := exec.LookPath(candidate); err == nil {
			return filepath.Abs(found)
		}
	}
	return "", errors.New("no go command on PATH or in GOROOT: compiling planted bugs requires Go (https://go.dev/dl)")
}
