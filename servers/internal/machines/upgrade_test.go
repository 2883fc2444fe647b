package machines

import (
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/servers"
)

// versionedAdapter has a command that names the node's executable, unless ignoresBin is set.
type versionedAdapter struct {
	servers.Adapter
	rule       target.Rollbacks
	ignoresBin bool
}

func (a versionedAdapter) Command(n *servers.Node) (*exec.Cmd, error) {
	if a.ignoresBin {
		return exec.Command("/server"), nil
	}
	return exec.Command(n.All[n.ID-1].Settings.Bin), nil
}

func (a versionedAdapter) Traits() servers.Traits {
	return servers.Traits{
		Rollbacks: a.rule,
		Alarms:    map[string]*regexp.Regexp{"divergence": regexp.MustCompile("hash mismatch")},
	}
}

// newUpgradeSystem returns a system of two nodes that never start.
func newUpgradeSystem(t *testing.T, a versionedAdapter) *Cluster {
	upgrade := &Upgrade{From: "v1", To: "v2", Settings: servers.Settings{Bin: "/new"}}
	cfg := Config{Adapter: a, Nodes: 2, Settings: servers.Settings{Bin: "/old"}, Upgrade: upgrade}
	return prepare(t, cfg, stoppedAt(1))
}

// nextExecutable returns the executable of a node's next start.
func nextExecutable(t *testing.T, m *Machine) string {
	c, err := m.cluster.rollout.command(m)
	require.NoError(t, err)
	return c.Path
}

func TestVersionOfNextStart(t *testing.T) {
	t.Parallel()
	s := newUpgradeSystem(t, versionedAdapter{rule: target.RollbackMixed})
	first, second := s.nodes[0], s.nodes[1]
	require.Equal(t, "/old", nextExecutable(t, first))
	require.Equal(t, "n1", first.Title())

	s.rollout.Install(1, true)
	s.rollout.noteServing(first)
	require.True(t, s.rollout.Versions()[0].Unproven, "the old process has served")
	require.Equal(t, "/new", nextExecutable(t, first))
	require.Equal(t, "/old", nextExecutable(t, second))
	s.rollout.noteServing(first)
	require.False(t, s.rollout.Versions()[0].Unproven)
	require.Equal(t, "n1 (upgraded to v2)", first.Title())
	require.Equal(t, "n2 (still at v1)", second.Title())

	s.rollout.Install(1, false)
	require.Equal(t, "/old", nextExecutable(t, first))
	require.Equal(t, "n1 (rolled back to v1)", first.Title())
	require.NoError(t, s.Aborted())
}

// TestReplacementOfLastOldMember checks that a new member does not join with a version that the
// others may have left behind.
func TestReplacementOfLastOldMember(t *testing.T) {
	t.Parallel()
	for rule, want := range map[target.Rollbacks]string{
		target.RollbackNever: "/new", target.RollbackMixed: "/new", target.RollbackAlways: "/old",
	} {
		s := newUpgradeSystem(t, versionedAdapter{rule: rule})
		s.rollout.noteRemoval(s.nodes[1])
		require.Equal(t, "/old", nextExecutable(t, s.nodes[1]), "before any upgrade")
		s.rollout.Install(1, true)
		require.Equal(t, want, nextExecutable(t, s.nodes[1]), rule)
	}
}

func TestUpgradeWithoutEffectAbortsRun(t *testing.T) {
	t.Parallel()
	s := newUpgradeSystem(t, versionedAdapter{ignoresBin: true})
	nextExecutable(t, s.nodes[0])
	s.rollout.Install(1, true)
	nextExecutable(t, s.nodes[0])
	require.ErrorIs(t, s.Aborted(), errSameCommand)
}

func TestAlarms(t *testing.T) {
	t.Parallel()
	s := newUpgradeSystem(t, versionedAdapter{})
	s.nodes[0].log.Print("hashes agree")
	s.nodes[1].log.Print("hash mismatch at 7")
	all, _ := s.Supervisor.Incidents(nil)
	require.Len(t, all, 1)
	require.Equal(t, `Alarm on n2: divergence, log: "hash mismatch at 7"`, all[0].Headline)
}
