package engine

import (
	"log"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRetriedErrorsDoNotFloodTheLog(t *testing.T) {
	var out strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&out)
	for range 100_000 {
		logger{}.Errorf("compaction failed")
	}
	lines := strings.Count(out.String(), "compaction failed")
	require.Positive(t, lines)
	require.Less(t, lines, 100)
}
