package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
)

func TestFindGuards(t *testing.T) {
	t.Parallel()
	guards, err := findGuards(`package p
		func (s *Store) split() error {
			if frozen { return errors.New("frozen") }
			if err := propose(); err != nil { return fmt.Errorf("split: %w", err) }
			if done { return nil }
			switch {
			case stale: return errStale
			}
			return nil
		}
		func minIndex() (index int, reason string) { if behind { return 0, "behind" }; return 1, "" }
		func onMessage() { if unknown { return }; if vote { grant(); return } }
		func serve() { if follower { s.failRequest(); return }; if idle { return } }
		func canMerge() bool { if large { return false }; return true }
		func isSmall() bool { if large { return false }; return true }
		func (c *Config) Validate() error { if negative { return errInvalid }; return nil }`)
	require.NoError(t, err)
	require.Equal(t, []string{
		"Store.split: frozen",
		"Store.split: stale",
		"minIndex: behind",
		"onMessage: unknown",
		"serve: follower",
		"canMerge: large",
	}, xslices.Map(guards, func(g guard) string { return g.function + ": " + g.condition }))
}
