package steps

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	clustersim "ordeal/cluster/sim"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/region"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// A regionOperation is a valid request that makes a region do a certain kind of work. The steps
// straggler and repeated-failures combine these operations with their faults.
type regionOperation struct {
	// name is a noun, such as "split".
	name string
	// families lists the fault families that the operation needs.
	families []string
	// request makes one attempt. A nil error means that the cluster has accepted the request, which it
	// may still be working on.
	request func(*administrator, nemesis.Region) error
}

// The operations. Those that concern a follower choose the administrator's victim.
var (
	opWrite    = regionOperation{name: "write", request: (*administrator).writeKey}
	opRead     = regionOperation{name: "read", request: (*administrator).readKey}
	opSplit    = regionOperation{name: "split", families: []string{"split"}, request: (*administrator).split}
	opMergeOut = regionOperation{name: "merge", families: []string{"merge"}, request: (*administrator).mergeOut}
	opMergeIn  = regionOperation{name: "merge", families: []string{"merge"}, request: (*administrator).mergeIn}
	opRollback = regionOperation{
		name:     "doomed merge",
		families: []string{"merge", "split", state.DropFamily},
		request:  (*administrator).mergeIntoChangingTarget,
	}
	opAddLearner = regionOperation{
		name:     "conf change",
		families: []string{"learner"},
		request:  (*administrator).addLearner,
	}
	opDemote  = regionOperation{name: "demotion", families: []string{"joint"}, request: (*administrator).demote}
	opRemove  = regionOperation{name: "removal", families: []string{"conf-change"}, request: (*administrator).remove}
	opReplace = regionOperation{
		name:     "replacement",
		families: []string{"conf-change", "learner"},
		request:  (*administrator).replace,
	}
	opTransfer = regionOperation{
		name:     "leader transfer",
		families: []string{"transfer-leader"},
		request:  (*administrator).transfer,
	}
	opSnapshot = regionOperation{name: "snapshot", families: []string{state.DropFamily}, request: (*administrator).outrunVictim}
	opOperator = regionOperation{
		name:     "operator",
		families: []string{"pd-operator-burst"},
		request:  (*administrator).orderMove,
	}
)

// errInapplicable is wrapped by the result of an operation that the region's state rules out.
var errInapplicable = errors.New("the operation does not apply")

// administrator performs operations from a proc.
type administrator struct {
	state.Script
	p   world.Proc
	rng *rand.Rand
	// victim is the store whose replicas the step makes lag.
	victim world.NodeID
}

// hasPeerOn reports whether a region has a peer of any role on a store.
func hasPeerOn(g nemesis.Region, store world.NodeID) bool {
	return slices.ContainsFunc(g.Peers, func(m nemesis.Peer) bool { return m.Store == store })
}

// perform makes one attempt at an operation on the region that now contains a key.
func (a *administrator) perform(op regionOperation, key []byte) error {
	g := a.RegionAt(key)
	if g.ID == 0 {
		return fmt.Errorf("no region contains %s", region.FormatKey(key))
	}
	return op.request(a, g)
}

// writeKey overwrites or deletes a key that no workload uses.
func (a *administrator) writeKey(g nemesis.Region) error {
	const deleteOdds = 3
	key := a.Cluster.FirstKey(g)
	kv := a.Cluster.KV(a.p, kvclient.Leader)
	if a.rng.IntN(deleteOdds) == 0 {
		what := phrase.Format("deletes %q in %s", phrase.Key(key), phrase.Region(g.ID))
		return a.Request(state.NoFamily, what, func() error { return kv.Delete(context.Background(), key) })
	}
	value := fmt.Sprint(state.UniqueValue(a.p), " ", a.rng.Uint64()) // several procs may write at once
	what := phrase.Format("writes %q in %s", phrase.Key(key), phrase.Region(g.ID))
	return a.Request(state.NoFamily, what, func() error { return kv.Put(context.Background(), key, value) })
}

// readKey reads the key of writeKey from any replica.
func (a *administrator) readKey(g nemesis.Region) error {
	key := a.Cluster.FirstKey(g)
	what := phrase.Format("reads %q from any replica of %s", phrase.Key(key), phrase.Region(g.ID))
	return a.Request(state.NoFamily, what, func() error {
		_, err := a.Cluster.KV(a.p, kvclient.AnyReplica).Get(context.Background(), key)
		return err
	})
}

// split splits a region in two.
func (a *administrator) split(g nemesis.Region) error { return a.splitInto(g, 2) }

// splitInto splits a region into up to n parts. Either the first or the last keeps its ID.
func (a *administrator) splitInto(g nemesis.Region, n int) error {
	keys := a.Cluster.SplitKeys(a.p, g.ID, n-1)
	if len(keys) == 0 {
		return fmt.Errorf("%w: the region has no split key", errInapplicable)
	}
	right := a.rng.IntN(2) == 0
	what := phrase.Format("splits %s at %s", phrase.Region(g.ID), xslices.Join(keys, ", ", region.FormatKey))
	return a.Request("split", what, func() error { return a.Cluster.BatchSplit(a.p, keys, right) })
}

// neighbor returns a random neighbor with which g can merge.
func (a *administrator) neighbor(g nemesis.Region) (nemesis.Region, error) {
	precedes := func(x, y nemesis.Region) bool { return len(x.End) > 0 && bytes.Equal(x.End, y.Start) }
	hasOnlyVoters := func(x nemesis.Region) bool { return !x.Joint && len(state.VoterStores(x)) == len(x.Peers) }
	candidates := xslices.Filter(a.Cluster.Regions(), func(n nemesis.Region) bool {
		return (precedes(g, n) || precedes(n, g)) && hasOnlyVoters(n) && slices.Equal(state.VoterStores(g), state.VoterStores(n))
	})
	if len(candidates) == 0 || !hasOnlyVoters(g) {
		return nemesis.Region{}, fmt.Errorf("%w: no neighbor has the same stores", errInapplicable)
	}
	return xrand.Pick(a.rng, candidates...), nil
}

// merge requests a merge.
func (a *administrator) merge(source, target nemesis.Region) error {
	what := phrase.Format("merges %s into %s", phrase.Region(source.ID), phrase.Region(target.ID))
	return a.Request("merge", what, func() error { return a.Cluster.Merge(a.p, source.ID, target.ID) })
}

// mergeOut merges a region into a neighbor.
func (a *administrator) mergeOut(g nemesis.Region) error {
	target, err := a.neighbor(g)
	if err != nil {
		return err
	}
	return a.merge(g, target)
}

// mergeIn merges a neighbor into a region.
func (a *administrator) mergeIn(g nemesis.Region) error {
	source, err := a.neighbor(g)
	if err != nil {
		return err
	}
	return a.merge(source, g)
}

// mergeIntoChangingTarget merges a region into a neighbor whose log holds an uncommitted split, so
// that the merge must be rolled back.
func (a *administrator) mergeIntoChangingTarget(g nemesis.Region) error {
	target, err := a.neighbor(g)
	if err != nil {
		return err
	}
	end := a.DropMessages(clustersim.MessageDrop{Types: []clustersim.MessageType{"MsgApp"}, Region: target.ID})
	defer end()
	_ = a.split(target) // it times out
	return a.merge(g, target)
}

// spareStore returns a random store that could receive a peer of g, or 0.
func (a *administrator) spareStore(g nemesis.Region) world.NodeID {
	spare := xslices.Filter(a.Cluster.Stores(), func(n world.NodeID) bool { return !hasPeerOn(g, n) })
	leaving := a.Cluster.Decommissioning()
	spare = slices.DeleteFunc(spare, func(n world.NodeID) bool { return slices.Contains(leaving, n) })
	if len(spare) == 0 {
		return 0
	}
	return xrand.Pick(a.rng, spare...)
}

// addLearner adds a learner on a spare store.
func (a *administrator) addLearner(g nemesis.Region) error {
	store := a.spareStore(g)
	if store == 0 {
		return fmt.Errorf("%w: every store has a peer", errInapplicable)
	}
	return a.addLearnerOn(g, store)
}

// addLearnerOn adds a learner on a store. PD later promotes or removes it.
func (a *administrator) addLearnerOn(g nemesis.Region, store world.NodeID) error {
	what := phrase.Format("adds a learner of %s on %s", phrase.Region(g.ID), phrase.Store(store))
	changes := []nemesis.PeerChange{{Kind: nemesis.MakeLearner, Store: store}}
	return a.Request("learner", what, func() error {
		return a.Cluster.ChangePeers(a.p, g.ID, changes, false /* explicitLeave */)
	})
}

// checkVictimIsSpare returns an error unless the victim has a voter that g can do without.
func (a *administrator) checkVictimIsSpare(g nemesis.Region) error {
	if voters := state.VoterStores(g); len(voters) < state.QuorumPeersMin || !slices.Contains(voters, a.victim) {
		return fmt.Errorf("%w: the store has no spare voter", errInapplicable)
	}
	return nil
}

// demote makes the victim a learner. If there is a spare store, a joint change also adds a voter.
func (a *administrator) demote(g nemesis.Region) error {
	if err := a.checkVictimIsSpare(g); err != nil {
		return err
	}
	what := phrase.Format("demotes the voter of %s on %s", phrase.Region(g.ID), phrase.Store(a.victim))
	changes := []nemesis.PeerChange{{Kind: nemesis.MakeLearner, Store: a.victim}}
	if store := a.spareStore(g); store != 0 {
		what = phrase.Format("%s, and adds one on %s", what, phrase.Store(store))
		changes = append(changes, nemesis.PeerChange{Kind: nemesis.MakeVoter, Store: store})
	}
	return a.Request("joint", what, func() error {
		return a.Cluster.ChangePeers(a.p, g.ID, changes, false /* explicitLeave */)
	})
}

// remove removes the victim's peer.
func (a *administrator) remove(g nemesis.Region) error {
	if err := a.checkVictimIsSpare(g); err != nil {
		return err
	}
	return a.RemovePeer(a.p, g.ID, a.victim)
}

// replace removes the victim's peer, and adds a new one on the same store.
func (a *administrator) replace(g nemesis.Region) error {
	if err := a.remove(g); err != nil {
		return err
	}
	return a.addLearnerOn(g, a.victim)
}

// successor returns a random follower of g that is not the victim.
func (a *administrator) successor(g nemesis.Region) (world.NodeID, error) {
	candidates := slices.DeleteFunc(state.VoterStores(g), func(n world.NodeID) bool { return n == g.Leader || n == a.victim })
	if len(candidates) == 0 {
		return 0, fmt.Errorf("%w: the region has no other follower", errInapplicable)
	}
	return xrand.Pick(a.rng, candidates...), nil
}

// transfer transfers leadership to a follower other than the victim.
func (a *administrator) transfer(g nemesis.Region) error {
	to, err := a.successor(g)
	if err != nil {
		return err
	}
	return a.transferTo(g, to)
}

// transferTo transfers leadership to a store.
func (a *administrator) transferTo(g nemesis.Region, to world.NodeID) error {
	what := phrase.Format("transfers the leadership of %s to %s", phrase.Region(g.ID), phrase.Store(to))
	return a.Request("transfer-leader", what, func() error { return a.Cluster.TransferLeader(a.p, g.ID, to) })
}

// outrunVictim makes the victim need a snapshot: the leader drops an entry that the victim lacks.
func (a *administrator) outrunVictim(g nemesis.Region) error {
	if err := a.checkVictimIsSpare(g); err != nil {
		return err
	}
	end := a.DropMessages(clustersim.MessageDrop{Types: []clustersim.MessageType{"MsgApp"}, Region: g.ID, To: a.victim})
	defer end()
	if err := a.writeKey(g); err != nil {
		return err
	}
	a.ForceCompaction(g.ID)
	a.p.Sleep(a.Knobs.Ticks(compactionTicks))
	return nil
}

// compactionTicks is the time that a forced compaction usually takes.
const compactionTicks = 2

// orderMove requests an operator from PD that moves the victim's peer or, without a spare store, the
// leadership. PD may refuse that for good reasons, such as a store that it considers slow.
func (a *administrator) orderMove(g nemesis.Region) error {
	order := nemesis.OperatorRequest{Kind: nemesis.OperatorMovePeer, Region: g.ID, From: a.victim, To: a.spareStore(g)}
	what := phrase.Format("orders PD to move %s from %s to %s",
		phrase.Region(g.ID), phrase.Store(order.From), phrase.Store(order.To))
	if order.To == 0 {
		order = nemesis.OperatorRequest{Kind: nemesis.OperatorTransferLeader, Region: g.ID, To: a.victim}
		what = phrase.Format("orders PD to make %s the leader of %s", phrase.Store(order.To), phrase.Region(g.ID))
	}
	err := a.Request("pd-operator-burst", what, func() error {
		_, err := a.Cluster.Order(a.p, order)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w: %w", errInapplicable, err)
	}
	return nil
}
