package store

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
)

// TestSizeScansAreFair checks that size scans are fair. Regions just below the split limit that are
// constantly overwritten are constantly rescanned, and must not starve a region that exceeds the
// limit.
func TestSizeScansAreFair(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	do := func(line string, args ...any) string {
		cmd, parsed, err := datadriven.ParseLine(fmt.Sprintf(line, args...))
		require.NoError(t, err)
		return s.run(t, &datadriven.TestData{Cmd: cmd, CmdArgs: parsed})
	}
	const value = "vvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvv"
	do("cluster stores=1 look=30")
	do("split region=1 key=(e,m)")
	for i := range 18 {
		do("put s1 a%02d %s", i, value)
		do("put s1 e%02d %s", i, value)
	}
	for i := range 100 {
		do("put s1 m%02d %s", i, value)
	}
	s.machine(1).node.cfg.RegionSplitBytes = 1000
	start := s.machine(1).node.ranges.len()
	for tick := range 1000 {
		do("put s1 a%02d %s", tick%18, value)
		do("put s1 e%02d %s", tick%18, value)
		do("tick")
		if n := s.machine(1).node.ranges.len(); n > start {
			return
		}
	}
	require.Fail(t, "a region at five times the split limit was not split")
}

// reportedKeys returns the number of keys that the first region reports to PD.
func (s *script) reportedKeys() uint64 {
	node := s.machine(1).node
	_, keys := node.peers[1].size.reportedSize(&node.cfg)
	return keys
}

// TestSingleKeyIsReported checks that a region reports one key exactly as long as it cannot be
// split, because PD requests a split of every other large region.
func TestSingleKeyIsReported(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	s.do("cluster stores=1", "put s1 a 1")
	require.Zero(t, s.reportedKeys(), "without a scan, the count is not certain")

	s.do("put s1 a 2", "split region=1 by-pd", "tick n=20")
	require.EqualValues(t, 1, s.reportedKeys())
	s.do("put s1 a 3", "put s1 a 4")
	require.EqualValues(t, 1, s.reportedKeys())

	s.do("put s1 b 1")
	require.Greater(t, s.reportedKeys(), uint64(1))
	s.do("split region=1 by-pd", "tick n=20")
	require.Equal(t, 2, s.machine(1).node.ranges.len())
}

// TestSingleTransactionalKeyIsReported is like TestSingleKeyIsReported for a key with many records,
// whose scan takes several ticks.
func TestSingleTransactionalKeyIsReported(t *testing.T) {
	t.Parallel()
	for _, duringScan := range []string{"k", "a"} {
		s := &script{t: t}
		s.do("cluster stores=1 txn look=1")
		start := uint64(0)
		commit := func(key string) {
			start += 10
			s.write(&kvrpcpb.PrewriteRequest{
				Context:      s.context(s.machine(1), 1, nil),
				Mutations:    []*kvrpcpb.Mutation{{Key: []byte(key)}},
				PrimaryLock:  []byte(key),
				StartVersion: start,
			})
			s.write(&kvrpcpb.CommitRequest{
				Context:       s.context(s.machine(1), 1, nil),
				Keys:          [][]byte{[]byte(key)},
				StartVersion:  start,
				CommitVersion: start + 1,
			})
		}
		commit("k")
		s.do("split region=1 by-pd")
		size := &s.machine(1).node.peers[1].size
		for size.scan == nil {
			s.do("tick")
		}
		commit(duringScan)
		s.do("tick n=20")
		require.Nil(t, size.scan)
		commit("k")
		require.Equal(t, duringScan == "k", s.reportedKeys() == 1, "wrote %s during the scan", duringScan)
	}
}
