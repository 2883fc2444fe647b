package timeline

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTranslate(t *testing.T) {
	t.Parallel()
	const recordedLatest = 100
	revisions := Timeline{Latest: 6, anchors: []anchor{{recorded: 90, actual: 5}, {recorded: 80, actual: 2}}}
	for recorded, want := range map[int64]int64{75: 1, 80: 2, 81: 3, 89: 4, 90: 5, 100: 6, 103: 9} {
		require.Equal(t, want, revisions.Translate(recorded, recordedLatest), "revision %d", recorded)
	}
}
