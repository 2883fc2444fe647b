package build

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
	"strings"
)

// Constant is an integer or a duration in a Go program's source that a build makes adjustable. It
// lets runs vary a limit for which the server has no flag. It stands for every constant or variable
// with its name in every package with its name, including those that functions declare.
//
// It may instead be a field of a struct type. It then stands for the values of that field in all
// literals that name both the type and the field.
type Constant struct {
	// Package is the name in the package clause, not the import path.
	Package string
	// Name must be the only name in its declaration, and must have an explicit value. For a field, it
	// has the form STRUCT.FIELD.
	Name string
	// Type is the type that its uses require, such as uint64.
	Type string
	// Env names the environment variable that replaces the value, if it is set. It holds an
	// integer, or a duration such as 5ms.
	Env string
}

// constantsHook follows the package clause of a file that is added to each package with a Constant.
// It must compile with any version of Go in go.mod.
const constantsHook = `
import ("os"; "strconv"; "time")

func ordealSetting(env string, original int64) int64 {
	text := os.Getenv(env)
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n
	} else if d, err := time.ParseDuration(text); err == nil {
		return int64(d)
	} else if text != "" {
		panic(env + "=" + text + ": want an integer or a duration")
	}
	return original
}
`

// adjustConstants returns a source file of the named package in which the constants are adjustable,
// or nil if it has none. Line numbers do not change.
func adjustConstants(text []byte, pkg string, constants []Constant) []byte {
	mentioned := func(c Constant) bool {
		if _, field, isField := strings.Cut(c.Name, "."); isField {
			return bytes.Contains(text, []byte(field)) // other packages may have literals too
		}
		return c.Package == pkg && bytes.Contains(text, []byte(c.Name))
	}
	if !slices.ContainsFunc(constants, mentioned) {
		return nil
	}
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil // the compiler reports it
	}

	insertions := map[token.Pos]string{}
	for node := range ast.Preorder(file) {
		for _, c := range constants {
			switch node := node.(type) {
			case *ast.GenDecl:
				c.adjustDeclaration(node, pkg, insertions)
			case *ast.CompositeLit:
				c.adjustLiteral(node, pkg, insertions)
			}
		}
	}
	if len(insertions) == 0 {
		return nil
	}

	text = slices.Clone(text)
	// Insert from the end, so that the earlier positions stay valid.
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(insertions))) {
		text = slices.Insert(text, int(at-file.FileStart), []byte(insertions[at])...)
	}
	return text
}

// adjustDeclaration adds the insertions that rename c, if decl in the package pkg declares it, and that
// declare a variable with the original name.
//
// For example, with the type int and the variable SIZE, "const size = 64" becomes these
// declarations, on one line:
//
//	const ordeal_size = 64
//	var size = int(ordealSetting("SIZE", int64(ordeal_size)))
//	var _ = size
func (c Constant) adjustDeclaration(decl *ast.GenDecl, pkg string, insertions map[token.Pos]string) {
	for _, s := range decl.Specs {
		spec, ok := s.(*ast.ValueSpec)
		if ok && len(spec.Values) == 1 && c.Package == pkg && c.Name == spec.Names[0].Name {
			const variable = "; var %s = %s(ordealSetting(%q, int64(ordeal_%[1]s))); var _ = %[1]s"
			insertions[spec.Pos()] = "ordeal_"
			insertions[decl.End()] += fmt.Sprintf(variable, c.Name, c.Type, c.Env)
		}
	}
}

// adjustLiteral adds the insertions that replace the value of c, if it is a field that a literal in the
// package pkg sets.
//
// For example, with the type int and the variable SIZE, "Config{Size: 64}" becomes:
//
//	Config{Size: int(ordealSetting("SIZE", int64(64)))}
func (c Constant) adjustLiteral(literal *ast.CompositeLit, pkg string, insertions map[token.Pos]string) {
	var typeName string
	switch t := literal.Type.(type) {
	case *ast.Ident:
		typeName = pkg + "." + t.Name
	case *ast.SelectorExpr:
		typeName = fmt.Sprint(t.X, ".", t.Sel)
	}
	for _, element := range literal.Elts {
		pair, ok := element.(*ast.KeyValueExpr)
		if !ok {
			continue
		}
		if key, ok := pair.Key.(*ast.Ident); ok && typeName+"."+key.Name == c.Package+"."+c.Name {
			insertions[pair.Value.Pos()] += fmt.Sprintf("%s(ordealSetting(%q, int64(", c.Type, c.Env)
			insertions[pair.Value.End()] += ")))"
		}
	}
}
