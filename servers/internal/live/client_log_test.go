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
	require.Equal(t, filler, string(p.stderr.tail))

	clients := clientProcesses{Milestones: milestones, all: []*Process{p, {}}}
	reached := map[string]uint64{}
	clients.AddReached(reached)
	require.Equal(t, map[string]uint64{"retry": 2, "redirect": 0}, reached)
}
