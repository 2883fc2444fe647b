package store

import (
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestForwardedReadIsNotFromTheFuture: in the real world a turn may wait for another shard after its time was set. A
// read that another shard forwards meanwhile must not be answered by a lease that had ended when the read came.
func TestForwardedReadIsNotFromTheFuture(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=3 shards=2 leases", "tick n=9", "put s1 a 1")
	require.Contains(t, s.do("get s1 a"), "get a: 1")
	s.do("cut s1")
	require.Contains(t, s.do("get s1 a"), "get a: 1", "by the lease")

	m := s.machine(1)
	began := m.now
	m.now = began.Add(time.Minute)
	s.out.Reset()
	s.operate(m, []datadriven.CmdArg{{Key: "get"}, {Key: "a"}})
	s.step(m) // the first shard forwards it to the shard of region 1
	m.now = began
	s.turn(m, 1, []world.Event{{Kind: world.EventMessage}})
	m.now = began.Add(time.Minute)
	s.settle()
	require.NotContains(t, s.out.String(), "get a: 1")
}
