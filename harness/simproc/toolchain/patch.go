package toolchain

import (
	"bytes"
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
	before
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
	at   position
	// anchor lists identifiers. The edit matches the innermost statement that contains all of them.
	anchor string
	code   string
}

func (e edit) String() string {
	if e.anchor == "" {
		return fmt.Sprintf("%s in %s", e.decl, e.file)
	}
	return fmt.Sprintf("the statement with %q of %s in %s", e.anchor, e.decl, e.file)
}

// insertion is text to insert at a source offset.
type insertion struct {
	offset int
	text   string
}

// apply applies all edits of one file.
func apply(source []byte, edits []edit) ([]byte, error) {
	if strings.HasSuffix(edits[0].file, ".s") {
		return applyAssembly(source, edits)
	}
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, edits[0].file, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var insertions []insertion
	for _, e := range edits {
		found, err := locate(fset, file, e)
		if err != nil {
			return nil, err
		}
		insertions = append(insertions, found...)
	}
	slices.SortStableFunc(insertions, func(a, b insertion) int { return a.offset - b.offset })
	var out bytes.Buffer
	last := 0
	for _, i := range insertions {
		out.Write(source[last:i.offset])
		out.WriteString(i.text)
		last = i.offset
	}
	out.Write(source[last:])
	return out.Bytes(), nil
}

func locate(fset *token.FileSet, file *ast.File, e edit) ([]insertion, error) {
	offset := func(p token.Pos) int { return fset.Position(p).Offset }
	if e.at == field {
		fields, err := structType(file, e)
		if err != nil {
			return nil, err
		}
		return []insertion{{offset(fields.Closing), e.code + "\n"}}, nil
	}
	function, err := functionNamed(file, e)
	if err != nil {
		return nil, err
	}
	if e.at == entry {
		return []insertion{{offset(function.Body.Lbrace) + 1, " " + e.code + "; "}}, nil
	}
	found := innermostStatements(function.Body, strings.Fields(e.anchor))
	if len(found) != 1 {
		return nil, fmt.Errorf("%v matches %d times, want 1", e, len(found))
	}
	start, end := offset(found[0].Pos()), offset(found[0].End())
	switch e.at {
	case before:
		return []insertion{{start, e.code + "; "}}, nil
	case after:
		return []insertion{{end, "; " + e.code}}, nil
	default:
		return []insertion{{start, "if simOn { " + e.code + " } else { "}, {end, " }"}}, nil
	}
}

func functionNamed(file *ast.File, e edit) (*ast.FuncDecl, error) {
	var found []*ast.FuncDecl
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Body != nil && functionName(f) == e.decl {
			found = append(found, f)
		}
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("function %s is declared in %s %d times, want 1", e.decl, e.file, len(found))
	}
	return found[0], nil
}

// functionName returns "Function" or "Type.Method".
func functionName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	receiver := f.Recv.List[0].Type
	if pointer, ok := receiver.(*ast.StarExpr); ok {
		receiver = pointer.X
	}
	if name, ok := receiver.(*ast.Ident); ok {
		return name.Name + "." + f.Name.Name
	}
	return ""
}

func structType(file *ast.File, e edit) (*ast.FieldList, error) {
	for _, declaration := range file.Decls {
		general, ok := declaration.(*ast.GenDecl)
		if !ok {
			continue
		}
		for _, spec := range general.Specs {
			if t, ok := spec.(*ast.TypeSpec); ok && t.Name.Name == e.decl {
				if s, ok := t.Type.(*ast.StructType); ok {
					return s.Fields, nil
				}
			}
		}
	}
	return nil, fmt.Errorf("struct %s not found in %s", e.decl, e.file)
}

// innermostStatements returns the innermost statements that contain all the names.
func innermostStatements(body *ast.BlockStmt, names []string) []ast.Stmt {
	var found []ast.Stmt
	var search func(n ast.Node) bool // whether a statement was found in n
	search = func(n ast.Node) bool {
		any := false
		ast.Inspect(n, func(inner ast.Node) bool {
			list := statements(inner)
			if list == nil {
				return true
			}
			for _, s := range list {
				if !containsIdents(s, names) {
					continue
				}
				any = true
				if !search(s) {
					found = append(found, s)
				}
			}
			return false
		})
		return any
	}
	search(body)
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

func containsIdents(s ast.Stmt, names []string) bool {
	missing := slices.Clone(names)
	ast.Inspect(s, func(n ast.Node) bool {
		if name, ok := n.(*ast.Ident); ok {
			missing = slices.DeleteFunc(missing, func(m string) bool { return m == name.Name })
		}
		return true
	})
	return len(missing) == 0
}

// applyAssembly puts code before the only line of a function that starts with the instruction
// e.near.
func applyAssembly(source []byte, edits []edit) ([]byte, error) {
	lines := strings.SplitAfter(string(source), "\n")
	for _, e := range edits {
		var found []int
		in := false
		for i, line := range lines {
			if strings.HasPrefix(line, "TEXT") {
				in = strings.HasPrefix(line, "TEXT ·"+e.decl+"(SB)")
			}
			if in && strings.TrimSpace(line) == e.anchor {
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
