// Package guards finds the branches of the store's source that refuse or drop a request, a message,
// a command or an operator.
//
// A branch is the body of an if statement, or a case of a switch without a tag. It is a guard if
// one of these rules applies:
//
//  1. It returns an error, or a reason for a refusal.
//  2. It responds with an error: it calls a function such as failProposal, or sets a field such as
//     Error or Refused.
//  3. It returns false from a permission predicate, such as canRestore, or it exits because such a
//     predicate is false.
//  4. It returns from a handler without doing anything. A handler has a name such as onChunk or
//     applySplit, or takes a message and returns at most a pointer.
//
// A branch is not a guard if it only passes on the error or reason of a callee, evaluates a
// failpoint, or belongs to startup, configuration or a self-check. The rules use syntax and the
// naming conventions below, and no list of individual branches.
package guards

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// permissionVerb matches the first word of a permission predicate.
const permissionVerb = `([cC]an|[mM]ay|accepts|admit|allows)`

// The naming conventions on which the rules rely.
var (
	// guardedFile matches the files that may have guards, relative to the module's root.
	guardedFile = regexp.MustCompile(`^(system/store|system/mvcc|raft|pd)/.*\.go$`)
	// exemptFile matches tests, their helpers, and configuration.
	exemptFile = regexp.MustCompile(`(_test|config)\.go$|test/`)
	// exemptFunction matches the functions for startup and self-checks.
	exemptFunction = regexp.MustCompile(`^(New|[oO]pen|load|Twin|Check\w*Counts)([A-Z]|$)`)
	// exemptCondition matches propagation and failpoints.
	exemptCondition = regexp.MustCompile(
		`^[\w.]*([eE]rr|[rR]eason|errMsg) != (nil|"")$|^errors\.(Is|As)\([^|&]*$|^[\w.]*evalFailpoint\(`)
	// errorType matches the types of errors.
	errorType = regexp.MustCompile(`^error$|Error$`)
	// reasonName matches the functions and results whose string is the reason for a refusal.
	reasonName = regexp.MustCompile(`^([cC]heck|filter|exceeded)|[rR]eason$`)
	// refusingCall matches the functions that respond with an error.
	refusingCall = regexp.MustCompile(`(^|\.)(fail|refuse|[rR]eject|replyError)([A-Z]\w*)?$`)
	// refusingField matches the fields of a response that carry a refusal.
	refusingField = regexp.MustCompile(`(Errors?|Refused)$`)
	// predicateName matches permission predicates.
	predicateName = regexp.MustCompile(`^` + permissionVerb + `([A-Z]|$)|^is\w+able$`)
	// deniedCondition matches a condition that negates a permission predicate.
	deniedCondition = regexp.MustCompile(`!([\w.]+\.)?` + permissionVerb + `([A-Z]\w*)?\(`)
	// handlerName matches the functions that handle a message or a command.
	handlerName = regexp.MustCompile(`^(on|handle|apply|[sS]tep)([A-Z]|$)`)
	// messageType matches the types of messages and commands.
	messageType = regexp.MustCompile(`^\*.*(Message|Packet|Request|Response|Command|Query|Answer|Chunk|Ack)$`)
	// observingCall matches the functions that only report to observers.
	observingCall = regexp.MustCompile(`\.(record\w*State|Publish)$`)
)

// Span is a range of a source file. End is exclusive.
type Span struct{ Start, End token.Position }

// Contains reports whether a position is in s.
func (s Span) Contains(line, column int) bool {
	started := line > s.Start.Line || (line == s.Start.Line && column >= s.Start.Column)
	ended := line > s.End.Line || (line == s.End.Line && column >= s.End.Column)
	return started && !ended
}

// Guard is a branch that refuses or drops something.
type Guard struct {
	// Function is the name of the enclosing function.
	Function string
	// Text is the source of the condition, on one line.
	Text string
	// first is the position of the branch's first statement.
	first token.Position
}

// StartsIn reports whether the branch begins in a basic block.
func (g Guard) StartsIn(block Span) bool { return block.Contains(g.first.Line, g.first.Column) }

// Find returns the guards in the source of a file. The file's path is relative to the module's
// root. Only system/store, system/mvcc, raft, pd and their subpackages have guards.
func Find(file, source string) ([]Guard, error) {
	if !guardedFile.MatchString(file) || exemptFile.MatchString(file) {
		return nil, nil
	}
	f := finder{files: token.NewFileSet(), source: source}
	syntax, err := parser.ParseFile(f.files, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range syntax.Decls {
		d, ok := declaration.(*ast.FuncDecl)
		if ok && d.Body != nil && !exemptFunction.MatchString(d.Name.Name) {
			f.enclosing = d.Name.Name
			f.visit(function{name: d.Name.Name, signature: d.Type}, d.Body)
		}
	}
	return f.found, nil
}

// finder collects the guards of a file.
type finder struct {
	// files resolves positions.
	files *token.FileSet
	// source is the text of the file.
	source string
	// enclosing is the name of the declaration being visited.
	enclosing string
	// found lists the guards so far.
	found []Guard
}

// visit examines all branches in the body of fn.
func (f *finder) visit(fn function, body *ast.BlockStmt) {
	ast.Inspect(body, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncLit:
			f.visit(function{signature: n.Type}, n.Body)
			return false
		case *ast.IfStmt:
			f.examine(fn, n.Cond, n.Body.List)
		case *ast.SwitchStmt:
			for _, statement := range n.Body.List {
				clause := statement.(*ast.CaseClause)
				if n.Tag == nil && len(clause.List) == 1 {
					f.examine(fn, clause.List[0], clause.Body)
				}
			}
		}
		return true
	})
}

// examine records a branch of fn if it is a guard.
func (f *finder) examine(fn function, condition ast.Expr, body []ast.Stmt) {
	start := f.files.Position(condition.Pos()).Offset
	end := f.files.Position(condition.End()).Offset
	text := strings.Join(strings.Fields(f.source[start:end]), " ")
	if len(body) > 0 && !exemptCondition.MatchString(text) && fn.refuses(text, body) {
		f.found = append(f.found, Guard{Function: f.enclosing, Text: text, first: f.files.Position(body[0].Pos())})
	}
}

// function is a declared function or a function literal.
type function struct {
	// name is empty for a literal.
	name string
	// signature has the parameters and results.
	signature *ast.FuncType
}

// refuses reports whether one of the package's rules applies to a branch of fn.
func (fn function) refuses(condition string, body []ast.Stmt) bool {
	if slices.ContainsFunc(body, respondsWithError) {
		return true
	}
	switch exit := body[len(body)-1].(type) {
	case *ast.BranchStmt:
		return deniedCondition.MatchString(condition)
	case *ast.ReturnStmt:
		if deniedCondition.MatchString(condition) {
			return true
		}
		if len(exit.Results) > 0 && fn.isRefusal(exit.Results) {
			return true
		}
		idle := !slices.ContainsFunc(body[:len(body)-1], hasEffect)
		empty := len(exit.Results) == 0 || types.ExprString(exit.Results[0]) == "nil"
		return idle && empty && fn.isHandler()
	}
	return false
}

// isRefusal reports whether fn refuses by returning values.
func (fn function) isRefusal(values []ast.Expr) bool {
	if len(values) != fn.signature.Results.NumFields() {
		return false // a callee decides
	}
	results := fn.signature.Results.List
	result := results[len(results)-1]
	value := types.ExprString(values[len(values)-1])
	switch kind := types.ExprString(result.Type); kind {
	case "bool":
		return value == "false" && predicateName.MatchString(fn.name)
	case "string":
		named := len(result.Names) > 0 && reasonName.MatchString(result.Names[0].Name)
		return value != `""` && (named || reasonName.MatchString(fn.name))
	default:
		return value != "nil" && value != "err" && errorType.MatchString(kind)
	}
}

// isHandler reports whether fn handles a message or a command, and has no way to return a refusal.
func (fn function) isHandler() bool {
	if results := fn.signature.Results; results != nil {
		kind := types.ExprString(results.List[0].Type)
		if results.NumFields() > 1 || !strings.HasPrefix(kind, "*") || errorType.MatchString(kind) {
			return false
		}
	}
	takesMessage := slices.ContainsFunc(fn.signature.Params.List, func(p *ast.Field) bool {
		return messageType.MatchString(types.ExprString(p.Type))
	})
	return takesMessage || handlerName.MatchString(fn.name)
}

// respondsWithError reports whether a statement puts a refusal into a response, not counting its
// nested blocks.
func respondsWithError(statement ast.Stmt) bool {
	found := refusingCall.MatchString(callee(statement))
	ast.Inspect(statement, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.BlockStmt:
			return false
		case *ast.AssignStmt:
			found = found || refusingField.MatchString(types.ExprString(n.Lhs[0]))
		case *ast.KeyValueExpr:
			found = found || refusingField.MatchString(types.ExprString(n.Key))
		}
		return true
	})
	return found
}

// hasEffect reports whether a statement does more than report to observers.
func hasEffect(statement ast.Stmt) bool {
	return !observingCall.MatchString(callee(statement))
}

// callee returns the function that a call statement calls, or "" for any other statement.
func callee(statement ast.Stmt) string {
	if s, ok := statement.(*ast.ExprStmt); ok {
		if call, ok := s.X.(*ast.CallExpr); ok {
			return types.ExprString(call.Fun)
		}
	}
	return ""
}
