package runner

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/xslices"
)

// A guard is a branch that refuses a request, a message, a command or an operator. Guards are found
// in the syntax, so a new one needs no registration. A branch is a guard if it ends its function, and
//
//   - returns an error or a reason, or calls a function that rejects something; or
//   - does nothing else, in a function that handles an input or permits an action.
//
// A branch that only passes on an error is no guard. Neither are the checks of a node's configuration
// and of the files that it loads, since those are not decisions of a running cluster.
var (
	// guardedFile matches the files whose guards are listed.
	guardedFile = regexp.MustCompile(`^(system/store|system/mvcc|raft|pd)/`)
	// refusalType matches the types and names of results that describe a refusal.
	refusalType = regexp.MustCompile(`([eE]rror|reason)$`)
	// refusalCall matches the functions that report a refusal.
	refusalCall = regexp.MustCompile(`(^|\.)(fail|reject|refuse|decline)\w*$|Error$`)
	// handlerName matches the functions that handle an input.
	handlerName = regexp.MustCompile(`^(on|handle|apply|propose|receive|[sS]tep)([A-Z]|$)`)
	// permissionName matches the predicates that permit an action.
	permissionName = regexp.MustCompile(`^([cC]an|[mM]ay|[aA]ccepts?|[aA]llows|[aA]dmits?)([A-Z]|$)`)
	// startupName matches the functions, with their receivers, that check a configuration or load files.
	startupName = regexp.MustCompile(`Config\.|(^|\.)(New|[oO]pen|[lL]oad)\w*$`)
	// propagation matches the conditions under which an error is passed on.
	propagation = regexp.MustCompile(`^(\w*[eE]rr|e|reason) != (nil|"")$`)
)

// guard describes a guard of a source file.
type guard struct {
	// function is the name of the enclosing function, with its receiver's type.
	function string
	// condition is the condition under which the guard refuses.
	condition string
	// body is the position of the first statement of the branch.
	body token.Position
}

// findGuards returns the guards of a Go source file, in order.
func findGuards(source string) (all []guard, err error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "", source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok || startupName.MatchString(qualifiedName(f)) {
			continue
		}
		eachBranch(f.Type, f.Body, func(signature *ast.FuncType, conditions []ast.Expr, body []ast.Stmt) {
			condition := strings.Join(xslices.Map(conditions, types.ExprString), ", ")
			if len(body) > 0 && !propagation.MatchString(condition) && refuses(f.Name.Name, signature, body) {
				position := files.Position(body[0].Pos())
				all = append(all, guard{function: qualifiedName(f), condition: condition, body: position})
			}
		})
	}
	return all, nil
}

// qualifiedName returns a name such as "merges.prepareMerge".
func qualifiedName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}

// eachBranch calls visit for each if statement, and each case of a switch without a tag. It passes the
// signature of the innermost function.
func eachBranch(signature *ast.FuncType, block *ast.BlockStmt, visit func(*ast.FuncType, []ast.Expr, []ast.Stmt)) {
	ast.Inspect(block, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncLit:
			eachBranch(n.Type, n.Body, visit)
			return false
		case *ast.IfStmt:
			visit(signature, []ast.Expr{n.Cond}, n.Body.List)
		case *ast.SwitchStmt:
			for _, statement := range n.Body.List {
				if c := statement.(*ast.CaseClause); n.Tag == nil && c.List != nil {
					visit(signature, c.List, c.Body)
				}
			}
		}
		return true
	})
}

// refuses reports whether a branch of the named function is a refusal. body must not be empty.
func refuses(function string, signature *ast.FuncType, body []ast.Stmt) bool {
	if slices.ContainsFunc(body, reportsRefusal) {
		return true
	}
	exit, ok := body[len(body)-1].(*ast.ReturnStmt)
	if !ok {
		return false
	}
	if len(exit.Results) == 0 {
		return len(body) == 1 && handlerName.MatchString(function)
	}

	value := types.ExprString(exit.Results[len(exit.Results)-1])
	if value == "false" {
		return permissionName.MatchString(function) || handlerName.MatchString(function)
	}
	result := signature.Results.List[len(signature.Results.List)-1]
	isRefusal := refusalType.MatchString(types.ExprString(result.Type)) ||
		(len(result.Names) > 0 && refusalType.MatchString(result.Names[0].Name))
	return isRefusal && !slices.Contains([]string{"nil", `""`, "err"}, value)
}

// reportsRefusal reports whether a statement is a call that reports a refusal.
func reportsRefusal(statement ast.Stmt) bool {
	expression, ok := statement.(*ast.ExprStmt)
	if !ok {
		return false
	}
	call, ok := expression.X.(*ast.CallExpr)
	return ok && refusalCall.MatchString(types.ExprString(call.Fun))
}
