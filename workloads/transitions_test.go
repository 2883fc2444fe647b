package workloads_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/workloads"
	"ordeal/world"
)

// boundClient is a client whose requests time out while its node is cut off.
type boundClient struct {
	workloads.KV
	proc     world.Proc
	isCutOff func() bool
}

func (c boundClient) Unwrap() workloads.KV { return c.KV }

func (c boundClient) Request(timeout time.Duration, f func(context.Context) (bool, error)) error {
	if c.isCutOff() {
		c.proc.Sleep(timeout)
		return world.ErrTimeout
	}
	_, err := f(context.Background())
	return err
}

func TestSparseClientsFollowTheLeader(t *testing.T) {
	t.Parallel()
	const nodes, count = 3, 24
	r := newAttendedRun(t, "register")
	nodeOf := func(client int) world.NodeID { return world.NodeID(1 + client%nodes) }
	transitions := &workloads.Transitions{
		Election: 1000 * time.Hour, NodeOf: nodeOf, Sleep: r.attention.Sleep, Wake: r.attention.Wake, Sparse: true,
	}
	var cutOff world.NodeID
	keys := workloads.NewKeySet()
	for id := range count {
		rec := checker.NewRecorder(id)
		r.clients = append(r.clients, &routedClient{rec: rec})
		r.w.Go(world.NodeID(1+id), "client", func(p world.Proc) {
			client := boundClient{KV: r.store.Client(p, id), proc: p, isCutOff: func() bool { return nodeOf(id) == cutOff }}
			r.load.Client(&workloads.Ctx{
				Proc: p, Client: client, Rec: rec, ID: id, Clients: count, Rand: p.Rand(), Keys: keys,
				Knobs: workloads.Knobs{Readers: nodes}, Transitions: transitions, Stop: func() bool { return false },
			})
		})
	}
	require.Empty(t, r.advance(time.Second))
	transitions.Elected(r.w.Now(), 1, 0 /* backlog */)
	r.advance(time.Second)
	transitions.Disturbed(r.w.Now(), 50 /* backlog */)
	require.InDelta(t, 55, len(r.advance(5*time.Second)), 5)

	cutOff = 1
	transitions.CutOff(r.w.Now())
	tail := r.advance(time.Second)
	require.Greater(t, len(tail), 20)
	for _, op := range tail {
		require.True(t, isWrite(op) && nodeOf(op.Client) == cutOff, "%v", op)
		require.True(t, op.Err == "" || op.ErrKind == checker.Withheld, "a hasty write shows no outage")
	}

	elected := r.w.Now()
	transitions.Elected(elected, 2, 0 /* backlog */)
	ops := r.advance(time.Second)
	atOld := xslices.Find(ops, func(op routedOp) bool { return op.Client == 0 })
	atNew := xslices.Find(ops, func(op routedOp) bool { return op.Client == 1 })
	require.Equal(t, elected, atNew.Invoke)
	require.Positive(t, xslices.Count(ops, func(op routedOp) bool {
		return isWrite(op) && op.Outcome == checker.Ok && op.Key == atOld.Key && op.Return <= atOld.Invoke
	}), "the old leader is asked for a write of the new one")

	transitions.Elected(r.w.Now(), 3, 50 /* backlog */)
	transitions.Silence()
	r.advance(5 * time.Second) // requests that had begun
	transitions.Disturbed(r.w.Now(), 50 /* backlog */)
	require.Empty(t, r.advance(5*time.Second))
	cutOff = 3
	transitions.CutOff(r.w.Now())
	require.NotEmpty(t, r.advance(time.Second), "the next event ends the silence")
}
