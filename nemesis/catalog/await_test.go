package catalog_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAwaitPostponesTheRestOfTheSchedule(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+1s for 2s kill store(1)
		+2s await compacting on store(2) within 5s
		+9.5s for 0.5s kill store(3)`)
	requireSpan(t, records[0], 1, 4)
	requireSpan(t, records[1], 2, 3)
	requireSpan(t, records[2], 10.5, 11) // the wait does not count toward the limit of 10 s
}

func TestAwaitOfEventThatDoesNotOccurIsSkipped(t *testing.T) {
	t.Parallel()
	records := new(serverTarget).run(t, `+1s await compacting on store(1) within 2.5s
		+2s await flushing within 1s
		+3s for 1s kill store(1)`)
	require.Equal(t, "waited 2.500s for compacting, which did not occur", records[0].Skipped)
	require.Contains(t, records[1].Skipped, "unknown state flushing")
	requireSpan(t, records[2], 5.5, 6.5)
}
