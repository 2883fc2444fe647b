package pdcheck

import (
	"testing"
	"time"

	"ordeal/internal/proto/metapb"
	"ordeal/pd"
	"ordeal/pd/schedule"
)

func TestRepetitions(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "still occupies", do: func(f *fixture) {
			f.startMerge()
			f.left.Region.RegionEpoch.Version += 2
			f.respond(nil)
		}},
		{want: "rolled back only", do: func(f *fixture) {
			f.startMerge()
			f.left.Region.RegionEpoch.Version += 2
			f.sendHeartbeats()
			f.end(schedule.OutcomeCanceled)
			f.startMerge()
		}},
		{want: "is not running", do: func(f *fixture) {
			f.startMerge()
			end := schedule.OperatorRecord{Operator: f.running[0].Operator, Outcome: schedule.OutcomeCanceled}
			end.Reason = pd.CanceledOnRequest
			f.onEnded(end)
			f.onEnded(end)
		}},
		{want: "instead of 2m", do: func(f *fixture) {
			f.start(schedule.KindAdmin, add(5), remove(3))
			f.now = f.now.Add(time.Minute)
			f.end(schedule.OutcomeExpired)
			f.start(schedule.KindAdmin, add(5), remove(3))
		}},
		{want: "3 such operators have failed in a row", do: func(f *fixture) {
			for range failuresMax + 1 {
				f.start(schedule.KindBalanceLeader, transfer(2))
				f.cancelOnRequest()
			}
		}},
		{want: "reverses a move", do: func(f *fixture) {
			f.start(schedule.KindBalanceRegion, add(5), remove(3))
			f.setRole(5, metapb.PeerRole_Voter)
			f.drop(3)
			f.right.Region.Peers[2] = peer(5)
			f.sendHeartbeats()
			f.end(schedule.OutcomeFinished)
			f.start(schedule.KindBalanceRegion, add(3), remove(5))
		}},
	})
}
