package toolchain

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOverlayFileNames checks the names by which a crashing process recognizes the overlay's code.
func TestOverlayFileNames(t *testing.T) {
	t.Parallel()
	require.NoError(t, fs.WalkDir(overlayFiles, addedRoot, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			require.Regexp(t, `^sim(_\w+)?\.go$`, path.Base(name))
		}
		return err
	}))
}

// conversionPattern matches the functions that can appear in the arguments of simKernel, because
// they cannot move the stack.
var conversionPattern = regexp.MustCompile(`^(uintptr|int64|len|min|unsafe\.\w+)$`)

// TestPointersAreConvertedInSystemCalls checks that the simulated kernel holds no pointer as an
// integer across a call. The stack may move at any call, and the real kernel would then read or
// overwrite freed memory, in rare runs only.
func TestPointersAreConvertedInSystemCalls(t *testing.T) {
	t.Parallel()
	names, err := fs.Glob(overlayFiles, addedRoot+"/syscall/*.go")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	files := token.NewFileSet()
	for _, name := range names {
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.PreorderStack(file, nil, func(n ast.Node, stack []ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || !strings.HasPrefix(types.ExprString(call), "uintptr(unsafe.Pointer(") {
				return true
			}
			outer, ok := stack[len(stack)-1].(*ast.CallExpr)
			if !ok || types.ExprString(outer.Fun) != "simKernel" {
				t.Errorf("%s: a pointer is converted outside the arguments of simKernel", files.Position(n.Pos()))
				return true
			}
			for n := range ast.Preorder(outer) {
				inner, ok := n.(*ast.CallExpr)
				if ok && inner != outer && !conversionPattern.MatchString(types.ExprString(inner.Fun)) {
					t.Errorf("%s: a function is called in the arguments of simKernel", files.Position(n.Pos()))
				}
			}
			return true
		})
	}
}
