package lint_test

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// violation is a source of nondeterminism.
type violation struct {
	pos  token.Position
	text string
}

// mapOrderDirective is a directive that allows map iteration on the next line because the order is
// unobservable. It must be followed by a reason.
const mapOrderDirective = "//tidy:maporder"

// syncDirective is a trailing directive that allows an import of sync or sync/atomic because other
// goroutines call the package. It must be followed by a reason.
const syncDirective = "//tidy:sync"

// finder collects the violations in one file.
type finder struct {
	fset *token.FileSet
	info *types.Info
	// marked holds the lines that follow a mapOrderDirective directive. A line is removed when the
	// directive is used.
	marked map[int]bool
	// sorted holds the uses of maps.Keys and similar functions whose result is sorted immediately.
	sorted map[*ast.Ident]bool
	found  []violation
}

// findViolations returns the violations in a file of simulated code, in line order.
func findViolations(fset *token.FileSet, info *types.Info, file *ast.File) []violation {
	f := &finder{fset: fset, info: info, marked: make(map[int]bool), sorted: make(map[*ast.Ident]bool)}
	for _, spec := range file.Imports {
		f.inspectImport(spec)
	}
	for _, group := range file.Comments {
		for _, comment := range group.List {
			reason, marked := strings.CutPrefix(comment.Text, mapOrderDirective)
			if marked && strings.TrimSpace(reason) == "" {
				f.report(comment, "%s without a reason: explain why the order is unobservable", mapOrderDirective)
			}
			if marked {
				f.marked[fset.Position(comment.Pos()).Line+1] = true
			}
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		f.inspect(node)
		return true
	})
	for line := range f.marked {
		pos := token.Position{Filename: fset.Position(file.Pos()).Filename, Line: line - 1}
		f.found = append(f.found,
			violation{pos, mapOrderDirective + " above a line that does not iterate over a map: delete it"})
	}
	slices.SortStableFunc(f.found, func(a, b violation) int { return a.pos.Line - b.pos.Line })
	return f.found
}

func (f *finder) report(at ast.Node, text string, arguments ...any) {
	f.found = append(f.found, violation{f.fset.Position(at.Pos()), fmt.Sprintf(text, arguments...)})
}

func (f *finder) inspectImport(spec *ast.ImportSpec) {
	var reason string
	var marked bool
	if spec.Comment != nil {
		reason, marked = strings.CutPrefix(spec.Comment.List[0].Text, syncDirective)
	}
	imported := strings.Trim(spec.Path.Value, `"`)
	why, banned := bannedImports[imported]
	switch {
	case marked && imported != "sync" && imported != "sync/atomic":
		f.report(spec, "%s on an import other than sync: delete it", syncDirective)
	case marked && strings.TrimSpace(reason) == "":
		f.report(spec, "%s without a reason: name the goroutines that call this package", syncDirective)
	case banned && !marked:
		f.report(spec, "import of %s: %s", imported, why)
	}
}

func (f *finder) inspect(node ast.Node) {
	const realOnly = "goroutines and channels are only allowed in world/real"
	switch node := node.(type) {
	case *ast.GoStmt:
		f.report(node, "go statement: %s", realOnly)
	case *ast.SelectStmt:
		f.report(node, "select: %s", realOnly)
	case *ast.ChanType:
		f.report(node, "channel type: %s", realOnly)
	case *ast.SendStmt:
		f.report(node, "send on a channel: %s", realOnly)
	case *ast.UnaryExpr:
		if node.Op == token.ARROW {
			f.report(node, "receive from a channel: %s", realOnly)
		}
	case *ast.RangeStmt:
		f.inspectRange(node)
	case *ast.CallExpr:
		f.inspectCall(node)
	case *ast.Ident:
		f.inspectUse(node)
	}
}

func (f *finder) inspectRange(loop *ast.RangeStmt) {
	ranged := f.info.TypeOf(loop.X)
	if ranged == nil {
		return
	}
	switch ranged.Underlying().(type) {
	case *types.Map:
		f.reportMapOrder(loop)
	case *types.Chan:
		f.report(loop, "loop over a channel: goroutines and channels are only allowed in world/real")
	}
}

// inspectCall records iterators that are sorted immediately. A call is visited before its
// arguments.
func (f *finder) inspectCall(call *ast.CallExpr) {
	if !strings.HasPrefix(f.qualifiedName(calledName(call)), "slices.Sorted") || len(call.Args) == 0 {
		return
	}
	if iterator, ok := call.Args[0].(*ast.CallExpr); ok {
		f.sorted[calledName(iterator)] = true
	}
}

func (f *finder) inspectUse(name *ast.Ident) {
	qualified := f.qualifiedName(name)
	if why, banned := bannedFunctions[qualified]; banned {
		f.report(name, "%s: %s", qualified, why)
	}
	if global, ok := strings.CutPrefix(qualified, "math/rand/v2."); ok && !strings.HasPrefix(global, "New") {
		f.report(name, "%s uses the unseeded global source: call a method of the seeded *rand.Rand", qualified)
	}
	switch qualified {
	case "maps.All", "maps.Keys", "maps.Values":
		if !f.sorted[name] {
			f.reportMapOrder(name)
		}
	}
}

func (f *finder) reportMapOrder(node ast.Node) {
	line := f.fset.Position(node.Pos()).Line
	if f.marked[line] {
		delete(f.marked, line)
		return
	}
	f.report(node, "map iteration order differs between runs: use slices.Sorted(maps.Keys(m)), "+
		"or, if the order is unobservable, explain why in a %s comment on the line above", mapOrderDirective)
}

// calledName returns the identifier of the called function, or nil if it has none.
func calledName(call *ast.CallExpr) *ast.Ident {
	function := ast.Unparen(call.Fun)
	if index, ok := function.(*ast.IndexExpr); ok {
		function = index.X
	}
	switch function := function.(type) {
	case *ast.SelectorExpr:
		return function.Sel
	case *ast.Ident:
		return function
	}
	return nil
}

// qualifiedName returns the package path and name of the package-level function that name refers
// to, or "".
func (f *finder) qualifiedName(name *ast.Ident) string {
	function, ok := f.info.Uses[name].(*types.Func)
	if !ok || function.Pkg() == nil || function.Signature().Recv() != nil {
		return ""
	}
	return function.Pkg().Path() + "." + function.Name()
}

// TestFindViolations checks the finder itself, because a broken finder would make the repository
// look clean.
func TestFindViolations(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		code string
		// want holds the prefixes of the expected violations.
		want []string
	}{
		{name: "clock", code: `import "time"; var _ = time.Now()`, want: []string{"time.Now"}},
		{
			name: "clock with a renamed import",
			code: `import clock "time"; var _ = clock.Now`,
			want: []string{"time.Now"},
		},
		{name: "values of package time", code: `import "time"; var _ = time.Second.Seconds()`, want: nil},
		{
			name: "a method of the same name",
			code: `type s struct{}; func (s) Now() {}; func f(x s) { x.Now() }`,
			want: nil,
		},
		{
			name: "deadline",
			code: `import "context"; var _, _ = context.WithTimeout(nil, 0)`,
			want: []string{"context.WithTimeout"},
		},
		{name: "lock", code: `import "sync"; var _ sync.Mutex`, want: []string{"import of sync:"}},
		{
			name: "lock with a directive",
			code: "import \"sync\" //tidy:sync Pebble calls back\nvar _ sync.Mutex",
			want: nil,
		},
		{
			name: "sync directive on another import",
			code: "import \"time\" //tidy:sync old\nvar _ time.Time",
			want: []string{syncDirective + " on an import"},
		},
		{
			name: "sync directive without a reason",
			code: "import \"sync\" //tidy:sync\nvar _ sync.Mutex",
			want: []string{syncDirective + " without"},
		},
		{
			name: "global randomness",
			code: `import "math/rand/v2"; var _ = rand.IntN(2)`,
			want: []string{"math/rand/v2.IntN"},
		},
		{
			name: "generic global randomness",
			code: `import "math/rand/v2"; var _ = rand.N[int](2)`,
			want: []string{"math/rand/v2.N"},
		},
		{
			name: "seeded randomness",
			code: `import "math/rand/v2"; var _ = rand.New(rand.NewPCG(1, 2)).IntN(2)`,
			want: nil,
		},
		{name: "goroutine", code: `func f() { go f() }`, want: []string{"go statement"}},
		{
			name: "channel",
			code: `func f(c chan int) { c <- 1; <-c }`,
			want: []string{"channel type", "send", "receive"},
		},
		{
			name: "loop over a channel",
			code: `var c chan int; func f() { for range c {} }`,
			want: []string{"channel type", "loop over a channel"},
		},
		{name: "select", code: `func f() { select {} }`, want: []string{"select"}},
		{
			name: "loop over a map",
			code: `type m map[int]int; func f(x m) { for range x {} }`,
			want: []string{"map iteration order"},
		},
		{name: "loop over a slice", code: `func f(x []int) { for range x {} }`, want: nil},
		{
			name: "map loop with a directive",
			code: "func f(x map[int]int) (n int) {\n//tidy:maporder a sum\nfor _, v := range x { n += v }; return }",
			want: nil,
		},
		{
			name: "map directive without a reason",
			code: "func f(x map[int]int) {\n//tidy:maporder\nfor range x {}}",
			want: []string{mapOrderDirective + " without"},
		},
		{
			name: "unused map directive",
			code: "//tidy:maporder old\nvar _ int",
			want: []string{mapOrderDirective + " above"},
		},
		{
			name: "keys",
			code: `import ("maps"; "slices"); var _ = slices.Collect(maps.Keys(map[int]int{}))`,
			want: []string{"map iteration order"},
		},
		{
			name: "sorted keys",
			code: `import ("maps"; "slices"); var _ = slices.Sorted(maps.Keys(map[int]int{}))`,
			want: nil,
		},
	}
	fset := token.NewFileSet()
	imports := importer.ForCompiler(fset, "source", nil)
	for _, test := range tests {
		file, err := parser.ParseFile(fset, test.name, "package p; "+test.code, parser.ParseComments)
		require.NoError(t, err, test.name)
		info := newInfo()
		config := types.Config{Importer: imports}
		_, err = config.Check("checked", fset, []*ast.File{file}, info)
		require.NoError(t, err, test.name)
		found := findViolations(fset, info, file)
		require.Len(t, found, len(test.want), "%s: %v", test.name, found)
		for i, want := range test.want {
			require.True(t, strings.HasPrefix(found[i].text, want), "%s: found %q, want %q", test.name, found[i].text,
				want)
		}
	}
}
