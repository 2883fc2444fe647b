package lint_test

import (
	"bytes"
	"go/ast"
	"testing"
)

// functionLinesMax does not count comment lines. Files have no limit, because one topic belongs in
// one file.
const functionLinesMax = 70

// countLines returns the number of lines in source that are not comments.
func countLines(source []byte) (n int) {
	for line := range bytes.Lines(source) {
		if !bytes.HasPrefix(bytes.TrimSpace(line), []byte("//")) {
			n++
		}
	}
	return n
}

// TestLengths checks the length of functions, except in tests and generated code.
func TestLengths(t *testing.T) {
	t.Parallel()
	repo := load(t)
	for _, file := range repo.sources {
		if file.test || file.generated {
			continue
		}
		for _, declaration := range file.syntax.Decls {
			function, ok := declaration.(*ast.FuncDecl)
			if !ok {
				continue
			}
			start := repo.fset.Position(function.Pos()).Offset
			end := repo.fset.Position(function.End()).Offset
			if lines := countLines(file.source[start:end]); lines > functionLinesMax {
				t.Errorf("%s:%s has %d lines (limit %d): split it by responsibility",
					file.path, functionName(function), lines, functionLinesMax)
			}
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
