package live

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClientMilestonesCountDiscardedLines(t *testing.T) {
	t.Parallel()
	milestones := map[string]*regexp.Regexp{
		"retry":    regexp.MustCompile(`^retried$`),
		"redirect": regexp.MustCompile(`redirected`),
	}
	p := &Process{stderr: clientLog{milestones: milestones}}
	filler := strings.Repeat("x", stderrMax)
	for _, text := range []string{"retried\nnot retried\nret", "ried", "\n", filler} {
		_, err := io.WriteString(&p.stderr, text)
		require.NoError(t, err)
	}
	require.Equal(t, filler, string(p.stderr.ends()[len(p.stderr.ends())-stderrMax:]))

	clients := clientProcesses{Milestones: milestones, all: []*Process{p, {}}}
	reached := map[string]uint64{}
	clients.AddReached(reached)
	require.Equal(t, map[string]uint64{"retry": 2, "redirect": 0}, reached)
}

func TestClientLogKeepsBothEnds(t *testing.T) {
	t.Parallel()
	var log clientLog
	_, err := io.WriteString(&log, "first\n"+strings.Repeat("noise\n", 100_000)+"last\n")
	require.NoError(t, err)
	require.LessOrEqual(t, len(log.text), 8*stderrMax)
	require.Regexp(t, `^first\n(noise\n)+\[ordeal: .*omitted]\n(noise\n)+last\n$`, string(log.ends()))
}
