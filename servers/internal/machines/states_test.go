package machines

import (
	"context"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/simproc"
	"ordeal/world"
)

// compactingAdapter has one milestone in its output, and one in its files.
type compactingAdapter struct{ servers.Adapter }

func (compactingAdapter) Traits() servers.Traits {
	return servers.Traits{Milestones: map[string]*regexp.Regexp{
		"Compaction done": regexp.MustCompile(`freed \d+`),
		"second file":     regexp.MustCompile(`/2\.log`),
	}}
}

func TestLoggedStates(t *testing.T) {
	t.Parallel()
	for line, want := range map[string][]string{
		"freed 12 pages":                     {"any", "compaction-done"},
		`{"msg":"Compacting the index"}`:     {"any", "mentions-compaction"},
		"n2 was elected":                     {"any", "mentions-election"},
		`{"msg":"selected","compaction":10}`: nil,
		"opened /2.log":                      nil,
	} {
		s := New(Config{Adapter: compactingAdapter{}}).states
		m := &Machine{Node: &servers.Node{ID: 2}}
		var got []string
		for _, state := range s.States() {
			notify := func(target.Match) { got = append(got, state) }
			s.watch(&stateWaiter{state: state, notify: notify})
			// Neither a wait for another node nor a canceled one is notified.
			s.watch(&stateWaiter{state: state, node: &Machine{Node: &servers.Node{ID: 1}}, notify: notify})
			cancel := s.watch(&stateWaiter{state: state, notify: notify})
			cancel()
		}
		s.observeLine(m, line)
		s.observeLine(m, line) // each wait ends at most once
		require.Equal(t, want, got, line)
	}
}

// trappingBackend has traps that trigger with the locations from a channel.
type trappingBackend struct {
	backend.Backend
	locations <-chan string
}

func (b trappingBackend) AwaitTrap(ctx context.Context, _ simproc.Trap) string {
	select {
	case location := <-b.locations:
		return location
	case <-ctx.Done():
		return ""
	}
}

// TestMatchRemovesOtherTraps checks that no store is held for a condition that is already true.
func TestMatchRemovesOtherTraps(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, &replaceableAdapter{})
		s.run.GoFault = func(f func(world.Proc)) { go f(nil) }
		locations := make(chan string)
		for _, m := range s.nodes {
			m.backend = trappingBackend{m.backend, locations}
		}
		matches := make(chan target.Match)
		_, err := s.states.Await(target.Condition{State: stateRareFileOp}, 0 /* region */, func(_ world.Proc, m target.Match) {
			matches <- m
		})
		require.NoError(t, err)
		synctest.Wait()

		locations <- "at a rename"
		require.Equal(t, "at a rename", (<-matches).Detail)
		synctest.Wait()
		for _, m := range s.nodes {
			require.False(t, m.hasTrap.Load(), "node %d", m.ID)
		}
	})
}

// TestRequestIsAnnouncedWhenItIsSent checks that no fault precedes the request for which it waits.
func TestRequestIsAnnouncedWhenItIsSent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, &replaceableAdapter{})
		var seen target.Match
		var delay time.Duration
		request := func(call func(context.Context)) {
			seen, delay = target.Match{}, 0
			began := time.Now()
			notify := func(m target.Match) { seen, delay = m, time.Since(began) }
			cancel := s.states.watch(&stateWaiter{state: stateMemberChange, notify: notify})
			defer cancel()
			require.NoError(t, s.Members.request(s.node(1), s.node(3), func(ctx context.Context) error {
				call(ctx)
				return nil
			}))
		}

		request(func(context.Context) { time.Sleep(time.Second) })
		require.Equal(t, target.Match{Store: 1, Peer: 3}, seen)
		require.Equal(t, postponeTimeout, delay)

		request(func(ctx context.Context) {
			announce := servers.PostponeAnnouncement(ctx)
			time.Sleep(time.Second)
			announce(s.node(2).Node)
		})
		require.Equal(t, target.Match{Store: 2, Peer: 3}, seen)
		require.Equal(t, time.Second, delay)

		request(func(ctx context.Context) { servers.PostponeAnnouncement(ctx) })
		require.Zero(t, seen, "no request was sent")
	})
}
