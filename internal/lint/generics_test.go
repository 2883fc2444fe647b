package lint_test

import (
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"ordeal/internal/xslices"
)

// largeGenerics lists the prefixes of the packages whose generic types have many methods.
var largeGenerics = []string{"github.com/cockroachdb/", "github.com/RaduBerinde/", "github.com/tidwall/btree"}

// instantiatedMethodsMax bounds the methods of all reachable instances of one of our own types. A small
// type is as costly as a large one if it has many instances, as event.Topic does.
const instantiatedMethodsMax = 80

// TestGenericTypesStayHidden keeps the build short. The compiler instantiates each generic type that
// is reachable from an imported name, even through unexported fields and methods. One method that
// takes Pebble's options has cost every importer of the engine a second.
func TestGenericTypesStayHidden(t *testing.T) {
	t.Parallel()
	repo := loadTypes(t)
	w := typeWalker{seen: map[*types.Named]bool{}, instances: map[*types.Named][]string{}}
	w.report = func(route []string) {
		t.Errorf("%s: hide the generic type behind an interface, or make the method a function",
			strings.Join(route, " > "))
	}
	var own []*types.Package
	for _, dir := range slices.Sorted(maps.Keys(repo.packages)) {
		own = append(own, repo.packages[dir].pkg)
		scope := repo.packages[dir].pkg.Scope()
		for _, name := range scope.Names() {
			if object := scope.Lookup(name); object.Exported() {
				w.walk(object.Type(), []string{dir})
			}
		}
	}
	for generic, instances := range w.instances {
		isOwn := slices.Contains(own, generic.Obj().Pkg())
		if n := len(xslices.SortedSet(instances)); isOwn && n*generic.NumMethods() > instantiatedMethodsMax {
			t.Errorf("%v has %d methods and %d reachable instances: make the methods functions",
				generic, generic.NumMethods(), n)
		}
	}
}

// typeWalker visits each named type that is reachable from the types that it is given, once.
type typeWalker struct {
	seen map[*types.Named]bool
	// instances lists the visited instances of each generic type.
	instances map[*types.Named][]string
	// report is called with the names that lead to an instance of one of largeGenerics.
	report func(route []string)
}

func (w typeWalker) walk(t types.Type, route []string) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		w.walkNamed(t, append(route, t.Obj().Name()))
	case *types.Struct:
		for field := range t.Fields() {
			w.walk(field.Type(), append(route, field.Name()))
		}
	case *types.Interface:
		for method := range t.Methods() {
			w.walk(method.Type(), append(route, method.Name()))
		}
	case *types.Signature:
		w.walk(t.Params(), route)
		w.walk(t.Results(), route)
	case *types.Tuple:
		for v := range t.Variables() {
			w.walk(v.Type(), route)
		}
	case *types.Map:
		w.walk(t.Key(), route)
		w.walk(t.Elem(), route)
	case interface{ Elem() types.Type }:
		w.walk(t.Elem(), route)
	}
}

func (w typeWalker) walkNamed(t *types.Named, route []string) {
	pkg := t.Obj().Pkg()
	if pkg == nil || w.seen[t] {
		return
	}
	w.seen[t] = true
	isLarge := slices.ContainsFunc(largeGenerics, func(prefix string) bool { return strings.HasPrefix(pkg.Path(), prefix) })
	if t.TypeArgs().Len() > 0 {
		w.instances[t.Origin()] = append(w.instances[t.Origin()], t.String())
		if isLarge {
			w.report(route)
		}
		return
	}
	w.walk(t.Underlying(), route)
	for method := range t.Methods() {
		w.walk(method.Type(), append(route, method.Name()))
	}
}
