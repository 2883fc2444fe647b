// Package lint_test enforces the repository's conventions: import layering, determinism of
// simulated code, and source style. The rules are tables, one file per topic. Every exception has a
// reason and must be removed when it is no longer needed.
package lint_test

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"ordeal/internal/failpoint"
)

// module is the module path. These tests name packages relative to it, such as "system/store".
var module = failpoint.ModuleName

// skippedDirs lists the directories that contain no hand-written sources.
var skippedDirs = []string{
	".git",
	"internal/deps", // pins dependencies in go.mod until a package imports them
}

// outputDirs lists the names of the directories that Ordeal's commands and tests create in their
// working directory.
var outputDirs = []string{"out", "ordeal-data"}

// goFile is a parsed Go file in the repository.
type goFile struct {
	// path is slash-separated and relative to the repository root.
	path   string
	source []byte
	syntax *ast.File
	test   bool
	// generated is true if the file has the header described in `go help generate`.
	generated bool
	// nested is true if the file belongs to a nested module (tools, bench, interop).
	nested bool
}

// pkg returns the file's package path relative to the module.
func (f goFile) pkg() string { return path.Dir(f.path) }

// repository holds the files that these tests check. It is loaded once.
type repository struct {
	fset *token.FileSet
	// texts maps the path of each non-binary file to its content.
	texts map[string][]byte
	// sources holds the Go files outside testdata directories, sorted by path.
	sources []goFile
}

var loadOnce = sync.OnceValues(func() (repository, error) { return loadRepository(os.DirFS(".")) })

func load(t *testing.T) repository {
	t.Helper()
	repo, err := loadOnce()
	require.NoError(t, err, "read the repository")
	return repo
}

// loadRepository reads the text files under root and parses the Go files outside testdata.
func loadRepository(root fs.FS) (repository, error) {
	repo := repository{fset: token.NewFileSet(), texts: make(map[string][]byte)}
	var nested []string
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			if slices.Contains(skippedDirs, name) || slices.Contains(outputDirs, entry.Name()) {
				return fs.SkipDir
			}
			return nil
		}
		if !entry.Type().IsRegular() {
			return nil
		}
		content, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		// Like Git, treat a file as binary if its first 8000 bytes contain a NUL.
		if bytes.IndexByte(content[:min(len(content), 8000)], 0) >= 0 {
			return nil
		}
		repo.texts[name] = content
		if path.Base(name) == "go.mod" && path.Dir(name) != "." {
			nested = append(nested, path.Dir(name)+"/")
		}
		return nil
	})
	if err != nil {
		return repository{}, err
	}
	for _, name := range slices.Sorted(maps.Keys(repo.texts)) {
		if path.Ext(name) != ".go" || strings.Contains("/"+name, "/testdata/") {
			continue
		}
		syntax, err := parser.ParseFile(repo.fset, name, repo.texts[name],
			parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return repository{}, err
		}
		repo.sources = append(repo.sources, goFile{
			path:      name,
			source:    repo.texts[name],
			syntax:    syntax,
			test:      strings.HasSuffix(name, "_test.go"),
			generated: ast.IsGenerated(syntax),
			nested:    slices.ContainsFunc(nested, func(dir string) bool { return strings.HasPrefix(name, dir) }),
		})
	}
	return repo, nil
}

// TestOutputIsNotLinted verifies that the files left by the README's commands are ignored.
func TestOutputIsNotLinted(t *testing.T) {
	t.Parallel()
	text := &fstest.MapFile{Data: []byte("text")}
	repo, err := loadRepository(fstest.MapFS{
		"README.md":                 text,
		"ordeal":                    {Data: []byte("\x7fELF\x00")},
		"ordeal-data/s1/log":        text,
		"out/register-1/events.log": text,
		"examples/toy/out/register-1/report.html": text,
	})
	require.NoError(t, err)
	require.Equal(t, []string{"README.md"}, slices.Collect(maps.Keys(repo.texts)))
}

// sentenceEnd matches the end of a sentence.
var sentenceEnd = regexp.MustCompile(`[.!?]["')]*(\s|$)`)

func TestPackageDocs(t *testing.T) {
	t.Parallel()
	names := make(map[string]string)
	docs := make(map[string]string)
	for _, file := range load(t).sources {
		if file.test {
			continue
		}
		names[file.pkg()] = file.syntax.Name.Name
		if doc := file.syntax.Doc.Text(); doc != "" {
			if docs[file.pkg()] != "" {
				t.Errorf("%s: package %s already has a comment in another file: keep one", file.path, file.pkg())
			}
			docs[file.pkg()] = doc
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(names)) {
		doc, name := docs[pkg], names[pkg]
		switch {
		case doc == "":
			t.Errorf("package %s has no package comment: describe its purpose in at least two sentences", pkg)
		case name != "main" && !strings.HasPrefix(doc, "Package "+name+" "):
			t.Errorf("package %s: its comment must begin with %q", pkg, "Package "+name+" ")
		case len(sentenceEnd.FindAllString(doc, -1)) < 2:
			t.Errorf("package %s: package comment has only one sentence; describe its purpose in at least two", pkg)
		}
	}
}

// todoPattern matches notes about unfinished work, which must reference an issue. The pattern is
// split so that it does not match itself.
var todoPattern = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME)\b(\(#\d+\))?`)

func TestTodosReferenceAnIssue(t *testing.T) {
	t.Parallel()
	repo := load(t)
	for _, name := range slices.Sorted(maps.Keys(repo.texts)) {
		for number, line := range strings.Split(string(repo.texts[name]), "\n") {
			for _, match := range todoPattern.FindAllStringSubmatch(line, -1) {
				if match[2] == "" {
					t.Errorf("%s:%d: %s without an issue: resolve it, or write %s(#N)", name, number+1, match[1],
						match[1])
				}
			}
		}
	}
}

// matches reports whether name equals pattern or, if pattern ends in "/...", is within that
// subtree.
func matches(pattern, name string) bool {
	parent, subtree := strings.CutSuffix(pattern, "/...")
	return name == parent || subtree && strings.HasPrefix(name, parent+"/")
}
