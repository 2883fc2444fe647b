package catalog_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// bareTarget implements only the four methods of Target. Its nodes have custom names, as a
// third-party system's would.
type bareTarget struct{ f *fakeTarget }

func (b bareTarget) Nodes() (all []target.Node) {
	for _, n := range b.f.stores {
		all = append(all, target.Node{ID: n, Name: "node" + string('0'+rune(n))})
	}
	return all
}

func (b bareTarget) Up(n world.NodeID) bool { return b.f.Up(n) }

func (b bareTarget) Crash(n world.NodeID) (target.LostWrites, error) { return b.f.Crash(n) }

func (b bareTarget) Restart(n world.NodeID) error { return b.f.Restart(n) }

// offsetIDTarget has node IDs that do not start at 1.
type offsetIDTarget struct{ bareTarget }

func (a offsetIDTarget) Nodes() []target.Node {
	all := a.bareTarget.Nodes()
	for i := range all {
		all[i].ID += 40
	}
	return all
}

func (a offsetIDTarget) Up(n world.NodeID) bool { return a.bareTarget.Up(n - 40) }

func (a offsetIDTarget) Crash(n world.NodeID) (target.LostWrites, error) {
	return a.bareTarget.Crash(n - 40)
}

func (a offsetIDTarget) Restart(n world.NodeID) error { return a.bareTarget.Restart(n - 40) }

// pdTarget adds a PD node, but no PD capabilities.
type pdTarget struct{ bareTarget }

func (w pdTarget) Nodes() []target.Node {
	return append(w.bareTarget.Nodes(), target.Node{ID: 100, Name: "pd", Role: target.RolePD})
}

// leaderTarget implements Leaders.
type leaderTarget struct {
	target.Target
	leader *world.NodeID
}

func (o leaderTarget) Leader() world.NodeID { return *o.leader }

// transferTarget implements Transfers.
type transferTarget struct{ leaderTarget }

func (h transferTarget) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	*h.leader = to
	return nil
}

// regionMapTarget and the following types forward their methods explicitly, because embedding the
// interfaces would cause name conflicts.
type regionMapTarget struct {
	target.Target
	f *fakeTarget
}

func (r regionMapTarget) Regions() []target.Region { return r.f.Regions() }

type failpoints struct {
	target.Target
	f *fakeTarget
}

func (r failpoints) Failpoints() []string { return r.f.Failpoints() }

func (r failpoints) Arm(points []string, n world.NodeID, what target.Act) (func() []string, error) {
	return r.f.Arm(points, n, what)
}

type stateWatchTarget struct {
	target.Target
	f *fakeTarget
}

func (r stateWatchTarget) States() []string { return r.f.States() }

func (r stateWatchTarget) Await(c target.Condition, region uint64, then func(world.Proc, target.Match)) (func(), error) {
	return r.f.Await(c, region, then)
}

// availableVariants returns the names of the families that are available for a target.
func availableVariants(t target.Target) (names []string) {
	for _, f := range catalog.Variants {
		if f.Unavailable(len(target.StoresOf(t)), fault.OptionsFor(t)) == "" {
			names = append(names, f.Name)
		}
	}
	return names
}

// TestTargetsWithFewCapabilities checks that a minimal target supports some faults and that each
// capability enables more. Schedules generated for the target, or for any other, must run without
// panicking and be healed.
func TestTargetsWithFewCapabilities(t *testing.T) {
	t.Parallel()
	cases := []struct {
		name string
		with func(bare target.Target, f *fakeTarget) target.Target
		want []string
	}{
		{"minimal", func(b target.Target, _ *fakeTarget) target.Target { return b }, nil},
		{"minimal with other IDs", func(b target.Target, _ *fakeTarget) target.Target { return offsetIDTarget{b.(bareTarget)} }, nil},
		{"links", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				target.Target
				target.Links
			}{b, f}
		}, []string{"partition/store", "net/link"}},
		{"pauses", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				target.Target
				target.Pauses
			}{b, f}
		}, []string{"pause/node"}},
		{"disks", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				target.Target
				target.Disks
			}{b, f}
		}, []string{"disk/device"}},
		{"clocks", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				target.Target
				target.Simulator
			}{b, f}
		}, []string{"clock/skew"}},
		{"a placement driver", func(b target.Target, _ *fakeTarget) target.Target { return pdTarget{b.(bareTarget)} }, []string{"kill/pd"}},
		{"a leader", func(b target.Target, _ *fakeTarget) target.Target { return leaderTarget{b, new(world.NodeID(2))} }, nil},
		{"transfers", func(b target.Target, _ *fakeTarget) target.Target {
			return transferTarget{leaderTarget{b, new(world.NodeID(2))}}
		},
			[]string{"transfer-leader/store"}},
		{"failpoints", func(b target.Target, f *fakeTarget) target.Target { return failpoints{b, f} }, []string{"crash/at"}},
		{"states", func(b target.Target, f *fakeTarget) target.Target { return stateWatchTarget{b, f} }, nil},
		{"regions and members", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				regionMapTarget
				target.Members
			}{regionMapTarget{b, f}, f}
		}, []string{"conf-change/simple", "conf-change/replace"}},
		{"regions and joint members", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				regionMapTarget
				target.JointMembers
			}{regionMapTarget{b, f}, f}
		}, []string{"conf-change/joint", "conf-change/learner", "conf-change/replace"}},
		{"regions and splits", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				regionMapTarget
				target.Splits
			}{regionMapTarget{b, f}, f}
		}, []string{"split/single"}},
		{"regions and batch splits", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				regionMapTarget
				target.BatchSplits
			}{regionMapTarget{b, f}, f}
		}, []string{"split/batch"}},
		{"regions, splits and merges", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				regionMapTarget
				target.Splits
				target.Merges
			}{regionMapTarget{b, f}, f, f}
		}, []string{"split/single", "merge"}},
		{"orders", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				target.Target
				target.PDOperators
			}{b, f}
		}, []string{"admin/pd-operators", "transfer-leader/evict"}},
		{"losses", func(b target.Target, f *fakeTarget) target.Target {
			return struct {
				target.Target
				target.Losses
			}{b, f}
		}, nil},
	}
	// A variant that no case lists need only run on the targets for which it is available.
	var listed nemesis.Selection
	for _, c := range cases {
		listed = append(listed, c.want...)
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fresh := func() (target.Target, *fakeTarget) {
				f := newFake(5)
				f.points, f.states = []string{"crashA"}, []string{"merging"}
				return c.with(bareTarget{f}, f), f
			}
			system, _ := fresh()
			require.ElementsMatch(t, c.want, xslices.Filter(availableVariants(system), listed.Includes))
			took := map[string]bool{}
			for seed := range testutil.Seeds[uint64](60, 60) {
				system, f := fresh()
				own := GenerateFor(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), 10*time.Second, system)
				require.NotEmpty(t, own)
				for _, r := range nemesis.Run(f.p, system, own, time.Minute, nil) {
					require.NotContains(t, r.Skipped, "not available", "generated %v", r.Fault)
					if len(f.lost) == 0 {
						require.NotContains(t, r.Skipped, "does not exist", "generated %v", r.Fault)
					}
					took[r.Variant] = took[r.Variant] || r.TookEffect
				}
				foreign := generateSeed(seed, 5, "crashA", "crashInSnapshot")
				for _, r := range nemesis.Run(f.p, system, foreign, time.Minute, nil) {
					if why := fault.Missing(foreign[r.Entry].Fault, system); why != "" {
						require.Equal(t, why, r.Skipped)
					}
				}
				_, err := healAll(f.p, system)
				require.NoError(t, err)
				require.NoError(t, catalog.Repair(f.p, system))
				require.Equal(t, f.stores, target.UpOnly(f, f.stores), "only a lost store stays down")
				require.Equal(t, f.pds, target.UpOnly(f, f.pds))
				require.Empty(t, f.cuts)
				require.Empty(t, f.paused)
				require.Empty(t, f.linkFaults)
			}
			require.True(t, took["kill/store"] && took["restart/store"], "%v", took)
		})
	}
}

// TestUnavailableReasons checks that the reasons are understandable without knowing the
// code.
func TestUnavailableReasons(t *testing.T) {
	t.Parallel()
	system := bareTarget{newFake(3)}
	why := map[string]string{}
	for _, f := range catalog.Variants {
		why[f.Name] = f.Unavailable(3, fault.OptionsFor(system))
	}
	require.Equal(t, "is not available here: this system does not support network partitions", why["partition/store"])
	require.Equal(t, "is not available here: this system does not support PD faults", why["kill/pd"])
	require.Empty(t, why["kill/store"])
}

// TestSelectorsWithoutRegionMap checks that region selectors treat a target without a region map as a
// single region.
func TestSelectorsWithoutRegionMap(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ text, want string }{
		{"kill leader(7)", "node2 down, 2 commits lost; node2 restarted"},
		{"kill majority(3)", "node1 node3 node4 down, 8 commits lost; node1 node3 node4 restarted"},
		{"kill store(3)", "node3 down, 3 commits lost; node3 restarted"},
	} {
		f := newFake(5)
		records := runOn(t, f, "+1s for 1s "+c.text, leaderTarget{bareTarget{f}, new(world.NodeID(2))})
		require.Equal(t, c.want, records[0].Evidence)
	}
	f := newFake(5)
	records := runOn(t, f, "+1s for 1s kill leader(0)", bareTarget{f})
	require.Equal(t, "no region has a known leader", records[0].Skipped)
}

// wrapper and compositeTarget exercise the two ways to compose targets.
type wrapper struct{ target.Target }

func (w wrapper) Unwrap() target.Target { return w.Target }

type compositeTarget struct {
	target.Target
	more []any
}

func (p compositeTarget) Unwrap() []any { return p.more }

func TestAs(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	bare := bareTarget{f}
	_, ok := target.As[target.Links](bare)
	require.False(t, ok)
	_, ok = target.As[target.Links](wrapper{wrapper{bare}})
	require.False(t, ok)
	_, ok = target.As[target.Links](nil)
	require.False(t, ok)

	links, ok := target.As[target.Links](wrapper{wrapper{f}})
	require.True(t, ok)
	require.Same(t, f, links)
	links, ok = target.As[target.Links](compositeTarget{bare, []any{bare, wrapper{f}}})
	require.True(t, ok)
	require.Same(t, f, links)

	// The outermost implementation takes precedence.
	outer, ok := target.As[target.Leaders](wrapper{leaderTarget{wrapper{leaderTarget{bare, new(world.NodeID(1))}}, new(world.NodeID(2))}})
	require.True(t, ok)
	require.Equal(t, world.NodeID(2), outer.Leader())
}

func TestWith(t *testing.T) {
	t.Parallel()
	f, other := newFake(3), newFake(5)
	system := target.With(f, leaderTarget{bareTarget{other}, new(world.NodeID(2))})
	require.Equal(t, f.Nodes(), system.Nodes())
	leaders, ok := target.As[target.Leaders](system)
	require.True(t, ok)
	require.Equal(t, world.NodeID(2), leaders.Leader())
	require.Same(t, f, target.Capability[target.Links](system), "the target keeps its capabilities")
	require.Same(t, other, target.Capability[target.Links](target.With(f, other)), "parts take precedence")
}
