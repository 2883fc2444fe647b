package toolchain

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// position specifies where an edit inserts its code, relative to the matched statement.
type position int

const (
	// entry puts code before the first statement of a function.
	entry position = iota
	// before puts code before the matched statement.
	before
	// after puts code after the matched statement.
	after
	// instead runs code in place of the statement when the simulation is on.
	instead
	// field appends a struct field. It must be last, because compiled packages depend on the
	// offsets of the existing fields.
	field
)

// An edit is one patch to a source file of Go's standard library. It matches by syntax, so that it
// applies to several Go versions. The inserted code stays on one line, so that stack traces keep
// their line numbers.
type edit struct {
	// file is relative to GOROOT/src.
	file string
	// decl is the function ("rand", "netFD.Read") or the type.
	decl string
	// at is the position of the code in decl.
	at position
	// anchor lists identifiers. The edit matches the innermost statement that contains all of them.
	// In an assembly file, it is the whole line.
	anchor string
	// code is the text to insert.
	code string
	// effect names the probe in testdata/effects whose output depends on the edit.
	effect string
}

// String describes the target of the edit, for error messages.
func (e edit) String() string {
	if e.anchor == "" {
		return fmt.Sprintf("%s in %s", e.decl, e.file)
	}
	return fmt.Sprintf("the statement with %q of %s in %s", e.anchor, e.decl, e.file)
}

// insertion is text to insert at a source offset.
type insertion struct {
	// offset is in bytes, and refers to the source before any insertion.
	offset int
	text   string
}

// apply applies all edits of one file. edits must not be empty. An edit that does not match exactly
// once is an error. Insertions at the same offset appear in the order of their edits. source is not
// modified.
func apply(source []byte, edits []edit) ([]byte, error) {
	if strings.HasSuffix(edits[0].file, ".s") {
		return applyAssembly(source, edits)
	}
	file, err := parser.ParseFile(token.NewFileSet(), edits[0].file, source,
		parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var insertions []insertion
	for _, e := range edits {
		found, err := locate(file, e)
		if err != nil {
			return nil, err
		}
		insertions = append(insertions, found...)
	}
	slices.SortStableFunc(insertions, func(a, b insertion) int { return a.offset - b.offset })
	source = slices.Clone(source)
	// Insert from the end, so that the remaining offsets stay valid.
	for _, i := range slices.Backward(insertions) {
		source = slices.Insert(source, i.offset, []byte(i.text)...)
	}
	return source, nil
}

// locate returns the insertions that implement an edit: two for instead, which wraps the statement
// in an else branch, and otherwise one.
func locate(file *ast.File, e edit) ([]insertion, error) {
	offset := func(p token.Pos) int { return int(p - file.FileStart) }
	if e.at == field {
		for n := range ast.Preorder(file) {
			if t, ok := n.(*ast.TypeSpec); ok && t.Name.Name == e.decl {
				if s, ok := t.Type.(*ast.StructType); ok {
					return []insertion{{offset: offset(s.Fields.Closing), text: e.code + "\n"}}, nil
				}
			}
		}
		return nil, fmt.Errorf("struct %s not found in %s", e.decl, e.file)
	}

	var functions []*ast.FuncDecl
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Body != nil && functionName(f) == e.decl {
			functions = append(functions, f)
		}
	}
	if len(functions) != 1 {
		return nil, fmt.Errorf("function %s is declared in %s %d times, want 1", e.decl, e.file, len(functions))
	}
	if e.at == entry {
		return []insertion{{offset: offset(functions[0].Body.Lbrace) + 1, text: " " + e.code + "; "}}, nil
	}

	found := innermostStatements(functions[0].Body, strings.Fields(e.anchor))
	if len(found) != 1 {
		return nil, fmt.Errorf("%v matches %d times, want 1", e, len(found))
	}
	start := offset(found[0].Pos())
	end := offset(found[0].End())
	switch e.at {
	case before:
		return []insertion{{offset: start, text: e.code + "; "}}, nil
	case after:
		return []insertion{{offset: end, text: "; " + e.code}}, nil
	default: // instead
		return []insertion{
			{offset: start, text: "if simOn { " + e.code + " } else { "},
			{offset: end, text: " }"},
		}, nil
	}
}

// functionName returns "Function" or "Type.Method". The type has no pointer or type parameters,
// which is the form of edit.decl.
func functionName(f *ast.FuncDecl) string {
	if f.Recv != nil {
		for n := range ast.Preorder(f.Recv.List[0].Type) {
			if receiver, ok := n.(*ast.Ident); ok {
				return receiver.Name + "." + f.Name.Name
			}
		}
	}
	return f.Name.Name
}

// innermostStatements returns the innermost statements that contain all the names. Only the
// statements of blocks and clauses count, since code cannot be inserted next to one in the header
// of an if or a for.
func innermostStatements(n ast.Node, names []string) (found []ast.Stmt) {
	ast.Inspect(n, func(n ast.Node) bool {
		list := statements(n)
		for _, s := range list {
			if inner := innermostStatements(s, names); inner != nil {
				found = append(found, inner...)
			} else if containsIdents(s, names) {
				found = append(found, s)
			}
		}
		return list == nil // the recursion above has already searched the statements
	})
	return found
}

// statements returns the statements of a block or case clause.
func statements(n ast.Node) []ast.Stmt {
	switch n := n.(type) {
	case *ast.BlockStmt:
		return n.List
	case *ast.CaseClause:
		return n.Body
	case *ast.CommClause:
		return n.Body
	}
	return nil
}

// containsIdents reports whether each of the names occurs as an identifier in s.
func containsIdents(s ast.Stmt, names []string) bool {
	missing := slices.Clone(names)
	for n := range ast.Preorder(s) {
		if name, ok := n.(*ast.Ident); ok {
			missing = slices.DeleteFunc(missing, func(m string) bool { return m == name.Name })
		}
	}
	return len(missing) == 0
}

// applyAssembly puts code at the entry of a function, or before its only line that equals the edit's
// anchor. The comparison ignores indentation. A function extends to the next TEXT directive.
func applyAssembly(source []byte, edits []edit) ([]byte, error) {
	lines := strings.SplitAfter(string(source), "\n")
	for _, e := range edits {
		var found []int
		inFunction := false
		for i, line := range lines {
			if strings.HasPrefix(line, "TEXT") {
				inFunction = strings.Contains(line, "·"+e.decl+"(SB)")
				if inFunction && e.at == entry {
					found = append(found, i+1)
				}
			} else if inFunction && e.at == before && strings.TrimSpace(line) == e.anchor {
				found = append(found, i)
			}
		}
		if len(found) != 1 {
			return nil, fmt.Errorf("%v matches %d times, want 1", e, len(found))
		}
		lines[found[0]] = e.code + lines[found[0]]
	}
	return []byte(strings.Join(lines, "")), nil
}
