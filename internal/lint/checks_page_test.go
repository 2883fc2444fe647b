package lint_test

import (
	"flag"
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
)

// Checks are declared next to the code that performs them, mostly in unexported variables of a
// dozen packages. These tests therefore collect their names and descriptions from the source.

var rewrite = flag.Bool("rewrite", false, "regenerate the files that these tests compare with the source")

// checksPage is the reference of the checks.
const checksPage = "docs/reference/checks.md"

// storeChecksFile lists the names of the checks that only the built-in store has.
const storeChecksFile = "cmd/ordeal/testdata/store-checks.txt"

// descriptions maps the names that users see to their explanations.
type descriptions map[string]string

// table formats the descriptions as a Markdown table with the given column titles. Names with the
// same description share a row.
func (d descriptions) table(nameTitle, descriptionTitle string) string {
	ignoringCase := func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) }
	names := slices.SortedFunc(maps.Keys(d), ignoringCase)
	text := fmt.Sprintf("| %s | %s |\n|-|-|\n", nameTitle, descriptionTitle)
	for _, name := range names {
		row := xslices.Filter(names, func(other string) bool { return d[other] == d[name] })
		if row[0] == name {
			text += fmt.Sprintf("| `%s` | %s |\n", strings.Join(row, "`, `"), testutil.Sentence(d[name]))
		}
	}
	return text
}

// stringSource evaluates the string constants in the repository's source.
type stringSource struct {
	files []goFile
	// constants maps "package.Name" to the expression that defines the constant.
	constants map[string]ast.Expr
}

// newStringSource indexes the constants of the main module, without its tests.
func newStringSource(t *testing.T) stringSource {
	s := stringSource{constants: map[string]ast.Expr{}}
	for _, f := range load(t).sources {
		if f.test || f.generated || f.nested {
			continue
		}
		s.files = append(s.files, f)
		for _, c := range constantsOf(f) {
			s.constants[f.syntax.Name.Name+"."+c.Names[0].Name] = c.Values[0]
		}
	}
	return s
}

// constantsOf returns the declarations of a file's top-level constants that have a value.
func constantsOf(f goFile) (all []*ast.ValueSpec) {
	for _, declaration := range f.syntax.Decls {
		group, ok := declaration.(*ast.GenDecl)
		if !ok || group.Tok != token.CONST {
			continue
		}
		for _, spec := range group.Specs {
			if c := spec.(*ast.ValueSpec); len(c.Values) == 1 {
				all = append(all, c)
			}
		}
	}
	return all
}

// text returns the value of a constant string expression in package pkg, or "" for any other
// expression.
func (s stringSource) text(pkg string, e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // "" for a number
		return text
	case *ast.Ident:
		return s.text(pkg, s.constants[pkg+"."+e.Name])
	case *ast.SelectorExpr:
		if other, ok := e.X.(*ast.Ident); ok {
			return s.text(other.Name, e.Sel)
		}
	case *ast.BinaryExpr:
		if left, right := s.text(pkg, e.X), s.text(pkg, e.Y); left != "" && right != "" {
			return left + right
		}
	}
	return ""
}

// A matcher returns the name and the description that a syntax node declares, or nil for both.
type matcher func(ast.Node) (name, description ast.Expr)

// collect returns all that match finds in the given packages. It omits names and descriptions that
// are not constant. If a name is declared twice, the first description counts.
func (s stringSource) collect(match matcher, packages ...string) descriptions {
	found := descriptions{}
	for _, f := range s.files {
		if !matchesAny(packages, f.pkg()) {
			continue
		}
		for n := range ast.Preorder(f.syntax) {
			nameExpr, descriptionExpr := match(n)
			name := s.text(f.syntax.Name.Name, nameExpr)
			description := s.text(f.syntax.Name.Name, descriptionExpr)
			if name != "" && description != "" && found[name] == "" {
				found[name] = description
			}
		}
	}
	return found
}

// documented returns the string constants of a file whose names have a prefix, each with the rest
// of a doc comment of the form "Name is ...".
func (s stringSource) documented(file, prefix string) descriptions {
	found := descriptions{}
	f := s.files[slices.IndexFunc(s.files, func(f goFile) bool { return f.path == file })]
	for _, c := range constantsOf(f) {
		value := s.text(f.syntax.Name.Name, c.Values[0])
		description, ok := strings.CutPrefix(c.Doc.Text(), c.Names[0].Name+" is ")
		if ok && value != "" && strings.HasPrefix(c.Names[0].Name, prefix) {
			found[strings.ReplaceAll(value, "%s", "revision")] = strings.Join(strings.Fields(description), " ")
		}
	}
	return found
}

// callOf returns n if it is a call of a function or a method with the given name, or else nil.
func callOf(n ast.Node, function string) *ast.CallExpr {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return nil
	}
	called := call.Fun
	if method, ok := called.(*ast.SelectorExpr); ok {
		called = method.Sel
	}
	if name, ok := called.(*ast.Ident); ok && name.Name == function {
		return call
	}
	return nil
}

// calls matches the calls of a function whose first two arguments are a name and a description.
func calls(functions ...string) matcher {
	return func(n ast.Node) (name, description ast.Expr) {
		for _, function := range functions {
			if call := callOf(n, function); call != nil && len(call.Args) >= 2 {
				return call.Args[0], call.Args[1]
			}
		}
		return nil, nil
	}
}

// fields matches the struct literals that have the two given fields.
func fields(nameField, descriptionField string) matcher {
	return func(n ast.Node) (name, description ast.Expr) {
		literal, ok := n.(*ast.CompositeLit)
		if !ok {
			return nil, nil
		}
		values := map[string]ast.Expr{}
		for _, element := range literal.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				values[fmt.Sprint(pair.Key)] = pair.Value
			}
		}
		return values[nameField], values[descriptionField]
	}
}

// namedAndBreaks matches v.Named(name).Breaks(guarantee).
func namedAndBreaks(n ast.Node) (name, description ast.Expr) {
	if breaks := callOf(n, "Breaks"); breaks != nil {
		if named := callOf(breaks.Fun.(*ast.SelectorExpr).X, "Named"); named != nil {
			return named.Args[0], breaks.Args[0]
		}
	}
	return nil, nil
}

// checksSection is a group of checks or anomalies.
type checksSection struct {
	name string
	// column is the title of the descriptions in the reference. It is "" for the checks of a single
	// system, which the reference omits.
	column string
	rows   descriptions
}

// properties matches the literals of checker.Property.
var properties = fields("Title", "Text")

// checksSections returns all checks and their anomalies.
func checksSections(s stringSource) []checksSection {
	const means, guarantee = "meaning", "guarantee that is violated"
	return append([]checksSection{
		{"keys", means, s.documented("checker/anomaly/anomaly.go", "")},
		{"objects", guarantee, s.collect(namedAndBreaks, "checker/objects")},
		{"watches", guarantee, s.collect(calls("report"), "checker/objects")},
		{"revisions", means, revisionAnomalies(s)},
		{"runs", guarantee, s.collect(properties, "checker/availability", "harness", "workloads")},
		{"views", guarantee, s.collect(properties, "servers", "servers/internal/...")},
		{name: "etcd", rows: s.collect(properties, "servers/adapters/internal/etcd")},
		{name: "nats", rows: s.collect(properties, "servers/adapters/internal/nats")},
	}, storeSections(s)...)
}

// storeSections returns the checks that only simulated runs of the built-in store have.
func storeSections(s stringSource) []checksSection {
	return []checksSection{
		{name: "invariants", rows: s.collect(calls("newCheck"), "cluster/simtest/invariants")},
		{name: "pd", rows: s.collect(properties, "cluster/simtest/internal/pdcheck")},
		{name: "phases", rows: s.collect(calls("NewCheck", "LivenessCheck"), "cluster/simtest/...")},
	}
}

// namesIn returns the sorted names of the rows of some sections.
func namesIn(sections []checksSection) (names []string) {
	for _, section := range sections {
		names = slices.AppendSeq(names, maps.Keys(section.rows))
	}
	return xslices.SortedSet(names)
}

// TestChecksPage checks that the tables of docs/reference/checks.md match the source.
func TestChecksPage(t *testing.T) {
	t.Parallel()
	s := newStringSource(t)
	sections, results := checksSections(s), runResults(s)
	for _, name := range namesIn(sections) {
		delete(results, name) // the row of its check explains it
	}
	for _, section := range append(sections, checksSection{"results", "meaning", results}) {
		require.NotEmpty(t, section.rows, section.name)
		if section.column != "" {
			testutil.CheckSection(t, checksPage, section.name, section.rows.table("name", section.column), *rewrite)
		}
	}
}

// TestGeneratedStoreChecks checks the list of the checks that TestRunsReachEveryCheck requires runs
// to evaluate.
func TestGeneratedStoreChecks(t *testing.T) {
	t.Parallel()
	names := namesIn(storeSections(newStringSource(t)))
	testutil.CheckFile(t, storeChecksFile, strings.Join(names, "\n")+"\n", *rewrite)
}

// TestRetiredNamesAreNotInUse checks the lists of package retired. A case of a check that is both
// retired and in use could never be called fixed.
func TestRetiredNamesAreNotInUse(t *testing.T) {
	t.Parallel()
	s := newStringSource(t)
	steps := s.collect(fields("Name", "About"), "cluster/simtest/...", "harness")
	for list, inUse := range map[string][]string{
		"steps":  slices.Collect(maps.Keys(steps)),
		"checks": append(namesIn(checksSections(s)), slices.Collect(maps.Keys(runResults(s)))...),
	} {
		retired := s.elements("harness/internal/retired", list)
		require.NotEmpty(t, retired, list)
		require.Empty(t, xslices.Filter(retired, func(name string) bool { return slices.Contains(inUse, name) }),
			"these %s are in use", list)
	}
	require.Subset(t, slices.Collect(maps.Keys(steps)), []string{"pd-registry", "race", "join", "disaster"},
		"steps are declared in another form")
}

// elements returns the strings in the slice literal that initializes a variable of a package.
func (s stringSource) elements(pkg, variable string) (all []string) {
	for _, f := range xslices.Filter(s.files, func(f goFile) bool { return f.pkg() == pkg }) {
		for n := range ast.Preorder(f.syntax) {
			if v, ok := n.(*ast.ValueSpec); ok && v.Names[0].Name == variable && len(v.Values) == 1 {
				for _, element := range v.Values[0].(*ast.CompositeLit).Elts {
					all = append(all, s.text(f.syntax.Name.Name, element))
				}
			}
		}
	}
	return all
}

// revisionAnomalies returns the anomalies of a store with revisions.
func revisionAnomalies(s stringSource) descriptions {
	found := s.documented("checker/revision/revision.go", "")
	maps.DeleteFunc(found, func(name, _ string) bool { return !strings.Contains(name, " ") }) // the scopes
	return found
}

// runResults returns the names that the harness itself gives to the results of runs.
func runResults(s stringSource) descriptions {
	results := s.documented("harness/known/kind.go", "")
	maps.Copy(results, s.documented("cmd/internal/stress/verdict.go", "kind"))
	return results
}

// TestTransactionAnomaliesAreDocumented checks the one table of the page that is written by hand.
// The source derives these names from the shape of a cycle, and has no description for them.
func TestTransactionAnomaliesAreDocumented(t *testing.T) {
	t.Parallel()
	assigned := func(n ast.Node) (name, description ast.Expr) {
		a, ok := n.(*ast.AssignStmt)
		if !ok {
			return nil, nil
		}
		target := a.Lhs[0]
		if field, ok := target.(*ast.SelectorExpr); ok {
			target = field.Sel
		}
		if variable := fmt.Sprint(target); variable == "Name" || variable == "lateName" {
			return a.Rhs[0], a.Rhs[0]
		}
		return nil, nil
	}
	s := newStringSource(t)
	for _, match := range []matcher{assigned, fields("name", "name"), fields("Name", "Name")} {
		names := s.collect(match, "checker/txn")
		require.NotEmpty(t, names)
		for name := range names {
			if !strings.Contains(string(load(t).texts[checksPage]), "| `"+name+"` |") {
				t.Errorf("%s lacks a row for the anomaly %q", checksPage, name)
			}
		}
	}
}
