package harness

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/workloads"
	"ordeal/world"
)

// probingOfThreeNodes returns a probing that begins after a second.
func probingOfThreeNodes(t *testing.T) *probing {
	r := passingRun(t)
	r.record.homes = []world.NodeID{1, 2, 3}
	cl := &clients{cfg: Config{Clients: 6}, env: r.env, record: r.record}
	return cl.newProbing(time.Second, 0 /* since */, nil /* faulty */)
}

func TestNodesTakeTurnsIfAnotherHasFailed(t *testing.T) {
	t.Parallel()
	for refusing, want := range map[world.NodeID][]world.NodeID{0: nil, 2: {3, 1, 3, 1}} {
		pr := probingOfThreeNodes(t)
		pr.cover(pr.lanes[0].traffic, []string{"a", "b"})
		for _, p := range pr.open {
			if p.Kind == checker.Delete && p.node == refusing {
				pr.note(p, workloads.ProbeFailed)
			} else {
				pr.note(p, workloads.ProbeServed)
			}
		}
		pr.repeat(nil /* pending */, second)
		require.ElementsMatch(t, want, xslices.Map(pr.open, func(p *probe) world.NodeID { return p.node }))
		require.Nil(t, pr.lanes[0].take(), "it is not the turn of n1")
	}
}

func TestRepeatsAreBounded(t *testing.T) {
	t.Parallel()
	pr := probingOfThreeNodes(t)
	var pending []availability.Request
	for i := range 100 {
		pending = append(pending, availability.Request{Workload: runs.DefaultWorkload, Key: fmt.Sprint(i), FailedAt: world.Time(i)})
	}
	pr.repeat(pending, second)
	require.Len(t, pr.open, 2*earlierRepeatsMax)
	require.Equal(t, []string{"0", "99"}, []string{pr.open[0].Key, pr.open[earlierRepeatsMax].Key})
	for _, p := range pr.open {
		pr.note(p, workloads.ProbeServed)
	}

	pending[0].FailedAt = second // a follower has refused what the leader has served
	pending[50].FailedAt = 2 * second
	pr.repeat(pending, 2*second)
	require.Empty(t, pr.open)
	pending[0].Partial, pending[0].Failures = true, partialFailuresMin
	pr.repeat(pending, 2*second)
	require.Len(t, pr.open, 1)
}

func TestOnlyStallsThatAddUpAreExcuses(t *testing.T) {
	t.Parallel()
	at := func(s world.Time) period { return period{from: s * second, to: s*second + second/2} }
	require.Empty(t, excusesOf([]period{at(0), at(11), at(22)}, 10*time.Second))
	require.Len(t, excusesOf([]period{at(0), at(11), at(12), at(30)}, 10*time.Second), 1)
}
