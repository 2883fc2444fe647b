package lint_test

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

var (
	// violationFormatter matches the functions that format the text of a violation.
	violationFormatter = regexp.MustCompile(`(^|\.)([vV]iolat(e|ion)|[vV]erify|Fail|eventAt|eventNow|untimedEvent)$`)
	// bareObject matches a format that names a store or a region by a number.
	bareObject = regexp.MustCompile(`\b(s|store |node |region )%d`)
)

// TestViolationsMentionTheirObjects checks that no violation names a store or a region only in its text. Its
// report would then lack their faults, changes and log lines.
func TestViolationsMentionTheirObjects(t *testing.T) {
	t.Parallel()
	isBare := func(arg ast.Expr) bool { return bareObject.MatchString(types.ExprString(arg)) }
	for _, file := range load(t).sources {
		if file.test || file.nested {
			continue
		}
		for node := range ast.Preorder(file.syntax) {
			call, ok := node.(*ast.CallExpr)
			if ok && violationFormatter.MatchString(types.ExprString(call.Fun)) && slices.ContainsFunc(call.Args, isBare) {
				t.Errorf("%s: %s: pass phrase.Store or phrase.Region instead of a number", file.path, types.ExprString(call))
			}
		}
	}
}
