package scaffold

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/xslices"
)

var (
	// skippedDir matches the names of directories that hold none of the project's own programs.
	skippedDir = regexp.MustCompile(`^(\..*|venv|vendor|node_modules|testdata)$`)
	// ignoredGoFile matches the build constraints of generators and tool lists.
	ignoredGoFile = regexp.MustCompile(`(?m)^//(go:build| \+build) (ignore|tools|mage)\b`)
	// moduleLine matches the line of a go.mod that names the module, and captures the path.
	moduleLine = regexp.MustCompile(`(?m)^module\s+"?([^\s"]+)`)
)

// mainPackages returns the sorted directories of the main packages below root, as "." or "./PATH".
// Unlike `go list`, it includes nested modules and needs no Go. It skips whatever it cannot read.
// Directories that the go command hides, such as _examples, count only if no other has a server.
func mainPackages(root string) (dirs []string) {
	_ = fs.WalkDir(os.DirFS(root), ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || file == ".":
		case entry.IsDir() && skippedDir.MatchString(entry.Name()):
			return fs.SkipDir
		case entry.Type().IsRegular() && isMainFile(filepath.Join(root, file)):
			dirs = append(dirs, strings.TrimSuffix("./"+path.Dir(file), "/."))
		}
		return nil
	})
	dirs = slices.DeleteFunc(xslices.SortedSet(dirs), func(dir string) bool { return dir == "./testclient" })
	if visible := xslices.Filter(dirs, func(dir string) bool { return !strings.Contains(dir, "/_") }); len(visible) > 0 {
		return visible
	}
	return dirs
}

// isMainFile reports whether the go command would compile a file into a program.
func isMainFile(file string) bool {
	name := filepath.Base(file)
	isHidden := strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_")
	if isHidden || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
		return false
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return false
	}
	syntax, err := parser.ParseFile(token.NewFileSet(), file, text, parser.PackageClauseOnly)
	return err == nil && syntax.Name.Name == "main" && !ignoredGoFile.Match(text)
}

// modulePath returns the path of the module whose root is dir, or "" if there is none.
func modulePath(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, "go.mod")) // a missing file has no such line
	if match := moduleLine.FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return ""
}

// isInModule reports whether an absolute directory belongs to a Go module.
func isInModule(dir string) bool {
	parent := filepath.Dir(dir)
	return modulePath(dir) != "" || (parent != dir && isInModule(parent))
}
