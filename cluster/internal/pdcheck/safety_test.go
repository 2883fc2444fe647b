package pdcheck

import (
	"testing"

	"ordeal/internal/proto/metapb"
	"ordeal/pd/schedule"
)

func TestAlternatives(t *testing.T) {
	t.Parallel()
	runScenarios(t, Operator, []scenario{
		{want: "more failures without s2:2", do: func(f *fixture) {
			f.setRole(5, metapb.PeerRole_Voter)
			f.lag(2)
			f.start(schedule.KindReplica, remove(3))
		}},
		{want: "better isolated without s1:1", do: func(f *fixture) {
			f.setRole(4, metapb.PeerRole_Voter)
			f.start(schedule.KindReplica, remove(3))
		}},
		{want: "better isolated on s5", do: func(f *fixture) {
			f.fail(3)
			f.start(schedule.KindReplica, add(4), remove(3))
		}},
		{want: "is healthier", do: func(f *fixture) {
			f.setRole(3, metapb.PeerRole_Learner)
			f.setRole(5, metapb.PeerRole_Learner)
			f.lag(3)
			f.start(schedule.KindReplica, add(3))
		}},
	})
}

func TestOmittedRepairs(t *testing.T) {
	t.Parallel()
	runScenarios(t, Repair, []scenario{
		{want: "", do: func(f *fixture) { f.respond(nil) }},
		{want: "can be replaced", do: func(f *fixture) {
			f.fail(3)
			f.respond(nil)
		}},
		{want: "", do: func(f *fixture) {
			f.fail(3)
			f.lag(2)
			f.respond(nil)
		}},
		{want: "can be promoted", do: func(f *fixture) {
			f.setRole(3, metapb.PeerRole_Learner)
			f.respond(nil)
		}},
		{want: "can be added", do: func(f *fixture) {
			f.drop(3)
			f.respond(nil)
		}},
		{want: "a peer can be added", do: func(f *fixture) {
			f.cfg.Limits.OperatorsPerStoreMax = 1
			f.startRight(schedule.KindAdmin, add(5), remove(3))
			f.drop(3)
			f.respond(nil)
		}},
		{want: "needs no replacement", do: func(f *fixture) {
			f.setRole(5, metapb.PeerRole_Voter)
			f.fail(3)
			f.tick()
		}},
		{want: "on s3 can be replaced", do: func(f *fixture) {
			f.start(schedule.KindAdmin, transfer(2))
			f.fail(3)
			f.tick()
		}},
		{want: "can be removed", do: func(f *fixture) {
			f.setRole(5, metapb.PeerRole_Voter)
			f.respond(nil)
		}},
	})
}
