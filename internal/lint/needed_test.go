package lint_test

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
)

// apiName is an exported name of a supported package: a declaration at the top level, or a field or
// method of an exported type.
type apiName struct {
	object types.Object
	// owner is the type that has the field or method. It is nil at the top level.
	owner *types.TypeName
}

// String returns the name as a user would write it, such as "harness.Config.Seed".
func (n apiName) String() string {
	if n.owner == nil {
		return n.object.Pkg().Name() + "." + n.object.Name()
	}
	return n.object.Pkg().Name() + "." + n.owner.Name() + "." + n.object.Name()
}

// exportedNames returns the names of a package in alphabetical order, each type followed by its
// fields and methods.
func exportedNames(pkg *types.Package) (names []apiName) {
	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}
		names = append(names, apiName{object: object})
		if owner, ok := object.(*types.TypeName); ok {
			for _, member := range exportedMembers(owner.Type()) {
				names = append(names, apiName{object: member, owner: owner})
			}
		}
	}
	return names
}

// exportedMembers returns the exported fields and methods that a named type itself declares, sorted
// by name.
func exportedMembers(t types.Type) (members []types.Object) {
	named, ok := t.(*types.Named)
	if !ok {
		return nil
	}
	for method := range named.Methods() {
		members = append(members, method)
	}
	switch underlying := named.Underlying().(type) {
	case *types.Struct:
		for field := range underlying.Fields() {
			members = append(members, field)
		}
	case *types.Interface:
		for method := range underlying.ExplicitMethods() {
			members = append(members, method)
		}
	}
	slices.SortFunc(members, func(a, b types.Object) int { return strings.Compare(a.Name(), b.Name()) })
	return slices.DeleteFunc(members, func(member types.Object) bool { return !member.Exported() })
}

// needs finds the exported names that are needed outside their package. docs/reference/api.md
// states the rules.
type needs struct {
	repo *typedRepository
	// names holds the candidates, by the position of their declaration.
	names map[token.Pos]apiName
	// needed holds the positions of the needed names.
	needed map[token.Pos]bool
	// mentioned holds the positions of the fields and methods whose names occur in untyped code.
	// They are needed if their type is.
	mentioned map[token.Pos]bool
	// reflected holds the types that markReflected has visited.
	reflected map[types.Type]bool
	// interfaces holds the interfaces of the module and its imports, by the name of each method.
	interfaces map[string][]*types.Interface
	// concrete holds the module's named types, other than interfaces and those of tests.
	concrete []*types.Named
}

// unneededNames returns the exported names of the given packages that nothing needs. It omits the
// fields and methods of a type that it returns.
func unneededNames(repo *typedRepository, dirs []string) (unneeded []apiName) {
	n, all := newNeeds(repo, dirs)
	for _, checked := range slices.AppendSeq(slices.Clone(repo.tests), maps.Values(repo.packages)) {
		for _, file := range checked.files {
			n.markUses(file, checked.info)
		}
	}
	n.markMentions(all, "...")

	for count := -1; count < len(n.needed); {
		count = len(n.needed)
		for _, name := range all {
			if !n.needed[name.object.Pos()] && n.isImplied(name) {
				n.mark(name.object)
			}
		}
		for _, dir := range dirs {
			n.markRelated(repo.packages[dir])
		}
	}
	return slices.DeleteFunc(all, func(name apiName) bool {
		return n.needed[name.object.Pos()] || name.owner != nil && !n.needed[name.owner.Pos()]
	})
}

// newNeeds returns the exported names of the given packages, none of which is needed yet.
func newNeeds(repo *typedRepository, dirs []string) (n *needs, all []apiName) {
	n = &needs{
		repo:       repo,
		names:      map[token.Pos]apiName{},
		needed:     map[token.Pos]bool{},
		mentioned:  map[token.Pos]bool{},
		reflected:  map[types.Type]bool{},
		interfaces: map[string][]*types.Interface{},
	}
	for _, dir := range dirs {
		all = append(all, exportedNames(repo.packages[dir].pkg)...)
	}
	for _, name := range all {
		n.names[name.object.Pos()] = name
	}
	n.collectTypes()
	return n, all
}

// collectTypes fills n.interfaces and n.concrete.
func (n *needs) collectTypes() {
	seen := map[*types.Interface]bool{}
	add := func(t types.Type) {
		if methods, ok := t.Underlying().(*types.Interface); ok && !seen[methods] {
			seen[methods] = true
			for method := range methods.Methods() {
				n.interfaces[method.Name()] = append(n.interfaces[method.Name()], methods)
			}
		}
	}
	imports := map[*types.Package]bool{}
	for _, checked := range n.repo.packages {
		for _, typed := range checked.info.Types {
			if typed.IsType() {
				add(typed.Type)
			}
		}
		for _, imported := range checked.pkg.Imports() {
			imports[imported] = true
		}
		for _, t := range namedTypes(checked.pkg) {
			if !types.IsInterface(t) && t.TypeParams() == nil {
				n.concrete = append(n.concrete, t)
			}
		}
	}
	for imported := range imports {
		for _, t := range namedTypes(imported) {
			add(t)
		}
	}
}

// namedTypes returns the types that a package declares at the top level, without aliases.
func namedTypes(pkg *types.Package) (all []*types.Named) {
	for _, name := range pkg.Scope().Names() {
		if object, ok := pkg.Scope().Lookup(name).(*types.TypeName); ok && !object.IsAlias() {
			if named, ok := object.Type().(*types.Named); ok {
				all = append(all, named)
			}
		}
	}
	return all
}

// mark records that an object is needed, along with its owner and the types of its signature.
func (n *needs) mark(object types.Object) {
	name, ok := n.names[object.Pos()]
	if !ok || n.needed[object.Pos()] {
		return
	}
	n.needed[object.Pos()] = true
	if name.owner != nil {
		n.mark(name.owner)
	}
	t := name.object.Type()
	if _, isType := name.object.(*types.TypeName); isType && types.Unalias(t) == t {
		t = t.Underlying()
	}
	n.markType(t)
}

// markType marks the named types that occur in t. Fields are needed one by one.
func (n *needs) markType(t types.Type) {
	switch t := t.(type) {
	case *types.Alias:
		n.mark(t.Obj())
	case *types.Named:
		n.mark(t.Obj())
		for argument := range t.TypeArgs().Types() {
			n.markType(argument)
		}
	case *types.TypeParam:
		n.markType(t.Constraint())
	case *types.Signature:
		for _, variables := range []*types.Tuple{t.Params(), t.Results()} {
			for v := range variables.Variables() {
				n.markType(v.Type())
			}
		}
	case *types.Interface:
		for embedded := range t.EmbeddedTypes() {
			n.markType(embedded)
		}
		for method := range t.Methods() {
			n.mark(method)
		}
	case *types.Map:
		n.markType(t.Key())
		n.markType(t.Elem())
	case interface{ Elem() types.Type }:
		n.markType(t.Elem())
	}
}

// markUses marks the names that a file takes from other packages, or that an example uses. It also
// notes the values that reflection can reach.
func (n *needs) markUses(file goFile, info *types.Info) {
	isExample := strings.HasPrefix(path.Base(file.path), "example")
	use := func(object types.Object) {
		if object != nil && object.Pkg() != nil && (isExample || object.Pkg().Path() != module+"/"+file.pkg()) {
			n.mark(object)
		}
	}
	ast.Inspect(file.syntax, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.Ident:
			use(info.Uses[node])
		case *ast.CompositeLit:
			for _, field := range unkeyedFields(node, info) {
				use(field)
			}
		case *ast.CallExpr:
			if !file.test {
				n.markArguments(node, info)
			}
		}
		return true
	})
}

// unkeyedFields returns the fields that a struct literal sets without naming them.
func unkeyedFields(literal *ast.CompositeLit, info *types.Info) []*types.Var {
	t := info.TypeOf(literal)
	if t == nil || len(literal.Elts) == 0 {
		return nil
	}
	fields, isStruct := t.Underlying().(*types.Struct)
	if _, keyed := literal.Elts[0].(*ast.KeyValueExpr); keyed || !isStruct {
		return nil
	}
	return slices.Collect(fields.Fields())
}

// markArguments calls markReflected for each argument that a call passes as an any. That is how
// values reach encoders, templates and package fmt.
func (n *needs) markArguments(call *ast.CallExpr, info *types.Info) {
	signature, ok := info.TypeOf(call.Fun).(*types.Signature)
	if !ok || signature.Params().Len() == 0 {
		return
	}
	last := signature.Params().Len() - 1
	for i, argument := range call.Args {
		parameter := signature.Params().At(min(i, last)).Type()
		if rest, ok := parameter.(*types.Slice); ok && signature.Variadic() && i >= last {
			parameter = rest.Elem()
		}
		if methods, ok := types.Unalias(parameter).(*types.Interface); ok && methods.Empty() {
			n.markReflected(info.TypeOf(argument))
		}
	}
}

// markReflected adds t to n.reflected, with the types that its exported fields and its elements can
// have.
func (n *needs) markReflected(t types.Type) {
	if t == nil || n.reflected[t] {
		return
	}
	n.reflected[t] = true
	switch t := t.Underlying().(type) {
	case *types.Struct:
		n.reflected[t] = true
		for field := range t.Fields() {
			if field.Exported() || field.Embedded() {
				n.markReflected(field.Type())
			}
		}
	case *types.Map:
		n.markReflected(t.Key())
		n.markReflected(t.Elem())
	case interface{ Elem() types.Type }:
		n.markReflected(t.Elem())
	case *types.Interface:
		if t.NumMethods() == 0 || t.Method(0).Name() == "Error" {
			return
		}
		for _, candidate := range n.concrete {
			if implements(candidate, t) {
				n.markReflected(candidate)
			}
		}
	}
}

func implements(t types.Type, methods *types.Interface) bool {
	return types.Implements(types.NewPointer(t), methods)
}

var (
	// manualCode matches the Go blocks and the code spans of a Markdown page.
	manualCode = regexp.MustCompile("(?s)```go\n.*?```|```.*?```|`[^`]+`")
	// exportedWord matches an exported name after a dot or before a colon. It captures the lowercase
	// word before the dot, which may be a package, and the name in either position.
	exportedWord = regexp.MustCompile(`(?:\b([a-z]+))?\.([A-Z]\w*)|\b([A-Z]\w*):`)
)

// untypedCode returns the part of a file that refers to Go names without being type-checked, and
// whether it may name a field or method without naming its package.
func (n *needs) untypedCode(name string) (code string, anyPackage bool) {
	text := n.repo.texts[name]
	isChecked := func(f goFile) bool { return f.path == name }
	switch ext := path.Ext(name); {
	case ext == ".tmpl" || matches("cluster/simtest/bugs/...", name):
		return string(text), ext == ".tmpl"
	case ext == ".go" && !slices.ContainsFunc(n.repo.built[path.Dir(name)], isChecked):
		return string(text), false
	case ext == ".md" && isGuide(name):
		return strings.Join(manualCode.FindAllString(string(text), -1), "\n"), false
	}
	return "", false
}

// isGuide reports whether a page is written for users, who cannot use an unexported name.
func isGuide(page string) bool {
	forContributors := []string{
		"docs/decisions/...", "docs/ARCHITECTURE.md", "docs/TESTING.md", "CONTRIBUTING.md", "CHANGELOG.md",
	}
	return !matchesAny(forContributors, page)
}

// markMentions marks the names in guides, templates, planted bugs, and Go files that are built only
// by tests or on other platforms. It reads only the files that match one of the patterns.
func (n *needs) markMentions(all []apiName, patterns ...string) {
	byWord := map[string][]apiName{}
	for _, name := range all {
		byWord[name.object.Name()] = append(byWord[name.object.Name()], name)
	}
	for file := range n.repo.texts {
		if !matchesAny(patterns, file) {
			continue
		}
		code, anyPackage := n.untypedCode(file)
		words := exportedWord.FindAllStringSubmatch(code, -1)
		packages := map[string]bool{}
		for _, word := range words {
			packages[word[1]] = true
		}
		for _, word := range words {
			for _, name := range byWord[word[2]+word[3]] {
				pkg := name.object.Pkg().Name()
				if name.owner == nil && word[1] == pkg {
					n.mark(name.object)
				} else if name.owner != nil && (anyPackage || packages[pkg]) {
					n.mentioned[name.object.Pos()] = true
				}
			}
		}
	}
}

// calledByAssertion lists methods that libraries call through interfaces that they do not declare
// or that the module does not import.
var calledByAssertion = []string{"Is", "Unwrap", "MarshalText", "UnmarshalText", "JSONSchema", "JSONSchemaExtend"}

// isImplied reports whether a name is needed although no code outside its package spells it.
func (n *needs) isImplied(name apiName) bool {
	if name.owner != nil && !n.needed[name.owner.Pos()] {
		return false
	}
	if n.mentioned[name.object.Pos()] {
		return true
	}
	switch object := name.object.(type) {
	case *types.Const: // a member of an enumeration
		named, ok := object.Type().(*types.Named)
		return ok && n.needed[named.Obj().Pos()] && named.Obj().Pkg() == object.Pkg()
	case *types.TypeName: // an interface that another package implements
		methods, ok := object.Type().Underlying().(*types.Interface)
		return ok && !methods.Empty() && slices.ContainsFunc(n.concrete, func(t *types.Named) bool {
			return t.Obj().Pkg() != object.Pkg() && implements(t, methods)
		})
	case *types.Func: // a method that satisfies an interface
		return name.owner != nil && (slices.Contains(calledByAssertion, object.Name()) ||
			slices.ContainsFunc(n.interfaces[object.Name()], func(methods *types.Interface) bool {
				return implements(name.owner.Type(), methods)
			}))
	case *types.Var: // a field that promotes others, or that reflection reads
		if name.owner == nil {
			return false
		}
		fields := name.owner.Type().Underlying().(*types.Struct)
		return object.Embedded() || n.reflected[fields] || hasTags(fields)
	}
	return false
}

func hasTags(fields *types.Struct) bool {
	for i := range fields.NumFields() {
		if fields.Tag(i) != "" {
			return true
		}
	}
	return false
}

// errorName matches the name of an error variable or an error type.
var errorName = regexp.MustCompile(`\b(Err[A-Z]\w*|[A-Z]\w*Error)\b`)

// markRelated marks the enumerations that are in use, and the errors that the documentation of a
// needed name promises.
func (n *needs) markRelated(checked *checkedFiles) {
	scope := checked.pkg.Scope()
	markErrors := func(name *ast.Ident, doc *ast.CommentGroup) {
		if !n.needed[name.Pos()] {
			return
		}
		for _, word := range errorName.FindAllString(doc.Text(), -1) {
			if object := scope.Lookup(word); object != nil {
				n.mark(object)
			}
		}
	}
	for _, file := range checked.files {
		for _, decl := range file.syntax.Decls {
			if function, ok := decl.(*ast.FuncDecl); ok {
				markErrors(function.Name, function.Doc)
				continue
			}
			group := decl.(*ast.GenDecl)
			var values []types.Object
			for _, spec := range group.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					markErrors(spec.Name, group.Doc)
				case *ast.ValueSpec:
					for _, name := range spec.Names {
						if name.IsExported() {
							values = append(values, scope.Lookup(name.Name))
						}
					}
				}
			}
			n.markEnumeration(values)
		}
	}
}

// markEnumeration takes the constants or variables of one declaration, and marks those that have
// the same type as a needed one.
func (n *needs) markEnumeration(values []types.Object) {
	for _, value := range values {
		isSibling := func(other types.Object) bool {
			return n.needed[other.Pos()] && types.Identical(other.Type(), value.Type())
		}
		if slices.ContainsFunc(values, isSibling) {
			n.mark(value)
		}
	}
}

func TestUnneededNames(t *testing.T) {
	t.Parallel()
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	repo, err := loadRepository(fstest.MapFS{
		"lib/lib.go": file(`package lib
			type Color int
			const Red, Green Color = 0, 1
			type Options struct { Used, Unused int; Stored Stored }
			type Stored struct { Encoded int }
			type Result struct{}
			func (Result) Close() {}
			func (Result) Spare() {}
			type closer interface { Close() }
			var ErrPromised, ErrHidden = error(nil), 0
			// New returns ErrPromised.
			func New(o Options) Result { encode(o.Stored); return Result{} }
			func encode(any) {}
			type Hidden struct { Field int }
			func InExample() {}
			func InGuide() {}
			func InDecision() {}
			func InOwnTest() {}`),
		"lib/lib_test.go":     file(`package lib; func init() { InOwnTest() }`),
		"lib/example_test.go": file(`package lib; func Example() { InExample() }`),
		"app/app.go": file(`package app
			import "` + module + `/lib"
			var _, _ = lib.Red, lib.New(lib.Options{Used: lib.Options{}.Used})
			var _ = lib.Options{}.Stored`),
		"docs/guide.md":         file("Call `lib.InGuide`."),
		"docs/decisions/why.md": file("We added `lib.InDecision`."),
	})
	require.NoError(t, err)
	typed, err := checkRepository(repo)
	require.NoError(t, err)
	require.Empty(t, append(typed.packages["lib"].errs, typed.packages["app"].errs...))
	require.Equal(t,
		[]string{"lib.ErrHidden", "lib.Hidden", "lib.InDecision", "lib.InOwnTest", "lib.Options.Unused", "lib.Result.Spare"},
		xslices.Map(unneededNames(typed, []string{"lib"}), apiName.String))
}
