package main

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// switchSource is the package that the instrumented code calls.
//
//go:embed _switch/mutant.go
var switchSource []byte

// switchPackage is its path in the repository, where only the overlay has it.
const switchPackage = "internal/mutant"

// mutant is one change of the code.
type mutant struct {
	// id selects the mutant at run time. It is positive.
	id       int
	file     string
	line     int
	column   int
	function string
	// change is one of the constants below.
	change string
	// code is the condition or the statement.
	code string
}

// The changes that a mutant makes.
const (
	changeTrue  = "true"  // a condition is always true
	changeFalse = "false" // a condition is always false
	changeOmit  = "omit"  // a statement is omitted
	changeBound = "bound" // a comparison has the opposite result for equal operands
)

// description describes the mutant without its position.
func (m mutant) description() string { return fmt.Sprintf("%s: %s: %s", m.function, m.change, m.code) }

func (m mutant) String() string {
	return fmt.Sprintf("%s:%d:%d: %s", m.file, m.line, m.column, m.description())
}

// listMutants returns all mutants of the files.
func listMutants(files []string) ([]mutant, error) {
	_, all, err := instrumentFiles(files, nil /* selected */)
	return all, err
}

// instrumentFiles returns all mutants of the files, and the source of each file with the selected ones.
func instrumentFiles(files []string, selected []mutant) (sources map[string][]byte, all []mutant, err error) {
	isSelected := map[int]bool{}
	for _, m := range selected {
		isSelected[m.id] = true
	}
	sources = map[string][]byte{}
	for _, file := range files {
		source, err := os.ReadFile(filepath.Join(*root, file))
		if err != nil {
			return nil, nil, err
		}
		if sources[file], all, err = instrument(file, source, all, isSelected); err != nil {
			return nil, nil, err
		}
	}
	return sources, all, nil
}

// writeOverlay writes copies of the files with the selected mutants to the directory work, and returns
// the path of a file for `go build -overlay`. The mutants must come from listMutants(files).
func writeOverlay(files []string, selected []mutant, work string) (overlay string, err error) {
	sources, _, err := instrumentFiles(files, selected)
	if err != nil {
		return "", err
	}
	sources[switchPackage+"/mutant.go"] = switchSource
	replaced := map[string]string{}
	for file, source := range sources {
		path := filepath.Join(work, strings.ReplaceAll(file, "/", "-"))
		replaced[filepath.Join(*root, file)] = path
		if err := os.WriteFile(path, source, 0o644); err != nil {
			return "", err
		}
	}
	text, _ := json.Marshal(map[string]any{"Replace": replaced}) // cannot fail
	overlay = filepath.Join(work, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o644)
}

// instrumenter collects the insertions into one file. They add no lines, so stack traces stay true.
type instrumenter struct {
	file    string
	source  []byte
	fileSet *token.FileSet
	// function is the name of the current function.
	function string
	mutants  []mutant
	// isSelected is the set of the IDs of the mutants that need insertions.
	isSelected map[int]bool
	// wrapped is the set of the conditions for which mutants have already been added.
	wrapped    map[ast.Expr]bool
	insertions []insertion
}

// insertion is text to insert before a position.
type insertion struct {
	at   token.Pos
	text string
	// replaces is the number of bytes that text replaces.
	replaces int
	// order sorts the insertions at one position so that they nest: an outer node opens first and
	// closes last. It is the node's length, negated for the opening text. Opening and closing texts
	// never share a position.
	order int
}

// instrument appends all mutants of a file to earlier, and returns its source with the selected ones.
func instrument(
	file string, source []byte, earlier []mutant, isSelected map[int]bool,
) (_ []byte, all []mutant, err error) {
	in := &instrumenter{
		file:       file,
		source:     source,
		fileSet:    token.NewFileSet(),
		mutants:    earlier,
		isSelected: isSelected,
		wrapped:    map[ast.Expr]bool{},
	}
	syntax, err := parser.ParseFile(in.fileSet, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}
	for _, declaration := range syntax.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Body != nil {
			in.function = f.Name.Name
			ast.Inspect(f.Body, in.visit)
		}
	}
	if len(in.insertions) > 0 {
		text := `; import "ordeal/` + switchPackage + `"`
		in.insertions = append(in.insertions, insertion{at: syntax.Name.End(), text: text})
	}
	slices.SortStableFunc(in.insertions, func(a, b insertion) int { return cmp.Or(int(a.at-b.at), a.order-b.order) })
	source = slices.Clone(source)
	for _, i := range slices.Backward(in.insertions) {
		offset := in.fileSet.Position(i.at).Offset
		source = slices.Replace(source, offset, offset+i.replaces, []byte(i.text)...)
	}
	return source, in.mutants, nil
}

// visit adds the mutants of a node, and reports whether its children may have any.
func (in *instrumenter) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IfStmt:
		if in.onlyReturnsError(n) || in.isAssertion(n) {
			return false
		}
		in.mutateCondition(n.Cond)
	case *ast.SwitchStmt:
		for _, clause := range n.Body.List {
			for _, condition := range clause.(*ast.CaseClause).List {
				if n.Tag == nil {
					in.mutateCondition(condition)
				}
			}
		}
	case *ast.BinaryExpr:
		if n.Op.Precedence() <= token.EQL.Precedence() { // a comparison, && or ||
			in.mutateCondition(n)
		}
		in.mutateBound(n)
	case *ast.BlockStmt:
		in.mutateStatements(n.List)
	case *ast.CaseClause:
		in.mutateStatements(n.Body)
	}
	return true
}

// onlyReturnsError reports whether a statement merely passes an error on to the caller. Such a
// statement decides nothing about a verdict, so it gets no mutants.
func (in *instrumenter) onlyReturnsError(s *ast.IfStmt) bool {
	if in.text(s.Cond) != "err != nil" || len(s.Body.List) != 1 || s.Else != nil {
		return false
	}
	result, returns := s.Body.List[0].(*ast.ReturnStmt)
	return returns && strings.HasSuffix(strings.TrimSuffix(in.text(result), ")"), " err")
}

// isAssertion reports whether a statement does nothing but panic under a condition. Correct code cannot
// notice that it is gone, so it gets no mutants.
func (in *instrumenter) isAssertion(s *ast.IfStmt) bool {
	return len(s.Body.List) == 1 && s.Init == nil && s.Else == nil &&
		strings.HasPrefix(in.text(s.Body.List[0]), "panic(")
}

// mutateCondition adds two mutants for each operand of the condition's logical operators.
func (in *instrumenter) mutateCondition(e ast.Expr) {
	switch e := ast.Unparen(e).(type) {
	case *ast.UnaryExpr:
		if e.Op == token.NOT {
			in.mutateCondition(e.X)
			return
		}
	case *ast.BinaryExpr:
		if e.Op == token.LAND || e.Op == token.LOR {
			in.mutateCondition(e.X)
			in.mutateCondition(e.Y)
			return
		}
	}
	if e = ast.Unparen(e); in.wrapped[e] {
		return
	}
	in.wrapped[e] = true
	alwaysTrue, alwaysFalse := in.add(e, changeTrue), in.add(e, changeFalse)
	if in.isSelected[alwaysTrue] || in.isSelected[alwaysFalse] {
		in.wrap(e, fmt.Sprintf("mutant.Condition(%d, %d, ", alwaysTrue, alwaysFalse), ")")
	}
}

// mutateBound adds a mutant if e compares the order of its operands. It must follow mutateCondition,
// so that its call is the inner one.
func (in *instrumenter) mutateBound(e *ast.BinaryExpr) {
	if !slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, e.Op) {
		return
	}
	if id := in.add(e, changeBound); in.isSelected[id] {
		in.wrap(e, fmt.Sprintf("mutant.Compare(%d, ", id), ")")
		operator := e.Op.String()
		in.insertions = append(in.insertions,
			insertion{at: e.OpPos, text: fmt.Sprintf(", %q,", operator), replaces: len(operator)})
	}
}

// mutateStatements adds a mutant for each statement that can be omitted, unless it only prints.
func (in *instrumenter) mutateStatements(list []ast.Stmt) {
	for _, s := range list {
		switch s := s.(type) {
		case *ast.AssignStmt:
			if s.Tok == token.DEFINE {
				continue
			}
		case *ast.ExprStmt:
			if text := in.text(s); strings.Contains(text, ".Console.") || strings.HasPrefix(text, "panic(") {
				continue
			}
		case *ast.IncDecStmt:
		default:
			continue
		}
		if id := in.add(s, changeOmit); in.isSelected[id] {
			in.wrap(s, fmt.Sprintf("if mutant.Keeps(%d) { ", id), " }")
		}
	}
}

// add records a mutant of a node, and returns its ID.
func (in *instrumenter) add(n ast.Node, change string) int {
	position := in.fileSet.Position(n.Pos())
	m := mutant{
		id:       len(in.mutants) + 1,
		file:     in.file,
		line:     position.Line,
		column:   position.Column,
		function: in.function,
		change:   change,
		code:     in.text(n),
	}
	in.mutants = append(in.mutants, m)
	return m.id
}

// wrap inserts texts before and after a node.
func (in *instrumenter) wrap(n ast.Node, before, after string) {
	length := int(n.End() - n.Pos())
	in.insertions = append(in.insertions,
		insertion{at: n.Pos(), text: before, order: -length},
		insertion{at: n.End(), text: after, order: length})
}

// text returns the source of a node on one line.
func (in *instrumenter) text(n ast.Node) string {
	source := in.source[in.fileSet.Position(n.Pos()).Offset:in.fileSet.Position(n.End()).Offset]
	return strings.Join(strings.Fields(string(source)), " ")
}
