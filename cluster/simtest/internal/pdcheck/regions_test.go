package pdcheck

import (
	"testing"

	"ordeal/pd/core"
)

func TestHeartbeats(t *testing.T) {
	t.Parallel()
	runScenarios(t, View, []scenario{
		{want: "higher epoch", do: func(f *fixture) {
			f.left.Region.RegionEpoch.ConfVer--
			f.claim(f.left, nil)
		}},
		{want: "higher term", do: func(f *fixture) {
			f.left.Term--
			f.claim(f.left, nil)
		}},
		{want: "overlaps the newer", do: func(f *fixture) {
			f.left.Region.RegionEpoch.Version++
			f.sendHeartbeats()
			f.claim(newRegion(3, "c", "d"), nil)
		}},
		{want: "superseded at version 5", do: func(f *fixture) {
			f.sendHeartbeat(newRegion(3, "c", "d"))
			f.claim(f.left, nil)
		}},
		{want: "no newer state", do: func(f *fixture) { f.claim(f.left, core.ErrStale) }},
		{want: "2 regions instead of 1", do: func(f *fixture) { f.claim(newRegion(1, "", ""), nil) }},
		{want: "lacks the region", do: func(f *fixture) { f.claim(newRegion(3, "", "m"), nil) }},
		{want: "its view shows", do: func(f *fixture) {
			f.lag(2)
			f.claim(f.left, nil)
		}},
		{want: "the time of the last split", do: func(f *fixture) {
			f.regions[1].splitAt++
			f.sendHeartbeats()
		}},
		{want: "unmeasured is false", do: func(f *fixture) {
			f.left.Interval = nil
			f.regions[1].traffic = nil
			f.sendHeartbeats()
		}},
		{want: "PD scheduled region 1", do: func(f *fixture) {
			f.sendHeartbeat(newRegion(3, "c", "d"))
			f.respond(nil)
		}},
	})
}
