package machines

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/simulated"
	"ordeal/world"
)

func TestLoggedElectionIsReportedButNamesNoLeader(t *testing.T) {
	t.Parallel()
	s := prepare(t, Config{Nodes: 3}, stoppedAt(0))
	for line, announces := range map[string]bool{
		"raft: entering leader state":                   true,
		"8e9 became leader at term 2":                   true,
		"Switching to Leader":                           true,
		"8e9 elected leader 91b at term 2":              false,
		"raft: entering follower state: leader-address": false,
	} {
		l := newLeaderTracker(nil /* leads */, s.nodes, nil /* now */)
		var elected *Machine
		l.elected = func(m *Machine) { elected = m }
		l.observeLine(s.nodes[1], line)
		require.Equal(t, announces, elected == s.nodes[1], line)
		require.Zero(t, l.current.Load())
	}
}

func TestOnlyAResponseEndsAClaim(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(fake.Counter))
		for between, want := range map[error]int{servers.ErrNotLeader: 2, context.DeadlineExceeded: 1} {
			l := newLeaderTracker(nil /* leads */, s.nodes, stoppedAt(0))
			elections := 0
			l.elected = func(*Machine) { elections++ }
			for _, err := range []error{nil, between, nil} {
				l.leads = func(context.Context, *servers.Node) (bool, error) { return err == nil, err }
				l.poll(l.candidates[0])
			}
			require.Equal(t, want, elections, between)
		}
	})
}

func TestFollowersArePolledOftenWhileAnElectionIsUrgent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(fake.Counter))
		s.cfg.Simulation = new(simulated.Conn)
		defer func() { s.cfg.Simulation = nil }()
		leads := func(_ context.Context, n *servers.Node) (bool, error) { return n.ID == 1, nil }
		l := newLeaderTracker(leads, s.nodes, stoppedAt(0))
		l.isUrgent = s.isElectionUrgent
		l.poll(l.candidates[0])

		s.links.Cut(1, 3)
		require.Equal(t, leaderPollInterval, l.poll(l.candidates[1]), "no fault waits")
		defer s.states.watch(&stateWaiter{state: target.Elected})()
		require.Equal(t, leaderWaitInterval, l.poll(l.candidates[1]))
		s.links.Uncut(1, 3)
		require.Equal(t, leaderPollInterval, l.poll(l.candidates[1]), "no election is due")
	})
}

func TestRoleOfASilentNodeIsUnknownUnlessItIsPaused(t *testing.T) {
	t.Parallel()
	for isPaused, spans := range map[bool]int{false: 2, true: 1} {
		synctest.Test(t, func(t *testing.T) {
			s := startInMemory(t, new(fake.Counter))
			l := newLeaderTracker(nil /* leads */, s.nodes, fake.Clock())
			for _, isSilent := range []bool{false, false, true, false} {
				l.leads = func(ctx context.Context, _ *servers.Node) (bool, error) {
					if isSilent {
						<-ctx.Done()
					}
					return true, ctx.Err()
				}
				s.nodes[0].paused.Store(isPaused && isSilent)
				pause := l.poll(l.candidates[0])
				require.Equal(t, isSilent, pause < leaderWaitInterval, "a poll that has timed out is repeated at once")
				time.Sleep(pause)
			}
			roles := l.roles.Roles()
			require.Len(t, roles, spans)
			if !isPaused {
				require.GreaterOrEqual(t, roles[1].From.Sub(roles[0].To), queryTimeout, "the wait shows no role")
			}
		})
	}
}

func TestReportedTermsShowWhoIsDeposed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(fake.Counter))
		var now world.Time
		l := newLeaderTracker(nil /* leads */, s.nodes, func() world.Time { return now })
		// The first node is elected again between two polls.
		for i, term := range []uint64{2, 3, 5} {
			now++
			l.leads = func(ctx context.Context, _ *servers.Node) (bool, error) {
				servers.ReportTerm(ctx, term)
				return true, nil
			}
			l.poll(l.candidates[i%2])
		}
		require.Equal(t, world.NodeID(1), l.Leader())
		page := report.Data{Roles: l.roles.Roles()}
		page.ReconcileRoles()
		last := xslices.Select(page.Roles, func(r report.Role) bool { return r.To == report.Open },
			func(r report.Role) string { return fmt.Sprint(r.Node, " ", r.Kind, " ", r.Term) })
		require.ElementsMatch(t, []string{"1 leader 5", "2 deposed leader 3"}, last)
	})
}

func TestNewestClaimThatRespondsLeads(t *testing.T) {
	t.Parallel()
	s := prepare(t, Config{Nodes: 3}, stoppedAt(0))
	l := newLeaderTracker(nil /* leads */, s.nodes, func() world.Time { return 0 })
	for i, claim := range []int{2, 1, 3} {
		l.candidates[i].claim, l.candidates[i].responds = claim, claim < 3
	}
	l.chooseLeader()
	l.chooseLeader()
	require.Equal(t, world.NodeID(1), l.Leader())
	require.Len(t, l.history, 1)
}
