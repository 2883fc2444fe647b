package invariants

import (
	"testing"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

func TestRecoveryPreconditions(t *testing.T) {
	t.Parallel()
	learnsOfRemoval := func(store uint64) action {
		c := &ordealpb.PDCheckpoint{Recovery: &ordealpb.RecoveryRecord{Generation: 7, RemovedStores: []uint64{store}}}
		return func(f fixture) {
			f.AllowLostHistory()
			event.Publish(&f.CheckpointAdopted, event.CheckpointAdopted{Store: 1, Checkpoint: c, Tick: 3})
		}
	}
	accepts := func(generation uint64) action {
		return receives(&ordealpb.StorePacket{Generation: generation, Alive: &ordealpb.StoreAlive{}})
	}
	expectObjection(t, checkRecoveryStep, "to generation 0", accepts(0), learnsOfRemoval(2), accepts(7), accepts(0))
	expectObjection(t, checkRecoveryStep, "was removed", learnsOfRemoval(1), accepts(7))

	suspends := func(f fixture) { event.Publish(&f.Suspended, event.Suspended{Store: 1, Attempt: 7}) }
	resumes := func(f fixture) { event.Publish(&f.Resumed, event.Resumed{Store: 1, Attempt: 7}) }
	bootstraps := func(f fixture) { event.Publish(&f.Bootstrapped, event.Bootstrapped{Store: 1}) }
	expectObjection(t, checkRecoveryStep, "suspended", suspends, receives(&ordealpb.StorePacket{}), accepts(0))
	expectObjection(t, checkRecoveryStep, "ticked", suspends, resumes, waits(1), suspends, waits(1))
	expectObjection(t, checkRecoveryStep, "first region", bootstraps, learnsOfRemoval(2), bootstraps)

	callsPD := func(tick uint64) action {
		return func(f fixture) { event.Publish(&f.PDRequestSent, event.PDRequestSent{Store: 1, Tick: tick}) }
	}
	expectObjection(t, checkRecoveryStep, "requests to PD", learnsOfRemoval(1), callsPD(3), callsPD(4))

	salvages := func(store world.NodeID, end []byte) action {
		members := []*metapb.Peer{peerOn(1, 11)}
		e := event.EntrySalvaged{
			Store:     store,
			Region:    regionAt(leftID, nil, keyB, 1, 1, members),
			Projected: regionAt(leftID, nil, end, 1, 1, members),
		}
		return func(f fixture) { event.Publish(&f.EntrySalvaged, e) }
	}
	expectObjection(t, checkRecoveryStep, "holds only", salvages(1, keyA), salvages(1, keyB), salvages(1, nil))
	expectObjection(t, checkRecoveryStep, "peer was removed", salvages(2, keyB))
}

func TestRehearsals(t *testing.T) {
	t.Parallel()
	// rehearses applies a command without an effect on the descriptor, after changing a correct rehearsal.
	rehearses := func(change func(*event.RecoveryRehearsed)) action {
		return func(f fixture) {
			desc := f.replica(1, leftID).region
			e := event.RecoveryRehearsed{Store: 1, Projected: desc, HasEffect: true, Report: &ordealpb.ReplicaReport{
				Region:    desc,
				PeerId:    11,
				Applied:   &ordealpb.LogPosition{Index: 6, Term: 6},
				Unapplied: []*ordealpb.LogPosition{{Index: 7, Term: 6}},
			}}
			change(&e)
			event.Publish(&f.RecoveryRehearsed, e)
			applies(leftID, &ordealpb.CollectGarbageCommand{})(f)
		}
	}
	expectObjection(t, nil, "", rehearses(func(*event.RecoveryRehearsed) {}))
	expectObjection(t, checkRehearsal, "projected region is wrong",
		rehearses(func(e *event.RecoveryRehearsed) { e.Projected = regionOf(leftID) }))
	expectObjection(t, checkRehearsal, "frozen is true", rehearses(func(e *event.RecoveryRehearsed) { e.IsFrozen = true }))
	expectObjection(t, checkRehearsal, "writes is false", rehearses(func(e *event.RecoveryRehearsed) { e.HasEffect = false }))
	expectObjection(t, checkRehearsal, "merging", rehearses(func(e *event.RecoveryRehearsed) { e.Report.Merging = true }))
}
