package tuning

import (
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
)

// tunedAdapter declares a tunable with a flag, one without, and one that the server lacks.
type tunedAdapter struct{ servers.Adapter }

func (tunedAdapter) Tunables(servers.Settings) []servers.Tunable {
	return []servers.Tunable{
		{Name: "count", Choices: []string{servers.Default, "1..10000"}, Flag: "--count"},
		{Name: "sync", Choices: []string{"2m", "always"}},
		{Name: "new", Choices: []string{"1"}, Missing: "too old"},
	}
}

func tuned(pins, args string) (servers.Settings, error) {
	s := servers.Settings{Args: strings.Fields(args)}
	err := Tune(tunedAdapter{}, &s, pins, io.Discard)
	return s, err
}

func TestSeedsChooseSettings(t *testing.T) {
	t.Parallel()
	free, err := tuned("", "-v")
	require.NoError(t, err)
	pinned, err := tuned("", "-v sync=always")
	require.NoError(t, err)
	var defaults, small int
	for seed := range uint64(1000) {
		s := Choose(free, seed, "register")
		want := map[string]string{"count": s.Values["count"], "sync": "always", "new": servers.Default}
		require.Equal(t, want, Choose(pinned, seed, "register").Values)

		count, err := strconv.Atoi(s.Values["count"])
		if err != nil {
			defaults++
			require.Equal(t, []string{"-v"}, s.Args)
			continue
		}
		require.Equal(t, []string{"--count=" + s.Values["count"], "-v"}, s.Args)
		if count <= 100 {
			small++
		}
	}
	require.InDelta(t, 500, defaults, 50)
	require.InDelta(t, 250, small, 50, "half of a log-uniform range")
}

func TestCommandLineOverridesSettings(t *testing.T) {
	t.Parallel()
	s, err := tuned("default,count=7", "")
	require.NoError(t, err)
	require.Equal(t, map[string]string{"count": "7", "sync": "2m", "new": servers.Default}, Choose(s, 1, "").Values)
	s, err = tuned("count=7", "-count 8")
	require.NoError(t, err)
	require.Equal(t, []string{"-count", "8"}, Choose(s, 1, "").Args)
	for pins, want := range map[string]string{
		"cuont=1":    "(did you mean count?)",
		"other=1":    "(count, sync, new)",
		"count":      "NAME=VALUE",
		"count=9..1": "invalid range",
		"new=1":      "too old",
	} {
		_, err := tuned(pins, "")
		require.ErrorContains(t, err, want)
	}
}
