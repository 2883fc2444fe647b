package invariants

import (
	"testing"

	"ordeal/internal/event"
	"ordeal/internal/proto/region"
)

func TestDueReports(t *testing.T) {
	t.Parallel()
	watches := func(f fixture) { f.watchDueReports() }
	endsTurn := func(f fixture) { event.Publish(&f.Load, event.Load{Store: 1}) }
	isElected := func(f fixture) { event.Publish(&f.Elected, event.Elected{Store: 1, Region: leftID, Term: 6}) }
	stepsDown := func(f fixture) {
		event.Publish(&f.LeaderChanged, event.LeaderChanged{Store: 1, Region: leftID, Term: 6})
	}
	changesMembers := func(f fixture) {
		next := region.Clone(f.replica(1, leftID).region)
		next.RegionEpoch.ConfVer++
		event.Publish(&f.RegionChanged, event.RegionChanged{Store: 1, Region: next})
	}
	expectObjection(t, nil, "", watches, isElected, reportsNothing, endsTurn)
	expectObjection(t, nil, "", watches, isElected, stepsDown, endsTurn)
	expectObjection(t, checkReportIsPrompt, "not reported its election", watches, isElected, endsTurn)
	expectObjection(t, checkReportIsPrompt, "conf_ver 1, want 2", watches, reportsNothing, changesMembers, endsTurn)
}
