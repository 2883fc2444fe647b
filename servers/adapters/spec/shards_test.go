package spec

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/servers"
)

// listShards returns the shards of a server whose list is the given response. keys follows the call in
// the key shards.
func listShards(t *testing.T, keys, response string) ([]servers.Shard, []*servers.Node, error) {
	testutil.OnlyLinux(t)
	a, err := load(t, minimalFile+"shards: {run: cat list, "+keys+"}")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(a.dir, "list"), []byte(response), 0o644))
	nodes := proxiedNodes(t, a, servers.Settings{})
	shards, _ := servers.As[servers.Shards](a)
	all, err := shards.ListShards(t.Context(), nodes[0])
	return all, nodes, err
}

func TestStandardListOfShards(t *testing.T) {
	t.Parallel()
	all, nodes, err := listShards(t, "", `[
		{"id": 18446744073709551615, "end": "m", "replicas": ["n1", 2], "leader": "out2:12", "epoch": [3, 2]},
		{"id": "b", "start": "m", "replicas": ["http://in1:11/"], "leader": "n2", "epoch": 7},
		{"id": "c", "replicas": [], "leader": 0}]`)
	require.NoError(t, err)
	require.Equal(t, []servers.Shard{
		{ID: "18446744073709551615", End: "m", Replicas: nodes, Leader: nodes[1], Epoch: []uint64{3, 2}},
		{ID: "b", Start: "m", Replicas: nodes, Leader: nodes[1], Epoch: []uint64{7}},
		{ID: "c"},
	}, all)

	all, _, err = listShards(t, "slots: 16", `[{"id": 1, "slots": [0, [2, 5], "7-9", "15"], "replicas": []}]`)
	require.NoError(t, err)
	require.Equal(t,
		[]servers.SlotRange{{First: 0, Last: 0}, {First: 2, Last: 5}, {First: 7, Last: 9}, {First: 15, Last: 15}},
		all[0].Slots)
}

func TestFieldsOfShards(t *testing.T) {
	t.Parallel()
	const keys = "keys: hex, node: s$INDEX, " +
		"fields: {list: a.regions, start: from, replicas: peers.store, leader: leader.store, epoch: [e.c, e.v]}"
	all, nodes, err := listShards(t, keys, `{"a": {"regions": [
		{"id": 1, "from": "6b", "peers": [{"store": "s0"}, {"store": "s1"}], "leader": null, "e": {"c": 4, "v": 5}}]}}`)
	require.NoError(t, err)
	require.Equal(t, []servers.Shard{{ID: "1", Start: "k", Replicas: nodes, Epoch: []uint64{4, 5}}}, all)
}

func TestSlotsHaveTheKeysThatTheServerSees(t *testing.T) {
	t.Parallel()
	a, err := load(t, minimalFile+"shards: {run: x, slots: 1000, hash: crc32}")
	require.NoError(t, err)
	shards, _ := servers.As[servers.Shards](a)
	want := shards.Sharding().SlotOf("KEY")
	a.protocol = a.protocol.Escaping(strings.ToUpper)
	require.Equal(t, want, shards.Sharding().SlotOf("key"))

	change := servers.ShardChange{Role: servers.SplitShard, Key: "key"}
	require.Equal(t, "KEY", a.newScope(a.exampleOf(servers.Server)).changeVariables(change)["KEY"])
}

func TestMalformedListOfShards(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ keys, response, want string }{
		{response: `shard 1`, want: "want JSON"},
		{response: `{"regions": []}`, want: "fields.list"},
		{response: `[1]`, want: `item 1: missing field "id"`},
		{response: `[{"id": 1}]`, want: "fields.replicas"},
		{response: `[{"id": 1, "replicas": [{"store": 1}]}]`, want: `field "replicas": want a string or a number`},
		{response: `[{"id": 1, "replicas": [9]}]`, want: `"9" identifies no single node`},
		{response: `[{"id": 1, "replicas": [], "leader": "x"}]`, want: `field "leader"`},
		{response: `[{"id": 1, "replicas": [], "epoch": -1}]`, want: "invalid counter -1"},
		{response: `[{"id": 1, "replicas": [], "to": "m"}, {"id": 2, "replicas": [], "start": "m"}]`, want: "fields.end"},
		{keys: "fields: {epoch: version}", response: `[{"id": 1, "replicas": []}]`, want: `missing field "version"`},
		{keys: "keys: hex", response: `[{"id": 1, "end": "m", "replicas": []}]`, want: `field "end"`},
		{keys: "slots: 4", response: `[{"id": 1, "slots": [[0, 4]], "replicas": []}]`, want: "from 0 to 3"},
		{keys: "slots: 4", response: `[{"id": 1, "slots": [[2, 1]], "replicas": []}]`, want: "invalid item"},
	} {
		_, _, err := listShards(t, c.keys, c.response)
		require.ErrorIs(t, err, servers.ErrMalformedShards, c.response)
		require.ErrorContains(t, err, c.want)
		require.ErrorContains(t, err, c.response)
	}

	_, _, err := listShards(t, "", "[]")
	require.Error(t, err)
	require.NotErrorIs(t, err, servers.ErrMalformedShards, "the cluster may still be forming")
}

func TestKeyEncodings(t *testing.T) {
	t.Parallel()
	require.Equal(t, "6162630000000000fa", encodeMemcomparable([]byte("abc")))
	for name, encoding := range keyEncodings {
		for _, key := range []string{"a", "12345678", "123456789\x00"} {
			decoded, err := encoding.decode(encoding.encode([]byte(key)))
			require.NoError(t, err, name)
			require.Equal(t, key, string(decoded), name)
		}
	}
	_, err := decodeMemcomparable("616263")
	require.Error(t, err)
}

func TestHashes(t *testing.T) {
	t.Parallel()
	// These are the published check values of the three functions.
	for name, want := range map[string]uint32{"crc16": 0x31c3, "crc32": 0xcbf43926, "fnv1a": 0xbb86b11c} {
		require.Equal(t, want, hashes[name]("123456789"), name)
	}
	require.Equal(t, CRC16("a"), CRC16("x{a}{b}"))
	require.NotEqual(t, CRC16("a"), CRC16("{}{a}"))
}

func TestOperationsOnShards(t *testing.T) {
	t.Parallel()
	a, requests := loadWithServer(t, `
services: {meta: {nodes: 2, start: meta}}
shards: {get: URL, slots: 16, hash: crc16, keys: hex, replicas: 2}
operations:
  transfer: {post: 'URL/at$NAME', body: '$SHARD ${source $ID} ${target $ID}'}
  add-replica: {post: 'URL/at$NAME', body: '${target $ID} $N', parameters: {n: 7}}
  drop: {role: remove-replica, post: 'URL/at$NAME', body: '${target $ID}'}
  split: {post: 'URL/at$NAME', body: $KEY $SLOT, on: meta}
  repair: {post: URL/at$NAME}
  move:
    steps:
      - {name: import, on: target, post: 'URL/at$NAME', body: $SLOT}
      - {name: copy, on: source, post: 'URL/at$NAME', body: $OTHER}`)
	shards, _ := servers.As[servers.Shards](a)
	sharding := shards.Sharding()
	require.Len(t, sharding.Roles, 6)
	require.Equal(t, []string{"import", "copy"}, sharding.MoveSteps)
	require.Equal(t, 3, sharding.SlotOf("123456789"))
	_, transfersCluster := servers.As[servers.Transfer](a)
	require.False(t, transfersCluster)
	require.Empty(t, a.generatedOperations(true /* quiet */))

	nodes := a.exampleNodes()
	n1, n2 := nodes[0], nodes[1]
	for want, c := range map[string]servers.ShardChange{
		"/atn2 a 2 1":   {Role: servers.TransferShard, From: n2, To: n1},
		"/atn2 1 7":     {Role: servers.AddReplica, To: n1},
		"/atn2 1":       {Role: servers.RemoveReplica, From: n1},
		"/atmeta2 6b 5": {Role: servers.SplitShard},
		"/atn1 5":       {Role: servers.MoveShard, From: n2, To: n1},
		"/atn2 b":       {Role: servers.MoveShard, From: n2, To: n1, Step: 1},
		"/atn1 ":        {Role: servers.RepairShards, From: n1},
	} {
		if c.Role != servers.RepairShards {
			c.Shard = servers.Shard{ID: "a", Replicas: nodes[:2], Leader: n2}
			c.Other.ID = "b"
			c.Key = "k"
			c.Slot = 5
		}
		require.NoError(t, shards.ChangeShard(t.Context(), c))
		require.Equal(t, "POST "+want, <-requests)
	}
}

func TestCallTriesEachNodeOfAService(t *testing.T) {
	t.Parallel()
	a, requests := loadWithServer(t, `
services: {meta: {nodes: 3, start: meta}}
shards: {get: 'URL/$NAME?${if $IS_FIRST 503}', on: meta}`)
	_, err := declaredShards{a}.ListShards(t.Context(), a.exampleNodes()[0])
	require.ErrorContains(t, err, "on meta2")
	require.Len(t, requests, 2)
}

// shardedClient is a stock client with one shard, and a coordinator whose second node leads.
type shardedClient struct{ fakeClient }

func (shardedClient) Sharding() servers.Sharding {
	return servers.Sharding{Replicas: 3, Roles: []servers.ShardRole{servers.TransferShard}}
}

func (shardedClient) ListShards(context.Context, *servers.Node) ([]servers.Shard, error) {
	return []servers.Shard{{ID: "stock"}}, nil
}

func (shardedClient) ChangeShard(context.Context, servers.ShardChange) error { return os.ErrExist }

func (shardedClient) CoordinatorLeads(_ context.Context, n *servers.Node) (bool, error) {
	return n.Name == "meta2", nil
}

func TestStockClientListsShards(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	protocol := NewProtocol("fake", func(string, struct{}) (shardedClient, error) { return shardedClient{}, nil })
	a := Embedded(minimalFile+"services: {meta: {nodes: 2, start: meta}}\noperations: {split: {run: 'true'}}", protocol)
	nodes := a.exampleNodes()
	shards, _ := servers.As[servers.Shards](a)
	require.Equal(t,
		servers.Sharding{Replicas: 3, Roles: []servers.ShardRole{servers.TransferShard, servers.SplitShard}},
		shards.Sharding())
	all, err := shards.ListShards(t.Context(), nodes[0])
	require.NoError(t, err)
	require.Equal(t, "stock", all[0].ID)

	change := servers.ShardChange{Role: servers.TransferShard, Shard: servers.Shard{Leader: nodes[0]}}
	require.ErrorIs(t, shards.ChangeShard(t.Context(), change), os.ErrExist)
	change.Role = servers.SplitShard
	require.NoError(t, shards.ChangeShard(t.Context(), change))

	coordinator, _ := servers.As[servers.Coordinator](a)
	leads, err := coordinator.LeadsService(t.Context(), nodes[3])
	require.True(t, leads, err)
}

func TestMistakesInShards(t *testing.T) {
	t.Parallel()
	const operation = "shards: {run: x}\noperations:\n "
	for text, want := range map[string]string{
		"shards: {replicas: 3}":                ":3: shards: want exactly one of the keys",
		"shards: {run: x, keys: octal}":        `:3: keys: unknown encoding "octal"`,
		"shards: {run: x, hash: crc16}":        ":3: hash needs the key slots",
		"shards: {run: x, slots: 4, hash: x}":  `:3: unknown hash "x"`,
		"shards: {run: x, fields: {slots: s}}": ":3: the field slots needs the key slots",
		"shards: {run: x, fields: {peers: p}}": `:3: unknown key "peers"`,
		"shards: {run: x, on: meta}":           ":3: on: want leader",
		"shards: {run: x, node: $X}":           ":3: $X: unknown variable",
		"operations:\n split: {run: x}":        ":4: the role split needs the key shards",

		"shards: {run: x, slots: 8}\noperations:\n move: {run: x $SHARD}": ":5: move must use $SLOT or $KEY",

		operation + "split: {run: x $SLOT}":                      ":5: $SLOT: unknown variable",
		operation + "split: {run: 'x ${target $ID}'}":            ":5: ${target: only operations that apply",
		operation + "split: {run: 'x ${keys $KEY}'}":             ":5: ${keys: only the role batch-split",
		operation + "split: {run: x, on: source}":                ":5: on: want leader",
		operation + "split: {run: x $KEY, parameters: {key: 1}}": ":5: rename the parameter",
		operation + "a: {steps: [{name: a, run: x}]}":            ":5: steps needs a role that changes a shard",
		operation + "move: {run: x, steps: [{name: a, run: x}]}": ":5: move run into the steps",
		operation + "move: {steps: [{name: a, rn: x}]}":          `:5: unknown key "rn"`,
		operation + "move: {steps: [{run: x}]}":                  `:5: invalid name ""`,
		operation + "a: {run: x $SHARD}":                         ":5: $SHARD: unknown variable",
	} {
		_, err := load(t, minimalFile+text)
		require.ErrorContains(t, err, "ordeal.yaml"+want, text)
	}
}

func TestLearnersAndJointConfigurationsInTheList(t *testing.T) {
	t.Parallel()
	const selecting = "fields: {replicas: peers.store, learners: 'peers[role=1].store', " +
		"promoting: 'peers[role=in].store', demoting: 'peers[old=true].store'}"
	for keys, response := range map[string]string{
		"": `[{"id": 1, "replicas": [1], "learners": [2]},
			{"id": 2, "start": "m", "end": "", "replicas": [1, 2], "promoting": [1], "demoting": [2]}]`,
		selecting: `[{"id": 1, "peers": [{"store": 1}, {"store": 2, "role": 1}]},
			{"id": 2, "start": "m", "end": "", "peers": [{"store": 1, "role": "in"}, {"store": 2, "old": true}]}]`,
	} {
		all, nodes, err := listShards(t, keys, response)
		require.NoError(t, err)
		require.Equal(t, []servers.Shard{
			{ID: "1", Replicas: nodes, Learners: nodes[1:]},
			{ID: "2", Start: "m", Replicas: nodes, Promoting: nodes[:1], Demoting: nodes[1:]},
		}, all)
	}

	_, _, err := listShards(t, "fields: {learners: 'peer[role=1].store'}", `[{"id": 1, "replicas": []}]`)
	require.ErrorContains(t, err, "set its path in fields.learners")
}

func TestOperationsWithLists(t *testing.T) {
	t.Parallel()
	a, requests := loadWithServer(t, `
shards: {get: URL, keys: hex}
operations:
  add-learner: {post: URL/learner, body: '${target $ID}'}
  change-voters: {post: URL/voters, body: '[${promoted $ID}] [${demoted $ID}] $EXPLICIT_LEAVE'}
  leave-joint: {post: URL/leave, body: $SHARD}
  batch-split: {post: URL/split, body: '[${keys "$KEY"}] $KEY${if $KEEPS_RIGHT !}'}`)
	shards, _ := servers.As[servers.Shards](a)
	nodes := a.exampleNodes()[:2]
	for want, c := range map[string]servers.ShardChange{
		"/learner 2":             {Role: servers.AddLearner, To: nodes[1]},
		"/voters [2] [1] true":   {Role: servers.ChangeVoters, Promote: nodes[1:], Demote: nodes[:1], ExplicitLeave: true},
		"/voters [1,2] [] false": {Role: servers.ChangeVoters, Promote: nodes},
		"/leave a":               {Role: servers.LeaveJoint},
		`/split ["6b","6c"] 6b!`: {Role: servers.BatchSplitShard, Key: "k", Keys: []string{"k", "l"}, KeepsRight: true},
	} {
		c.Shard = servers.Shard{ID: "a", Replicas: nodes}
		require.NoError(t, shards.ChangeShard(t.Context(), c))
		require.Equal(t, "POST "+want, <-requests)
	}
}

func TestStepsOfOtherRolesAreSentTogether(t *testing.T) {
	t.Parallel()
	a, requests := loadWithServer(t, `
shards: {get: URL}
operations:
  split:
    steps:
      - {name: pause, post: URL/pause}
      - {name: split, post: 'URL/split?503'}
      - {name: resume, post: URL/resume}`)
	c := servers.ShardChange{Role: servers.SplitShard, Shard: servers.Shard{Leader: a.exampleNodes()[0]}}
	require.ErrorContains(t, declaredShards{a}.ChangeShard(t.Context(), c), "503")
	require.Len(t, requests, 2)
	require.Contains(t, <-requests, "/pause")
}
