package build

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"slices"
)

// Constant is an integer or a duration in a Go program's source that a build makes adjustable. If
// the environment variable Env is set, its value replaces that of every constant or variable with
// this name in a package with this name, including those that functions declare. Type is the type
// that its uses require, such as uint64.
type Constant struct{ Package, Name, Type, Env string }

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
// or nil if it declares none. Each declaration is renamed, and followed by a variable with the original
// name. Line numbers do not change.
func adjustConstants(text []byte, pkg string, constants []Constant) []byte {
	if !slices.ContainsFunc(constants, func(c Constant) bool { return c.Package == pkg && bytes.Contains(text, []byte(c.Name)) }) {
		return nil
	}
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil // the compiler reports it
	}
	insertions := map[token.Pos]string{}
	for node := range ast.Preorder(file) {
		decl, ok := node.(*ast.GenDecl)
		for i := 0; ok && i < len(decl.Specs); i++ {
			spec, isValue := decl.Specs[i].(*ast.ValueSpec)
			for _, c := range constants {
				if isValue && len(spec.Values) == 1 && c.Package == pkg && c.Name == spec.Names[0].Name {
					insertions[spec.Pos()] = "ordeal_"
					insertions[decl.End()] += fmt.Sprintf("; var %s = %s(ordealSetting(%q, int64(ordeal_%[1]s))); var _ = %[1]s", c.Name, c.Type, c.Env)
				}
			}
		}
	}
	if len(insertions) == 0 {
		return nil
	}
	text = slices.Clone(text)
	for _, at := range slices.Backward(slices.Sorted(maps.Keys(insertions))) {
		text = slices.Insert(text, int(at-file.FileStart), []byte(insertions[at])...)
	}
	return text
}
