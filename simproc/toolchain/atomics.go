package toolchain

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The compiler replaces a call such as atomic.AddInt64 with an instruction, so no edit of that function has
// any effect. Package sync/atomic therefore gets a wrapper for each of its functions, in which a goroutine can
// be preempted, and the overlay redirects the callers to those wrappers.
//
// The compiler's switch for intrinsics would also cover the module cache, but parts of crypto
// cannot work without intrinsics, and math/bits would be slow.

const (
	atomicPackage = "sync/atomic"
	// wrapperPrefix precedes the name of a function in that of its wrapper.
	wrapperPrefix = "Sim"
)

// atomicCallers lists the files of the standard library whose calls are redirected. The last one locks a
// descriptor, so it adds a point before and after each operation on a file or a socket.
var atomicCallers = []string{"sync/atomic/type.go", "sync/atomic/value.go", "internal/poll/fd_mutex.go"}

// atomicFunction describes a function of sync/atomic, without its first parameter, the address.
type atomicFunction struct {
	name string
	// operand is the type to which the address points. The other parameters have that type.
	operand    string
	parameters []string
	// result is a type, or "".
	result string
}

// atomicFunctions lists all functions of sync/atomic.
var atomicFunctions = func() (all []atomicFunction) {
	for _, suffix := range []string{"Int32", "Int64", "Uint32", "Uint64", "Uintptr", "Pointer"} {
		operand := strings.Replace(strings.ToLower(suffix), "pointer", "unsafe.Pointer", 1)
		add := func(operation, result string, parameters ...string) {
			all = append(all, atomicFunction{operation + suffix, operand, parameters, result})
		}
		add("Load", operand)
		add("Store", "", "value")
		add("Swap", operand, "value")
		add("CompareAndSwap", "bool", "old", "value")
		if suffix != "Pointer" {
			add("Add", operand, "delta")
			add("And", operand, "mask")
			add("Or", operand, "mask")
		}
	}
	return all
}()

// wrappersHeader begins the file with the wrappers.
const wrappersHeader = `package atomic

import "unsafe"

// simAtAtomic is the constant of the same name in the overlay of package runtime.
const simAtAtomic = 6

//go:linkname simPreempt runtime.simPreempt
func simPreempt(point int)
`

// atomicWrappers returns the source of the wrappers.
func atomicWrappers() []byte {
	source := []byte(wrappersHeader)
	for _, f := range atomicFunctions {
		parameters, arguments := "address *"+f.operand, "address"
		for _, name := range f.parameters {
			parameters += ", " + name + " " + f.operand
			arguments += ", " + name
		}
		call := f.name + "(" + arguments + ")"
		if f.result != "" {
			call = "return " + call
		}
		source = fmt.Appendf(source, "\nfunc %s(%s) %s {\n\tsimPreempt(simAtAtomic)\n\t%s\n}\n",
			wrapperPrefix+f.name, parameters, f.result, call)
	}
	return source
}

// redirectAtomics returns a source file in which each use of a function of sync/atomic names its wrapper. All
// lines keep their numbers. isInPackage is set for a file of sync/atomic itself. A file with a syntax error is
// returned unchanged, so that the compiler reports the error.
func redirectAtomics(source []byte, isInPackage bool) []byte {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, 0 /* mode */)
	if err != nil {
		return source
	}
	// The parser resolves each name that the file declares, such as a variable that hides the package.
	// A type check would be more exact, but would need the sources of all imports.
	isExternal := func(name *ast.Ident) bool { return name.Obj == nil }
	qualifiers := atomicQualifiers(file)
	var offsets []int
	redirect := func(name *ast.Ident) {
		if slices.ContainsFunc(atomicFunctions, func(f atomicFunction) bool { return f.name == name.Name }) {
			offsets = append(offsets, int(name.Pos()-file.FileStart))
		}
	}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.SelectorExpr:
			if name, ok := node.X.(*ast.Ident); ok && isExternal(name) && slices.Contains(qualifiers, name.Name) {
				redirect(node.Sel)
			}
		case *ast.CallExpr:
			needsNoQualifier := isInPackage || slices.Contains(qualifiers, ".")
			if name, ok := node.Fun.(*ast.Ident); ok && isExternal(name) && needsNoQualifier {
				redirect(name)
			}
		}
	}

	source = slices.Clone(source)
	slices.Sort(offsets)
	for _, offset := range slices.Backward(offsets) {
		source = slices.Insert(source, offset, []byte(wrapperPrefix)...)
	}
	return source
}

// atomicQualifiers returns the names under which a file imports sync/atomic.
func atomicQualifiers(file *ast.File) (names []string) {
	for _, spec := range file.Imports {
		if path, _ := strconv.Unquote(spec.Path.Value); path == atomicPackage { // the parser has checked it
			names = append(names, cmp.Or(spec.Name, ast.NewIdent("atomic")).Name)
		}
	}
	return names
}

// redirectProgram adds the files of some packages that redirectAtomics changes to c.
func redirectProgram(packages []Package, c *Changes) error {
	embedded := Embedded(packages)
	for _, p := range packages {
		// An overlay reaches the module cache only through a replace directive.
		isCached := strings.HasPrefix(p.Dir, c.moduleCache+string(filepath.Separator))
		isFixed := isCached && (!p.Downloaded() || embedded[c.moduleFile])
		if p.Standard || isFixed || !slices.Contains(p.Imports, atomicPackage) {
			continue
		}
		for _, name := range slices.Concat(p.GoFiles, p.CgoFiles) {
			path := filepath.Join(p.Dir, name)
			source, err := os.ReadFile(c.Source(path))
			if err != nil {
				return err
			}
			if embedded[path] || !bytes.Contains(source, []byte(atomicPackage)) {
				continue
			}
			if redirected := redirectAtomics(source, false /* isInPackage */); len(redirected) != len(source) {
				if err := c.Replace(p, name, redirected); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
