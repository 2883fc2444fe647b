package lint_test

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
)

const knobsPackage = "cluster/simtest/internal/knobs"

// TestDifferencesOfSimulatedNodesAreListed reads the source instead of comparing configurations,
// because the simulator could set a field only after some rare fault.
func TestDifferencesOfSimulatedNodesAreListed(t *testing.T) {
	t.Parallel()
	repo := loadTypes(t)
	fields := nodeFields(repo)
	daemon := repo.packages["cluster/daemon"]

	simulator := map[string]bool{}
	for path, pkg := range repo.packages {
		isSimulator := strings.HasPrefix(path, "cluster/internal/sim") || strings.HasPrefix(path, "cluster/simtest")
		if isSimulator && path != knobsPackage {
			maps.Copy(simulator, assignedFields(pkg, fields))
		}
	}
	knobs := assignedFields(repo.packages[knobsPackage], fields)
	shared := assignedFields(repo.packages["cluster"], fields)
	onlyReal := assignedFields(daemon, fields)
	maps.DeleteFunc(onlyReal, func(name string, _ bool) bool { return simulator[name] || knobs[name] || shared[name] })

	for section, found := range map[string]map[string]bool{
		"Fields that the simulator sets":  simulator,
		"Fields that only real nodes set": onlyReal,
		"Work that only real nodes do":    procNames(daemon),
	} {
		t.Run(section, func(t *testing.T) {
			listed := testutil.Differences(t, ".", section)
			require.Equal(t, slices.Sorted(maps.Keys(listed)), slices.Sorted(maps.Keys(found)),
				"remove the difference, or give its reason in %s", testutil.DifferencesPage)
		})
	}
}

// TestClustersUseNewNode checks that no cluster creates a store or a member of PD in another way.
func TestClustersUseNewNode(t *testing.T) {
	t.Parallel()
	repo := loadTypes(t)
	constructors := []types.Object{
		repo.packages["system/store"].pkg.Scope().Lookup("New"),
		repo.packages["pd"].pkg.Scope().Lookup("New"),
	}
	var callers []string
	for path, pkg := range repo.packages {
		for _, used := range pkg.info.Uses {
			if slices.Contains(constructors, used) && used.Pkg() != pkg.pkg {
				callers = append(callers, path)
			}
		}
	}
	// The last two run a single member among mocks.
	require.ElementsMatch(t, []string{"cluster", "cluster/internal/apiclient", "cluster/internal/pdcheck"},
		slices.Compact(callers))
}

// steppers lists the packages and files that may call an actor's Step. Any other would be a further
// simulator, with a network, timers and faults of its own.
var steppers = []string{
	"world/sim", "world/real",
	"cluster/internal/pdcheck/stepper.go", // mock stores reach states that no cluster does
	"cluster/internal/sim/disk_copy.go",   // delivers one packet to a node on a copy of a disk
}

// TestOnlyWorldsStepActors exempts tests, and the Step of an actor that wraps another.
func TestOnlyWorldsStepActors(t *testing.T) {
	t.Parallel()
	repo := loadTypes(t)
	step, _, _ := types.LookupFieldOrMethod(repo.packages["world"].pkg.Scope().Lookup("Actor").Type(), false, nil, "Step")
	callers := map[string]bool{}
	for path, pkg := range repo.packages {
		for _, file := range pkg.files {
			ast.Inspect(file.syntax, func(node ast.Node) bool {
				if name, ok := node.(*ast.Ident); ok && name.Name == "Step" {
					if used := pkg.info.Uses[name]; used != nil && types.Identical(used.Type(), step.Type()) {
						callers[cmp.Or(xslices.Find(steppers, func(s string) bool { return s == path }), file.path)] = true
					}
				}
				function, ok := node.(*ast.FuncDecl)
				return !ok || function.Name.Name != "Step"
			})
		}
	}
	require.ElementsMatch(t, steppers, slices.Collect(maps.Keys(callers)), "run actors on world/sim")
}

// nodeFields returns the fields of the configurations of nodes, with names such as "pd.Join".
func nodeFields(repo *typedRepository) map[types.Object]string {
	names := map[types.Object]string{}
	for _, path := range []string{"cluster", "system/store", "pd"} {
		pkg := repo.packages[path].pkg
		addFields(names, pkg.Name(), pkg.Scope().Lookup("Config").Type())
	}
	return names
}

// addFields adds the fields of a struct to names, including those that it promotes.
func addFields(names map[types.Object]string, prefix string, config types.Type) {
	for field := range config.Underlying().(*types.Struct).Fields() {
		names[field] = prefix + "." + field.Name()
		if field.Embedded() {
			addFields(names, prefix, field.Type())
		}
	}
}

// assignedFields returns the names of the fields that a package assigns, initializes or takes the
// address of. A write to a part of a field counts for the field.
func assignedFields(pkg *typedPackage, fields map[types.Object]string) map[string]bool {
	assigned := map[string]bool{}
	record := func(target ast.Expr) {
		for node := range ast.Preorder(target) {
			if name, ok := node.(*ast.Ident); ok && fields[pkg.info.Uses[name]] != "" {
				assigned[fields[pkg.info.Uses[name]]] = true
			}
		}
	}
	for _, file := range pkg.files {
		for node := range ast.Preorder(file.syntax) {
			switch node := node.(type) {
			case *ast.AssignStmt:
				for _, target := range node.Lhs {
					record(target)
				}
			case *ast.IncDecStmt:
				record(node.X)
			case *ast.KeyValueExpr:
				record(node.Key)
			case *ast.UnaryExpr:
				if _, isField := node.X.(*ast.SelectorExpr); isField && node.Op == token.AND {
					record(node.X)
				}
			}
		}
	}
	// These only lead to the fields of the other two configurations.
	delete(assigned, "cluster.Store")
	delete(assigned, "cluster.PD")
	return assigned
}

// procNames returns the names of the procs that a package starts with World.Go.
func procNames(pkg *typedPackage) map[string]bool {
	names := map[string]bool{}
	for _, file := range pkg.files {
		for node := range ast.Preorder(file.syntax) {
			call, ok := node.(*ast.CallExpr)
			if ok && len(call.Args) == 3 && strings.HasSuffix(types.ExprString(call.Fun), ".Go") {
				names[strings.Trim(types.ExprString(call.Args[1]), `"`)] = true
			}
		}
	}
	return names
}
