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

	"ordeal/internal/xslices"
)

const knobsPackage = "cluster/simtest/internal/knobs"

// Real and simulated nodes both come from cluster.NewNode. The lists below show how its arguments
// differ, and therefore what a simulated run does not test. The simulator may observe a node, inject
// faults and use smaller sizes. It must not give a node any knowledge that a real one cannot have.
//
// There are three further differences. cluster/simtest/internal/knobs/daemon_test.go lists those of
// the default settings, and internal/kv/engine/options_test.go those of the disks. Finally, a real turn
// handles its due timers before its messages, whereas a simulated turn keeps the order of their
// arrival, and so has both orders.

// simulatorFields lists the fields of cluster.Config, store.Config and pd.Config that the simulator
// assigns, other than the settings that a seed chooses.
var simulatorFields = []string{
	// Checks and logs observe the node. A real node publishes the same events.
	"store.Events", "pd.Events",
	// Faults crash the store, fail an operation, or delay it.
	"store.Failpoint", "store.HoldsApply",
	// A fault changes the value of -labels.
	"store.Labels",
	// New and reconfigured nodes omit the settings of the cluster, or have other values.
	"pd.Settings", "pd.Stores", "store.Stores",
	// Clocks drift by at most 0.1% in a transactional run, whose time limits depend on the expiry
	// of locks.
	"store.ClockDrift",
	// These are the operator's -join and -rebuild.
	"pd.Join", "pd.Rebuild",
	// This is the operator's -pd. A restarted store gets the members that it has learned itself,
	// which a real store keeps in a file.
	"cluster.PDNodes",
	// This is the machine's clock. A restart corrects it in a transactional run, where locks would
	// otherwise expire too slowly for the run's time limits, and in a rebuild.
	"pd.ClockOrigin",
}

// realOnlyFields lists the fields that only real nodes set.
var realOnlyFields = []string{
	// Simulated nodes are addressed by their IDs, so they need no addresses, and no hash of those.
	"pd.Addresses", "pd.InitialCluster",
	// An empty PD learns of an earlier cluster from the handshakes of its connections, which the
	// simulated network lacks. Without the delay, a sole founder does not listen for other members
	// either. Tests outside the runs cover both.
	"pd.OtherCluster", "pd.BootstrapDelay",
	// A simulated cluster is always created on purpose, and a simulated disk has no files to copy.
	// Tests outside the runs cover both.
	"pd.FirstStores", "pd.RunsOnCopy", "store.RunsOnCopy",
	// A real store keeps a diverged replica for its operator. In a simulation, a divergence fails
	// the run.
	"store.KeepsPeer",
	// A real store derives its reserve from the size of its disk. A simulated one has a smaller
	// reserve.
	"store.ReserveBytes",
	// A real node exits with advice. A simulated one panics, which fails the run unless a fault
	// explains it.
	"cluster.OnIncompatible", "cluster.StopIfOutdated", "cluster.OnDiskFailure",
}

// realOnlyProcs lists the procs that a real node has in addition to its store or member, each with
// its counterpart in a simulated run. `ordeal test ordeal` runs them under faults.
var realOnlyProcs = []string{
	// The simulated network has no addresses, so nodes reach each other by ID, as real ones do
	// with -stores. Without that flag, a real store that restarts reaches its peers only after PD
	// has responded. Simulated clients do look up addresses.
	"learn",
	// The fault that adds a member of PD sends the same request.
	"join",
	// A client of the run collects the garbage, with the same calls.
	"collect garbage",
	// Nodes stop without transferring their leaders first.
	"hand over",
	// A store that PD refuses keeps running, instead of exiting.
	"await admission",
	// These only report to the operator.
	"report admission", "ready", "scan locks", "watch settings",
}

// TestDifferencesOfSimulatedNodesAreListed reads the source instead of comparing configurations,
// because the simulator could set a field only after some rare fault.
func TestDifferencesOfSimulatedNodesAreListed(t *testing.T) {
	t.Parallel()
	repo := loadTypes(t)
	fields := nodeFields(repo)
	daemon := repo.packages["cluster/daemon"]

	simulator := map[string]bool{}
	for path, pkg := range repo.packages {
		isSimulator := strings.HasPrefix(path, "cluster/simtest")
		if isSimulator && path != knobsPackage && !slices.Contains(mockedClusters, path) {
			maps.Copy(simulator, assignedFields(pkg, fields))
		}
	}
	knobs := assignedFields(repo.packages[knobsPackage], fields)
	shared := assignedFields(repo.packages["cluster"], fields)
	onlyReal := assignedFields(daemon, fields)
	maps.DeleteFunc(onlyReal, func(name string, _ bool) bool { return simulator[name] || knobs[name] || shared[name] })

	const advice = "remove the difference, or add it to %s with its reason"
	require.ElementsMatch(t, simulatorFields, slices.Collect(maps.Keys(simulator)), advice, "simulatorFields")
	require.ElementsMatch(t, realOnlyFields, slices.Collect(maps.Keys(onlyReal)), advice, "realOnlyFields")
	require.ElementsMatch(t, realOnlyProcs, slices.Collect(maps.Keys(procNames(daemon))), advice, "realOnlyProcs")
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
	require.ElementsMatch(t, append([]string{"cluster"}, mockedClusters...), slices.Compact(callers))
}

// mockedClusters lists the packages that run a single member among mocks.
var mockedClusters = []string{"cluster/simtest/internal/apiclient", "cluster/simtest/internal/pdcheck"}

// steppers lists the packages and files that may call an actor's Step. Any other would be a further
// simulator, with a network, timers and faults of its own.
var steppers = []string{
	"world/sim", "world/real",
	"cluster/simtest/internal/pdcheck/stepper.go", // mock stores reach states that no cluster does
	"cluster/simtest/sim/disk_copy.go",            // delivers one packet to a node on a copy of a disk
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
