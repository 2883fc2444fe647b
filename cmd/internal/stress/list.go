package stress

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/simproc/toolchain"
)

// testPackage is a package, as `go list` describes it.
type testPackage struct {
	ImportPath string
	Dir        string
	// TestGoFiles and XTestGoFiles are relative to Dir.
	TestGoFiles, XTestGoFiles []string
	// Module.Main is set for a package of the module or the workspace in which the go command has run.
	Module struct{ Main bool }
}

// listPackages returns the packages that patterns select in a directory, which is "" for the current one.
func (o options) listPackages(ctx context.Context, dir string, patterns ...string) (all []testPackage, err error) {
	args := []string{"list", "-find", "-buildvcs=false", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles,Module"}
	text, err := toolchain.Go(ctx, dir, slices.Concat(args, o.goFlags(), []string{"--"}, patterns)...)
	if err != nil {
		return nil, err
	}
	for decoder := json.NewDecoder(bytes.NewReader(text)); decoder.More(); {
		var p testPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}

// testName matches the names of tests and of fuzz targets, whose corpus `go test` runs.
var testName = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

// mainName is the name of the only test of a package that has nothing but that function.
const mainName = "TestMain"

// testNames returns the functions that `go test` runs. It reads the source through the user's overlay, because
// -test.list would run TestMain. The error is that of a file that cannot be parsed.
func (p testPackage) testNames(overlay *toolchain.Changes) (names []string, err error) {
	hasMain := false
	for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
		source := overlay.Source(filepath.Join(p.Dir, name))
		file, err := parser.ParseFile(token.NewFileSet(), source, nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		for _, declaration := range file.Decls {
			f, ok := declaration.(*ast.FuncDecl)
			switch {
			case !ok || f.Recv != nil || !testName.MatchString(f.Name.Name):
			case isMain(f):
				hasMain = true
			default:
				names = append(names, f.Name.Name)
			}
		}
		for _, example := range doc.Examples(file) {
			if example.Output != "" || example.EmptyOutput {
				names = append(names, "Example"+example.Name)
			}
		}
	}
	if hasMain && len(names) == 0 {
		names = []string{mainName}
	}
	return xslices.SortedSet(names), nil
}

// isMain reports whether a function is TestMain, and takes a testing.M.
func isMain(f *ast.FuncDecl) bool {
	for node := range ast.Preorder(f.Type.Params) {
		if name, ok := node.(*ast.Ident); ok && name.Name == "M" {
			return f.Name.Name == mainName
		}
	}
	return false
}

// A pattern is a value of -run or -skip. See `go help testflag` for its meaning.
type pattern struct {
	text         string
	alternatives []alternative
}

// An alternative is a part of a pattern between two bars.
type alternative struct {
	// test matches the name of a top-level test.
	test *regexp.Regexp
	// subtests is the rest, from its first slash on, or "".
	subtests string
}

// String implements flag.Value.
func (p *pattern) String() string { return p.text }

// Set implements flag.Value.
func (p *pattern) Set(text string) error {
	*p = pattern{text: text}
	if text == "" {
		return nil
	}
	for _, part := range splitOutsideGroups(text, '|') {
		levels := splitOutsideGroups(part, '/')
		for _, level := range levels {
			if _, err := regexp.Compile(level); err != nil {
				return err
			}
		}
		a := alternative{test: regexp.MustCompile(levels[0]), subtests: part[len(levels[0]):]}
		p.alternatives = append(p.alternatives, a)
	}
	return nil
}

// subtestsOf returns alternative.subtests of each alternative that matches a top-level test.
func (p *pattern) subtestsOf(name string) []string {
	matches := func(a alternative) bool { return a.test.MatchString(name) }
	return xslices.Select(p.alternatives, matches, func(a alternative) string { return a.subtests })
}

// splitOutsideGroups splits a regular expression at each separator that is neither escaped, nor in
// brackets, nor in parentheses.
func splitOutsideGroups(text string, separator byte) (parts []string) {
	start, groups, classes := 0, 0, 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '[':
			classes++
		case c == ']':
			classes = max(0, classes-1)
		case classes > 0:
		case c == '(':
			groups++
		case c == ')':
			groups--
		case c == separator && groups == 0:
			parts = append(parts, text[start:i])
			start = i + 1
		}
	}
	return append(parts, text[start:])
}

// selectTests returns those of the named tests of a package that -run and -skip select. If there are several, a last
// element stands for all of them together.
func selectTests(p testPackage, names []string, run, skip *pattern) (tests []runs.GoTest) {
	for _, name := range names {
		subtests := run.subtestsOf(name)
		if run.text == "" {
			subtests = []string{""}
		}
		if len(subtests) == 0 || slices.Contains(skip.subtestsOf(name), "") {
			continue
		}
		anchored := func(rest string) string { return "^" + name + "$" + rest }
		test := runs.GoTest{Package: p.ImportPath, Dir: p.Dir, Name: name}
		test.Run = xslices.Join(slices.Compact(subtests), "|", anchored)
		// The patterns affect the course of a run, so they must not mention other tests.
		test.Skip = xslices.Join(skip.subtestsOf(name), "|", anchored)
		tests = append(tests, test)
	}
	if len(tests) > 1 {
		tests = append(tests, runs.GoTest{Package: p.ImportPath, Dir: p.Dir, Run: run.text, Skip: skip.text})
	}
	return tests
}

// skipAlso extends a value of -test.skip by the top-level tests with the given names.
func skipAlso(skip string, names []string) string {
	alternatives := xslices.Map(names, func(name string) string { return "^" + name + "$" })
	if skip != "" {
		alternatives = append(alternatives, skip)
	}
	return strings.Join(alternatives, "|")
}

// labelTests returns the tests by the names of their runs. If they belong to several packages, each name begins
// with as much of the import path as tells those apart, as in "raft.TestElection".
func labelTests(tests []runs.GoTest) map[string]runs.GoTest {
	packages := xslices.SortedSet(xslices.Map(tests, func(t runs.GoTest) string { return t.Package }))
	labeled := map[string]runs.GoTest{}
	for _, test := range tests {
		prefix := path.Base(test.Package) + "."
		isAlike := func(other string) bool { return path.Base(other) == path.Base(test.Package) }
		if len(packages) == 1 {
			prefix = ""
		} else if xslices.Count(packages, isAlike) > 1 {
			prefix = strings.ReplaceAll(test.Package, "/", "+") + "." // it is a part of a directory's name
		}
		labeled[prefix+cmp.Or(test.Name, togetherLabel)] = test
	}
	return labeled
}
