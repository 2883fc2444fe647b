package simtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/journal"
	"ordeal/nemesis"
	"ordeal/world"
)

// TestLocate: a symptom goes back to a disk fault of its node, or to the last step of its replica. Steps of other stores
// and regions, old steps, and checks that see the step themselves change nothing.
func TestLocate(t *testing.T) {
	t.Parallel()
	ms := func(n int) world.Time { return world.Time(time.Duration(n) * time.Millisecond) }
	line := func(at int, node string, region uint64, event string) journal.Line {
		return journal.Line{At: ms(at), Node: node, Region: region, Event: event}
	}
	schedule, err := nemesis.ParseSchedule("+1s for 1s disk store(2) full\n")
	require.NoError(t, err)
	full := func(evidence string) []nemesis.Record {
		r := nemesis.Record{Entry: schedule[0], AppliedAt: ms(4000), HealedAt: nemesis.Open}
		r.TookEffect, r.Text = true, evidence
		return []nemesis.Record{r}
	}
	const usual = "system/store/apply.go:applyOps"
	snapshot := []journal.Line{line(4990, "s2", 7, journal.RegionChanged), line(4990, "s2", 7, journal.SnapshotApplied)}
	for _, c := range []struct {
		name         string
		exact        bool
		lines        []journal.Line
		faults       []nemesis.Record
		file, origin string
	}{
		{name: "snapshot", lines: snapshot, file: "system/store/snapshot.go:restore", origin: "s2 applied a snapshot of region 7"},
		{name: "no symptom", exact: true, lines: snapshot, faults: full("disk of s2"), file: usual},
		{name: "unrelated", faults: full("disk of s3"), file: usual, lines: []journal.Line{line(3000, "s2", 7, journal.Split),
			line(4990, "s3", 7, journal.Split), line(4990, "s2", 8, journal.Split), line(5001, "s2", 7, journal.Split)}},
		{name: "crash in a split", lines: []journal.Line{line(3000, "s2", 7, journal.Split), line(5000, "s2", 7, journal.Started)},
			file: "system/store/split_apply.go:applySplit", origin: "s2 applied a split of region 7, and crashed"},
		{name: "crash long after a split", file: usual, origin: "s2 restarted and loaded region 7", lines: []journal.Line{
			line(2000, "s2", 7, journal.Split), line(3000, "s2", 8, journal.Elected), line(5000, "s2", 7, journal.Started)}},
		{name: "full disk", lines: snapshot, faults: full("disk of s2"), file: "internal/engine/engine.go:Commit",
			origin: "s2 went on after its full disk refused a write"},
	} {
		v := checker.Violation{Message: "store 2 has other data in region 7", At: ms(5000), File: usual, Symptom: checker.WrongState}
		if c.exact {
			v.Symptom = checker.NoSymptom
		}
		locate(&v, nil, c.lines, c.faults)
		require.Equal(t, c.file, v.File, c.name)
		if c.origin == "" {
			require.Nil(t, v.Origin, c.name)
		} else {
			require.Equal(t, c.origin, v.Origin.What, c.name)
		}
	}
}
