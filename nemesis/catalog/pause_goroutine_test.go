package catalog_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// holdingTarget is a server on whose third node each hold catches a goroutine after a second.
type holdingTarget struct {
	*processTarget
	target.GoroutinePauses
}

func (s holdingTarget) HoldGoroutine([]world.NodeID, target.GoroutineHold) (target.PendingHold, error) {
	p := s.f.p
	due := p.Now().Add(time.Second)
	place := target.Place{Site: world.Site{Function: "a.(*B).c", Caller: "a.run"}, Point: world.AtLock, Skip: 2}
	return target.PendingHold{
		Wait: func(timeout time.Duration) (target.HeldGoroutine, bool) {
			p.Sleep(min(timeout, due.Sub(p.Now())))
			return target.HeldGoroutine{Node: 3, Place: place, Stack: []string{"a.(*B).c", "a.run"}}, p.Now() >= due
		},
		Announce: func(n world.NodeID) { s.f.recordCall("held %d", n) },
		End:      func() { s.f.recordCall("end at %v", time.Duration(p.Now()).Round(time.Millisecond)) },
	}, nil
}

func TestHoldRecordsItsPlaceAndInterval(t *testing.T) {
	t.Parallel()
	const text = `+0s for 3s hold-goroutine all in rare code after a sync pick(7)
		+4s for 0.7s hold-goroutine all in busy code pick(7)
		+5s for 5s hold-goroutine all at a.(*B).c before lock
		+7s for 1s kill held-store`
	s := holdingTarget{processTarget: newProcessTarget(3)}
	records := runOn(t, s.f, text, s)
	require.Subset(t, s.f.calls, []string{"held 3", "end at 3s", "end at 4.7s", "end at 10s"})
	requireHeld := func(r world.FaultRecord, fromS, toS float64) {
		require.Len(t, r.Impairments, 1)
		i := r.Impairments[0]
		require.Equal(t, world.NodeDisturbed, i.Kind)
		require.EqualValues(t, 3, i.Node)
		require.InDeltaSlice(t, []float64{fromS, toS}, []float64{i.FromS, i.ToS}, 0.001)
	}
	requireHeld(records[0], 1, 3)
	require.Equal(t, "holds a goroutine of node3 in a.(*B).c under a.run, before this operation: lock", records[0].Description)
	require.NotEmpty(t, records[1].Skipped)
	require.Empty(t, records[1].Impairments)
	requireHeld(records[2], 6, 7)

	schedule, err := nemesis.ParseSchedule(text)
	require.NoError(t, err)
	named := nemesis.Plan{Schedule: schedule}.Resolved(records).Schedule
	require.Equal(t, "hold-goroutine all in rare code at a.(*B).c under a.run before lock skip(2)", fault.Text(named[0].Fault))
	require.Equal(t, schedule[1], named[1])
	require.Contains(t, fault.Text(schedule[0].Fault), "pick(7)")
}

func TestHeldRoundsFitTheRunAndTheSelection(t *testing.T) {
	t.Parallel()
	const duration = 48 * time.Second
	for list, wanted := range map[string][]string{
		"pause/goroutine": {"in rare code", "in busy code"},
		"all": {
			"in rare code after a sync", `goroutine-held.*: partition isolate\(held-store\)`,
			"goroutine-held.*: admin-command", "goroutine-held.*: transfer-leader", "kill held-store",
		},
	} {
		selection := mustParseSelection(t, list)
		var all strings.Builder
		for seed := range 20 {
			var system struct {
				electingTarget
				target.GoroutinePauses
			}
			system.serverTarget = &serverTarget{processTarget: newProcessTarget(3 + seed%3)}
			s := GenerateFor(rand.New(rand.NewPCG(uint64(seed), 1)), selection, duration, system)
			parsed, err := nemesis.ParseSchedule(s.String())
			require.NoError(t, err)
			require.Equal(t, s, parsed)
			for _, e := range s {
				require.LessOrEqual(t, e.End(), duration, "%v", e)
				require.True(t, selection.Permits(e.Fault), "%v", e)
			}
			all.WriteString(s.String())
		}
		for _, pattern := range wanted {
			require.Regexp(t, pattern, all.String())
		}
	}
}
