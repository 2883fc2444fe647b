package nemesis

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

func TestTextOfWrittenForms(t *testing.T) {
	t.Parallel()
	const text = `+0.000s for 1.000s pause-goroutine all in mvcc.(*store).Compact before lock by 0.060s odds(2)
+0.000s for 1.000s pause-goroutine store(2) in main.syncPath under main.snapshot before file-change by 0.001s
+0.020s await goroutine-paused on store(2) within 6.000s
+0.020s await merging within 2.000s
`
	s, err := ParseSchedule(text)
	require.NoError(t, err)
	require.Equal(t, text, s.String())
	require.Equal(t, "a pause of 1ms in main.syncPath, called by main.snapshot, before changing a file",
		s[1].Fault.(PauseGoroutine).GoroutinePause.String())

	_, err = ParseSchedule("+0s for 1s pause-goroutine all in snapshot before lock by 1s")
	require.ErrorContains(t, err, "want a function such as main.snapshot")
	_, err = ParseSchedule("+0s when merging within 1s: await merging within 1s")
	require.ErrorContains(t, err, "cannot be nested")
}
