package redis

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/workloads"
)

func TestSlotOf(t *testing.T) {
	t.Parallel()
	require.Equal(t, 12739, slotOf("123456789"))
	require.Equal(t, slotOf("lock"), slotOf("{lock}-fence"))
}

// TestRedirects checks that MOVED changes the route of later requests, and that ASK does not.
func TestRedirects(t *testing.T) {
	t.Parallel()
	for code, wantsAsking := range map[string]bool{"MOVED": false, "ASK": true} {
		// The target closes the connection at ASKING, so the write succeeds only without it.
		target := startServer(t, map[string]string{"SET": "+OK"})
		source := startServer(t, map[string]string{"SET": "-" + code + " 7 " + target.Addr})
		c := mustClient(t, source.Addr, clientOptions{})
		first := c.Put(t.Context(), "k", "v")
		source.Stop()
		second := c.Put(t.Context(), "k", "v")
		c.Close()
		if wantsAsking {
			require.ErrorIs(t, first, workloads.ErrNoEffect)
			require.ErrorIs(t, second, workloads.ErrNoEffect)
			require.Equal(t, []string{"ASKING"}, target.Stop())
		} else {
			require.NoError(t, errors.Join(first, second))
		}
	}
}

// TestWriteAfterRedirectIsSentOnce checks that a redirect does not make a later error a rejection.
func TestWriteAfterRedirectIsSentOnce(t *testing.T) {
	t.Parallel()
	target := startServer(t, map[string]string{"ASKING": "+OK"})
	source := startServer(t, map[string]string{"SET": "-ASK 7 " + target.Addr})
	c := mustClient(t, source.Addr, clientOptions{})
	err := c.Put(t.Context(), "k", "v")
	c.Close()
	require.Error(t, err)
	require.NotErrorIs(t, err, workloads.ErrNoEffect)
	require.Equal(t, []string{"SET"}, target.Stop())
}

func TestTopology(t *testing.T) {
	t.Parallel()
	view, err := parseTopology(`b 10.0.0.2:6379@16379,host master - 0 0 2 connected 7 5461-10921
a 10.0.0.1:6379@16379 master,fail - 0 0 1 disconnected
d 10.0.0.4:6379@16379 myself,master - 0 0 5 connected 0-6 8-5460 [9->-b] [12000-<-c]
c 10.0.0.3:6379@16379 master - 0 0 3 connected 10922-16383
e 10.0.0.5:6379@16379 slave b 0 0 2 connected
`)
	require.NoError(t, err)
	require.Equal(t, map[int]string{9: "b"}, view[0].migrating)
	require.Equal(t, map[int]string{12000: "c"}, view[0].importing)
	nodes := map[string]*servers.Node{}
	for _, m := range view {
		nodes[m.addr] = &servers.Node{Name: m.id}
	}
	shards := view.shards(nodes)
	require.Len(t, shards, 3)
	require.Equal(t, "1", shards[0].ID, "the promoted replica keeps the ID of its shard")
	require.Equal(t, servers.Shard{
		ID:       "2",
		Slots:    []servers.SlotRange{{First: 7, Last: 7}, {First: 5461, Last: 10921}},
		Leader:   &servers.Node{Name: "b"},
		Replicas: []*servers.Node{{Name: "b"}, {Name: "e"}},
		Epoch:    []uint64{2},
	}, shards[1])

	for _, text := range []string{"", "a b", "a :1@2 myself - 0 0 1 connected x"} {
		_, err := parseTopology(text)
		require.ErrorIs(t, err, servers.ErrMalformedShards, text)
	}
}
