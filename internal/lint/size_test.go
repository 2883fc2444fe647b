package lint_test

import (
	"bytes"
	"go/ast"
	"maps"
	"slices"
	"testing"
)

// The limits do not count comment lines, and do not apply to tests and generated files.
const (
	fileLinesMax     = 370
	functionLinesMax = 70
)

// lengthExceptions is a ratchet of known violations and their lengths, which may only decrease.
// Keys are "path" for a file, and "path:Function" or "path:Type.Method" for a function.
var lengthExceptions = map[string]int{}

// countLines returns the number of lines in source that are not comments.
func countLines(source []byte) (n int) {
	for line := range bytes.Lines(source) {
		if !bytes.HasPrefix(bytes.TrimSpace(line), []byte("//")) {
			n++
		}
	}
	return n
}

// TestLengths checks the length limits of files and functions, except in tests and generated code.
// Each entry in lengthExceptions must match the current length exactly.
func TestLengths(t *testing.T) {
	t.Parallel()
	repo := load(t)
	used := make(map[string]bool)
	check := func(name string, lines, limit int) {
		exception, excepted := lengthExceptions[name]
		used[name] = true
		switch {
		case !excepted && lines > limit:
			t.Errorf("%s has %d lines (limit %d): split it by responsibility", name, lines, limit)
		case excepted && lines <= limit:
			t.Errorf("%s has %d lines, which is within the limit: remove it from lengthExceptions", name, lines)
		case excepted && lines > exception:
			t.Errorf("%s grew from %d to %d lines: split it by responsibility", name, exception, lines)
		case excepted && lines < exception:
			t.Errorf("%s now has %d lines: lower its entry in lengthExceptions from %d", name, lines, exception)
		}
	}
	for _, file := range repo.sources {
		if file.test || file.generated {
			continue
		}
		check(file.path, countLines(file.source), fileLinesMax)
		for _, declaration := range file.syntax.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok {
				start := repo.fset.Position(function.Pos()).Offset
				end := repo.fset.Position(function.End()).Offset
				lines := countLines(file.source[start:end])
				check(file.path+":"+functionName(function), lines, functionLinesMax)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(lengthExceptions)) {
		if !used[name] {
			t.Errorf("%s no longer exists: remove it from lengthExceptions", name)
		}
	}
}

// functionName returns "Function" or "Type.Method".
func functionName(function *ast.FuncDecl) string {
	if function.Recv == nil {
		return function.Name.Name
	}
	receiver := function.Recv.List[0].Type
	for {
		switch inner := receiver.(type) {
		case *ast.StarExpr:
			receiver = inner.X
		case *ast.IndexExpr:
			receiver = inner.X
		case *ast.IndexListExpr:
			receiver = inner.X
		case *ast.Ident:
			return inner.Name + "." + function.Name.Name
		default:
			panic("receiver is not a named type: " + function.Name.Name)
		}
	}
}
