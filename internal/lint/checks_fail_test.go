package lint_test

import (
	"fmt"
	"go/ast"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ordeal/cluster/simtest/bugs"
)

// expectingFields lists the fields in which the rows of table-driven tests name the failure that they expect.
var expectingFields = []string{"check", "anomaly", "headline", "reason", "want"}

// scriptExpectation matches the line with which a script of the command expects the failure of a run.
var scriptExpectation = regexp.MustCompile(`(?m)^json \S+ kind '(.+)'$`)

// expectations returns the expressions with which a node of a test states expected results. Those are the
// expectingFields, the values of a map of cases, and the argument after t of require.Equal or of a helper.
func expectations(n ast.Node) (all []ast.Expr) {
	switch n := n.(type) {
	case *ast.CompositeLit:
		_, isMap := n.Type.(*ast.MapType)
		for _, element := range n.Elts {
			pair, ok := element.(*ast.KeyValueExpr)
			if ok && (isMap || slices.Contains(expectingFields, fmt.Sprint(pair.Key))) {
				all = append(all, pair.Value)
			}
		}
	case *ast.CallExpr:
		_, isHelper := n.Fun.(*ast.Ident)
		if (isHelper || callOf(n, "Equal") != nil) && len(n.Args) > 2 && fmt.Sprint(n.Args[0]) == "t" {
			return n.Args[1:2]
		}
	}
	return all
}

// checkVariables maps "package.variable" to the name of the check that the variable or constant holds.
func checkVariables(t *testing.T, s stringSource) map[string]string {
	declarations := []matcher{properties, calls("newCheck", "NewCheck", "LivenessCheck"), fields("title", "unit")}
	names := map[string]string{}
	for _, f := range load(t).sources {
		pkg := f.syntax.Name.Name
		for n := range ast.Preorder(f.syntax) {
			variable, ok := n.(*ast.ValueSpec)
			if !ok || len(variable.Values) != 1 {
				continue
			}
			key := pkg + "." + variable.Names[0].Name
			names[key] = s.text(pkg, variable.Values[0])
			for part := range ast.Preorder(variable.Values[0]) {
				for _, match := range declarations {
					if name, _ := match(part); name != nil {
						names[key] = s.text(pkg, name)
					}
				}
			}
		}
	}
	return names
}

// expectedFailures returns the set of the names that tests expect, in lower case. A test may give a name as
// a string, as the start of a headline, or as the variable of its check.
func expectedFailures(t *testing.T, s stringSource) map[string]bool {
	variables := checkVariables(t, s)
	expected := map[string]bool{}
	var add func(pkg string, e ast.Expr)
	add = func(pkg string, e ast.Expr) {
		name, _, _ := strings.Cut(s.text(pkg, e), ": ")
		expected[strings.ToLower(name)] = true
		switch e := e.(type) {
		case *ast.Ident:
			expected[strings.ToLower(variables[pkg+"."+e.Name])] = true
		case *ast.SelectorExpr: // either package.variable or variable.Title
			add(fmt.Sprint(e.X), e.Sel)
			add(pkg, e.X)
		case *ast.CompositeLit:
			for _, element := range e.Elts {
				add(pkg, element)
			}
		}
	}
	for _, f := range load(t).sources {
		if f.test {
			for n := range ast.Preorder(f.syntax) {
				for _, e := range expectations(n) {
					add(f.syntax.Name.Name, e)
				}
			}
		}
	}
	for name, text := range load(t).texts {
		if path.Ext(name) == ".txtar" {
			for _, match := range scriptExpectation.FindAllSubmatch(text, -1) {
				expected[string(match[1])] = true
			}
		}
	}
	return expected
}

// TestEveryCheckCanFail checks that each check either finds a planted bug, or has a test that expects its
// violation. Any other check could stop working without notice.
func TestEveryCheckCanFail(t *testing.T) {
	t.Parallel()
	s := newStringSource(t)
	checks := s.collect(properties, "...")
	for _, section := range checksSections(s) {
		maps.Copy(checks, section.rows)
	}
	declared := namesIn(checksSections(s))
	page := string(load(t).texts[checksPage]) // it also has the anomalies of transactions, exits and results
	proven := expectedFailures(t, s)
	for _, b := range bugs.All() {
		for _, name := range b.Checks {
			if !slices.Contains(declared, name) && !strings.Contains(page, "| `"+name+"` |") {
				t.Errorf("planted bug %s: unknown check %q (%s and %s list the valid ones)",
					b.Name, name, checksPage, storeChecksFile)
			}
		}
		// If a bug names several checks, tools/bug-bench.sh does not notice the loss of one.
		if len(b.Checks) == 1 {
			proven[strings.ToLower(b.Checks[0])] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		if !proven[strings.ToLower(name)] {
			t.Errorf("nothing shows that the check %q can fail: name it in the field check of a test case "+
				"that violates it, or as the only check of a planted bug; see CONTRIBUTING.md", name)
		}
	}
}
