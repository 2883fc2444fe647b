package pdcheck

import (
	"errors"
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
	"ordeal/nemesis"
	"ordeal/pd"
	"ordeal/world"
	"ordeal/world/sim"
)

var realGroupSeeds = flag.Uint64("groups", 5, "number of exercises of real members")

// runRealGroup performs an exercise with the given actions, after prepare has modified it.
func runRealGroup(seed uint64, prepare func(*realGroup), actions ...groupAction) (g *realGroup, err error) {
	w := sim.New(sim.Config{Seed: seed})
	defer w.Close()
	err = errors.New("unfinished")
	w.Go(cluster.ProbeNode, "group", func(p world.Proc) {
		step := &harness.StepRun{Step: nemesis.Step{Seed: seed}}
		g = newRealGroup(Env{Proc: p, World: w, Step: step, Events: &pd.Events{}, Checked: func(...checker.Property) {}})
		prepare(g)
		err = g.run(actions)
	})
	w.Run(world.Time(time.Hour))
	return g, err
}

// TestRealGroupMakesEveryCall checks that a correct PD passes, and that each exercise demands every
// kind of call. A new kind needs an action in validCalls, or a read in verifyState.
func TestRealGroupMakesEveryCall(t *testing.T) {
	t.Parallel()
	kinds := (&ordealpb.PDRequest{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for seed := range *realGroupSeeds {
		g, err := runRealGroup(seed, func(*realGroup) {}, slices.Concat(validCalls, memberFaults)...)
		require.NoError(t, err, "seed %d", seed)
		accepted := map[string]bool{}
		for _, resp := range g.responses {
			if body, ok := wire.Inner(resp).(interface{ GetHeader() *pdpb.ResponseHeader }); ok {
				name := wire.BodyName(resp)
				accepted[name] = accepted[name] || body.GetHeader().GetError() == nil
			}
		}
		for i := range kinds.Len() {
			require.True(t, accepted[string(kinds.Get(i).Name())], "no valid call of %s", kinds.Get(i).Name())
		}
	}
}

// TestRealGroupViolations sabotages the group or the model. TestRealGroupMakesEveryCall is the
// control.
func TestRealGroupViolations(t *testing.T) {
	t.Parallel()
	asCall := func(perform func(*realGroup)) groupAction {
		return groupAction{property: PromptCalls, needs: isolated, perform: perform}
	}
	for _, c := range []struct {
		check   checker.Property
		want    string
		prepare func(*realGroup)
		action  groupAction
	}{
		{check: PromptCalls, want: "the response to alloc_id takes more than", action: asCall(func(g *realGroup) {
			g.impair(slowDisk, g.leader())
			g.call(&pdpb.AllocIDRequest{Count: manyIDs})
		})},
		{check: PromptCalls, want: "pd.operators-max changed", action: asCall(func(g *realGroup) {
			g.settings.OperatorsMax++
		})},
		{check: PromptCalls, want: "get_all_stores, stores[0].state is Up", action: asCall(func(g *realGroup) {
			g.stores[0].meta.State = metapb.StoreState_Offline
		})},
		{check: PromptCalls, want: "a timestamp has the millisecond", action: asCall(func(g *realGroup) {
			g.cfg.ClockOrigin += time.Hour
			g.allocateTimestamps()
		})},
		{check: PromptCalls, want: "PD reported the deadlock", action: asCall(func(g *realGroup) {
			for txn := range uint64(3) {
				g.call(&ordealpb.WaitForRequest{Entry: &kvrpcpb.WaitForEntry{Txn: txn, WaitForTxn: txn + 1}})
			}
			g.reportLockWaits()
		})},
		{check: Failover, want: "replacing", action: failLeader(stalledDisk, raftElectionTicks)},
		{check: Admission, want: "has stopped", action: groupAction{Admission, wipedDisk, func(g *realGroup) {
			g.transferLeadership()
			for _, m := range g.voters {
				m.cfg.Join, m.cfg.Members, m.cfg.BootstrapDelay = false, nil, 0
			}
			g.wipeDisk()
		}}},
		{check: Founding, want: "the cluster version, version is 1", prepare: func(g *realGroup) {
			g.cfg.ScheduleEvery = time.Hour
		}},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Parallel()
			if c.prepare == nil {
				c.prepare = func(*realGroup) {}
			}
			_, err := runRealGroup(1, c.prepare, c.action)
			v, ok := errors.AsType[*checker.Violation](err)
			require.True(t, ok, "got %v", err)
			require.Equal(t, c.check.Title, v.Check)
			require.Contains(t, v.Message, c.want)
		})
	}
}
