package nemesis

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDescribe(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"partition isolate(leader(3))": "separates the leader from the other stores",
		"partition halves(0x3)":        "partitions the stores in bit mask 0x3 from the others",
		"disk all slow(0.010s)":        "adds 0.010s to each fsync",
		"crash-on sync store(2)":       "store(2) repeatedly loses power at the event and restarts immediately",
		"upgrade all process": "stops a node that has the old version gracefully, and starts the new version; " +
			"in this variant: kills the process or cuts its power instead",
	} {
		f, err := ParseFault(text)
		require.NoError(t, err)
		require.Equal(t, want, Describe(f))
	}
}
