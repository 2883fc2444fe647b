package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
)

// The tests in this file cover the methods that only the daemon calls, and so no simulated run.

func TestAnnounceStopReportsTheStoreAsBusy(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1", "watch StoreReport")
	reports := s.do("tick n=20")
	require.Contains(t, reports, "s1 reports itself")
	require.NotContains(t, reports, "is_busy")

	s.do("tick")
	s.machine(1).node.AnnounceStop()
	require.Contains(t, s.do("tick"), "is_busy=true", "the report must not wait for its interval")
	require.Contains(t, s.do("tick n=20"), "is_busy=true")
	require.Contains(t, s.do("put s1 a 1"), "put a 1: ok", "the store serves until it stops")
}

func TestIsDiskHung(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1", "stall s1", "put s1 a 1")
	node := s.machine(1).node
	s.tickAll(DiskStallTimeouts*s.cfg.ElectionTicks - 1)
	require.False(t, node.IsDiskHung())
	s.do("tick")
	require.True(t, node.IsDiskHung())
	s.do("sync s1")
	require.False(t, node.IsDiskHung())
}

func TestHasLongLogsUntilAnIdleRegionCompacts(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1", "split region=1 key=m", "put s1 a 1")
	node := s.machine(1).node
	require.False(t, node.HasLongLogs())
	s.do("quietly\nput s1 z *5000")
	require.True(t, node.HasLongLogs())
	s.do("tick n=40")
	require.False(t, node.HasLongLogs())
}

func TestHasDiskOf(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=2 replicas=1")
	registered := s.machine(2).node.pd.storeMeta()
	require.False(t, s.machine(1).node.HasDiskOf(registered))
	require.True(t, s.machine(1).node.HasDiskOf(&metapb.Store{Id: 1}), "an old registration names no disk")
	s.do("crash s2", "restart s2")
	require.True(t, s.machine(2).node.HasDiskOf(registered))
}
