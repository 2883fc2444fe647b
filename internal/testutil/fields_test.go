package testutil

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompareSettings(t *testing.T) {
	t.Parallel()
	type limits struct{ Bytes, Keys int }
	type config struct {
		Limits limits
		Hook   func()
		Name   string
	}
	shipped := Fields(config{Limits: limits{Bytes: 1}, Hook: func() {}})
	simulated := Fields(config{Limits: limits{Bytes: 2}})
	require.Equal(t, []string{
		`Limits.Bytes ships as "1" but is simulated as "2": make them equal, or list the reason`,
		"Name does not differ: remove its exception",
		"Removed does not differ: remove its exception",
	}, CompareSettings(shipped, simulated, map[string]string{"Hook": "valid", "Name": "stale", "Removed": "stale"}))
}
