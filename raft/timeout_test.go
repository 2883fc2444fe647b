package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
)

// TestElectionTimeouts checks both the library's randomized timeouts and seeded jitter. An isolated
// peer must campaign after between ElectionTicks and 2*ElectionTicks, with timeouts spread over
// that range and few ties for the earliest timeout.
//
// It corresponds to TinyKV's FollowerElectionTimeoutRandomized2AA,
// CandidateElectionTimeoutRandomized2AA, FollowersElectionTimeoutNonconflict2AA,
// CandidatesElectionTimeoutNonconflict2AA.
func TestElectionTimeouts(t *testing.T) {
	t.Parallel()
	const electionTicks, peers, rounds = 10, 5, 200
	eng, err := simdisk.New().Open()
	require.NoError(t, err)
	region := uint64(0)
	for name, jitter := range map[string]func(id, term uint64) int{
		"library": nil,
		"seeded": func(id, term uint64) int {
			h := (id*0x9e3779b97f4a7c15 ^ term) * 0xd6e8feb86659fd93
			return int((h ^ h>>32) % electionTicks)
		},
	} {
		seen := map[int]int{}
		ties := 0
		for round := range uint64(rounds) {
			first := 2 * electionTicks
			atFirst := 0
			for id := range uint64(peers) {
				region++
				n := ticksToCampaign(t, eng, region, id+1, round+6, electionTicks, jitter)
				if seen[n]++; n < first {
					first = n
					atFirst = 0
				}
				if n == first {
					atFirst++
				}
			}
			if atFirst > 1 {
				ties++
			}
		}
		for n := range electionTicks {
			require.Greater(t, seen[electionTicks+n], peers*rounds/electionTicks/2,
				"%s: too few elections with jitter %d", name, n)
			delete(seen, electionTicks+n)
		}
		require.Empty(t, seen, "%s: elections start too early or too late", name)
		require.Less(t, ties, rounds*2/5, "%s: too many ties for the earliest timeout", name)
	}
}

// ticksToCampaign returns the number of ticks until a peer sends its first pre-vote request.
func ticksToCampaign(
	t *testing.T, eng *engine.Engine, region, id, term uint64, electionTicks int, jitter func(id, term uint64) int,
) int {
	t.Helper()
	start := ID{Index: InitialIndex, Term: term}
	cfg := Config{
		Region:         region,
		Peer:           id,
		ElectionTicks:  electionTicks,
		HeartbeatTicks: 1,
		Nonce:          1,
		Conf:           &ConfState{Voters: []uint64{1, 2, 3, 4, 5}},
		Applied:        start,
		Truncated:      start,
	}
	if jitter != nil {
		cfg.Jitter = func(term uint64) int { return jitter(id, term) }
	}
	g, err := Open(cfg, eng)
	require.NoError(t, err)
	for n := 1; n < 10*electionTicks; n++ {
		g.Tick()
		for g.HasReady() {
			b := eng.NewBatch()
			rd := g.Ready(b)
			eng.Commit(b)
			if rd.Persisted != nil {
				rd.Send = append(rd.Send, rd.Persisted.Send...)
				g.Persisted(rd.Persisted)
			}
			for _, m := range rd.Send {
				if m.GetType() == raftpb.MsgPreVote {
					return n
				}
			}
		}
	}
	return 0
}
