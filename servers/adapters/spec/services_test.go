package spec

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/nemesis/target"
	"ordeal/servers"
)

func TestServiceWithSeveralNodes(t *testing.T) {
	t.Parallel()
	a, err := load(t, validClient+`
bin: ls
start: $BIN $META:10 $META2:10 ${meta $NAME=$HOST:10}
services:
  meta:
    nodes: 2
    start: $BIN $ID $INDEX $IS_FIRST $NODES
    settings: {all: {values: 1, flag: --all}}
`)
	require.NoError(t, err)
	require.Equal(t, servers.Helper{Name: "meta2", Service: "meta", Role: target.RolePD, RunsServer: true},
		a.Helpers(2)[1])

	settings := servers.Settings{Tunables: a.Tunables(servers.Settings{}), Values: map[string]string{"all": "1"}}
	nodes := proxiedNodes(t, a, settings)
	for i, want := range map[int][]string{
		0: {"ls", "out3:13", "out4:14", "meta1=out3:13,meta2=out4:14"},
		2: {"ls", "1", "0", "true", "2", "--all=1"},
		3: {"ls", "2", "1", "false", "2", "--all=1"},
	} {
		cmd, _, err := a.render(nodes[i])
		require.NoError(t, err)
		require.Equal(t, want, cmd.Args)
	}
}

func TestConstantOfAService(t *testing.T) {
	t.Parallel()
	a, err := load(t, minimalFile+`
services:
  meta: {build: ., start: $BIN, faults: all, settings: {size: {values: 5, constant: wal.size int}}}
`)
	require.NoError(t, err)
	require.Len(t, a.programs["meta"].Constants, 1)
	nodes := proxiedNodes(t, a, servers.Settings{Simulated: true})
	require.Empty(t, a.newScope(nodes[0]).constants())
	require.Equal(t, []string{"ORDEAL_SIZE_SETTING=5"}, a.newScope(nodes[2]).constants())
}

func TestLeaderOfAService(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	a, requests := loadWithServer(t, `
services:
  meta:
    nodes: 2
    start: meta
    leader: {run: echo meta2 leads, contains: $NAME}
    transfer: {post: 'URL/$NAME/${target $ID}'}
  s3: {start: s3, faults: all}`)
	nodes := a.exampleNodes()
	coordinator, _ := servers.As[servers.Coordinator](a)
	for _, n := range nodes[2:] {
		leads, _ := coordinator.LeadsService(t.Context(), n)
		require.Equal(t, n.Name == "meta2", leads, n.Name)
	}
	require.False(t, a.loader().findsLeader())
	require.Equal(t, "leader", a.realTimeCall)

	transfer, _ := servers.As[servers.CoordinatorTransfer](a)
	require.NoError(t, transfer.TransferService(t.Context(), nodes[3], nodes[2]))
	require.Equal(t, "POST /meta2/1 ", <-requests)
}

func TestMistakesInServicesAndProbes(t *testing.T) {
	t.Parallel()
	const leader = "{start: x, leader: {run: x}}"
	for text, want := range map[string]string{
		"services:\n a: {start: x, nodes: 16}":                         ":4: nodes: want 1 to 15",
		"services:\n each: {start: x, nodes: 2}":                       `:4: invalid service name "each"`,
		"services:\n a: {start: x, faults: network, leader: {run: x}}": ":4: leader needs faults: all",
		"services:\n a: " + leader + "\n b: " + leader:                 ":5: only one service can have a leader",
		"services:\n a: {start: x, nodes: 2, transfer: {run: x}}":      ":4: transfer needs the key leader",
		"services:\n a: {start: x, nodes: 2}\n a1: " + leader:          ":5: rename the service a1",

		"settings: {b: 1}\nservices:\n a: {start: x $B, nodes: 2, settings: {b: 1}}": ":5: setting b is declared twice",

		"transfer: {run: x}":            ":3: transfer applies only to services",
		"ready: {call: x}":              ":3: call needs a client program",
		"ready: {run: x, on: leader}":   ":3: remove on",
		"ready: {run: x, contains: $X}": ":3: $X: unknown variable",
	} {
		_, err := load(t, minimalFile+text)
		require.ErrorContains(t, err, "ordeal.yaml"+want, text)
	}
}
