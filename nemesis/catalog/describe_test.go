package catalog_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func TestRecordsNameTheirChoices(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][2]string{
		"+1s transfer-leader region(4) to(53)": {
			"transfer-leader region 1002 to s4", "transfers the leadership of region 1002 to s4",
		},
		"+1s conf-change replace region(0) 7->3": {
			"conf-change replace region 1001 s2->s5",
			"adds a replica of region 1001 on s5, and then removes the one on s2",
		},
		"+1s for 1s partition isolate(leader(14)) clients=0x1": {
			"partition isolate(s3) clients=c0", "separates s3 (the leader of region 1003) from the other nodes",
		},
		"+1s for 1s partition halves(0x6)": {"partition halves s2, s3", "separates s2, s3 from the other nodes"},
		"+1s for 1s partition bridge(0x4) over(1)": {
			"partition bridge s3 over s2", "separates s3 from the other nodes, except for s2, which reaches both sides",
		},
		"+1s for 1s kill pd any(5)": {"kill pd3", "cuts the power of pd3 until the fault ends"},
		"+1s for 1s net any(24) loss(10) duplicate(0) reorder(0) delay(0s)": {
			"net s5 loss(10) duplicate(0) reorder(0) delay(0.000s)", "disturbs the messages to and from s5; drops 10%",
		},
		"+1s for 1s delay-messages log region(1) on(0): split region(1)": {
			"delay-messages log region 1002 on s3: split region 1003",
			"delays the replication of region 1002 to s3, and meanwhile splits region 1003",
		},
	} {
		r := run(t, newFakeWithPD(), text)[0]
		require.Equal(t, want, [2]string{r.Named, r.Description}, text)
	}
}

// scheduleSyntax matches what only a schedule may contain: selectors, indexes, masks, and the remains
// of a template.
var scheduleSyntax = regexp.MustCompile(`\b(store|any|leader|majority|stores|region|to|on|from|over|block|pick)\(|` +
	`\d->\d|0x|\bindex\b|\bmask\b|[{}\[\]‹›]|  | $`)

// unnamed matches the phrases that stand for nodes and regions that a fault has not noted.
var unnamed = regexp.MustCompile(`\b(a region|(a|one|some) nodes?( |$|,)|a majority|one PD member)`)

// TestStepsOfAllFamilies describes each usage of each family before and after its injection.
func TestStepsOfAllFamilies(t *testing.T) {
	t.Parallel()
	types := map[reflect.Type]bool{}
	for _, variant := range append(slices.Clip(catalog.Variants), catalog.Conditions) {
		for _, m := range variant.Forms {
			types[reflect.TypeOf(m.Prototype)] = true
			require.NotEmpty(t, m.Step, m.Text)
			for _, f := range m.PlainFaults(target.SimElectionTime/2, catalog.Split{}) {
				title, description := fault.Describe(newFakeWithPD(), f)
				require.NotRegexp(t, scheduleSyntax, title, m.Text)
				require.NotRegexp(t, scheduleSyntax, description, m.Text)
			}
		}
	}

	injected := map[reflect.Type]bool{}
	for _, v := range generate.Usages(rand.New(rand.NewPCG(1, 1)), 5, fault.Options{PDs: 3, Clients: 2}) {
		for i, example := range slices.Repeat(v.Examples, 2) {
			system := newFakeWithPD()
			if i >= len(v.Examples) {
				system.regions = newFake(3).regions // all on the same stores, so that they can merge
			}
			r := runOn(t, system, example, target.With(system, &fakeMessages{}))[0]
			require.NotRegexp(t, scheduleSyntax, r.Named, example)
			require.NotRegexp(t, scheduleSyntax, r.Description, example)
			if r.Skipped == "" {
				fault, err := ParseFault(r.Fault)
				require.NoError(t, err)
				injected[reflect.TypeOf(fault)] = true
				description := strings.NewReplacer("a region with", "", "one node at a time", "").Replace(r.Description)
				require.NotRegexp(t, unnamed, description, example)
			}
		}
	}
	require.Greater(t, len(injected), len(types)/2, "the fake target must support most faults")
}

// renamedFake is a target whose stores are called n1, n2 and so on, and whose service is called meta.
type renamedFake struct{ *fakeTarget }

func (f renamedFake) Nodes() []target.Node {
	return xslices.Map(f.fakeTarget.Nodes(), func(n target.Node) target.Node {
		if n.Role == target.RolePD {
			n.Service = "meta"
		}
		return n
	})
}

func (renamedFake) NameOf(id world.NodeID) string { return fmt.Sprint("n", id) }

// TestRecordsUseTheNamesOfTheTarget checks that no fault makes up a name, whether or not it is skipped.
func TestRecordsUseTheNamesOfTheTarget(t *testing.T) {
	t.Parallel()
	for _, v := range generate.Usages(rand.New(rand.NewPCG(1, 1)), 5, fault.Options{PDs: 3, Clients: 2}) {
		for i, example := range slices.Repeat(v.Examples, 2) {
			f := newFakeWithPD()
			if i >= len(v.Examples) {
				f.regions = newFake(3).regions
			}
			r := runOn(t, f, example, target.With(renamedFake{f}, &fakeMessages{}))[0]
			for _, text := range []string{r.Named, r.Description, r.Evidence, r.Skipped} {
				require.NotRegexp(t, `\b(s|pd|store )\d`, text, example)
			}
			require.NotRegexp(t, `\b(pd|PD)[ =']`, r.Named+" "+r.Description, example)
		}
	}
}
