package healthy

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/machines/machinestest"
)

// fixedViews has the value of the only field of each node that holds a replica, by name.
type fixedViews map[string]string

func (f fixedViews) Views(_ context.Context, n *servers.Node) ([]servers.View, error) {
	value, ok := f[n.Name]
	if !ok {
		return nil, nil
	}
	return []servers.View{{Name: "data", Fields: map[string]string{"k": value}}}, nil
}

func TestOnlyNodesWithAReplicaAreCompared(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := machinestest.Start(t, new(fake.Counter)).Stores()
		_, err := readViews(fixedViews{"n1": "a", "n3": "a"}, nodes, viewsTimeout)
		require.NoError(t, err)
		_, err = readViews(fixedViews{"n1": "a", "n3": "b"}, nodes, viewsTimeout)
		require.EqualError(t, err, `view data: k is "a" on n1 but "b" on n3`)
	})
}

func TestLifetimes(t *testing.T) {
	t.Parallel()
	with := func(l servers.Lifetime) viewSet {
		return viewSet{"v": {Name: "v", Fields: map[string]string{"k": ""}, Lifetime: l}}
	}
	none := viewSet{}
	require.Equal(t, `view v: k is "" before but absent afterward`, none.changeSince(with(servers.Durable), servers.Durable).Message)
	require.Equal(t, `view v: k is absent before but "" afterward`, with(servers.Durable).changeSince(none, servers.Durable).Message)
	require.Empty(t, none.changeSince(with(servers.Volatile), servers.Durable))
	require.NotEmpty(t, none.changeSince(with(servers.Volatile), servers.Volatile))
	require.Empty(t, with(servers.Expiring).changeSince(none, servers.Volatile))
}

func TestUpgradeMayOnlyAddFields(t *testing.T) {
	t.Parallel()
	before := viewSet{"v": {Fields: map[string]string{"old": "1"}}}
	after := viewSet{"v": {Fields: map[string]string{"old": "2", "new": "1"}}}
	after.dropAdditions(before)
	require.Equal(t, `view v: old is "1" before but "2" afterward`, after.changeSince(before, servers.Durable).Message)
}

// TestDifferencesNameTheirView checks that the differences of two kinds of views are told apart,
// unlike those of two objects.
func TestDifferencesNameTheirView(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"members":                        "members",
		"end of stream GEN2":             "end of stream",
		"contents of limits stream LOGS": "contents of limits stream",
	} {
		difference := compareViews(servers.View{Name: name, Fields: map[string]string{"k": ""}}, servers.View{}, "on n1", "on n2")
		require.Equal(t, want, difference.Part)
		require.Equal(t, want, differenceAfter("a restart", difference, restartProperty).Part)
	}
}

func TestViewsWithoutAFieldMakeARunWeak(t *testing.T) {
	t.Parallel()
	s := &Suite{}
	require.Empty(t, s.ViewWarnings(), "the run has ended before its comparison")
	s.noteCompared([]servers.View{{Name: "status"}})
	require.Equal(t, []string{runs.WeakRun + "no view had a field to compare"}, s.ViewWarnings())
	s.noteCompared([]servers.View{{Name: "status", Fields: map[string]string{"term": "1"}}})
	s.noteCompared(nil)
	require.Empty(t, s.ViewWarnings())
}
