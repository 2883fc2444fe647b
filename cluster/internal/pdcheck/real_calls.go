package pdcheck

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
)

// validCalls lists the actions that change PD's state. Together with foundCluster and verifyState,
// they make every kind of call, which a test verifies.
var validCalls = []groupAction{
	{property: PromptCalls, perform: (*realGroup).allocateIDs},
	{property: PromptCalls, perform: (*realGroup).allocateTimestamps},
	{property: PromptCalls, perform: (*realGroup).advanceSafePoints},
	{property: PromptCalls, perform: (*realGroup).reportLockWaits},
	{property: PromptCalls, perform: (*realGroup).changeSetting},
	{property: PromptCalls, perform: (*realGroup).runOperator},
	{property: PromptCalls, perform: (*realGroup).cancelStoreRemoval},
	{property: PromptCalls, perform: (*realGroup).removeFailedStore},
	{property: PromptCalls, perform: (*realGroup).transferLeadership},
	{property: PromptCalls, perform: (*realGroup).replaceAnyMember},
}

const (
	// timestampShift is the width of the logical part of a timestamp.
	timestampShift = 18
	// manyIDs exceeds the batch of IDs, so that their allocation needs a write.
	manyIDs = 10_000
	// lockWaitTicks is the time after which PD forgets a wait for a lock.
	lockWaitTicks = int(2 * time.Second / roundTime)
)

// positiveSettings lists the settings for which PD must reject the value 0.
var positiveSettings = []string{
	"pd.replicas", "pd.store-disconnect-after", "pd.store-down-after", "pd.operator-timeout", "pd.operators-max",
	"pd.operators-per-store-max", "pd.leader-transfers-max", "pd.leader-transfers-per-store-max",
}

// allocateIDs allocates IDs for a client and for a split.
func (g *realGroup) allocateIDs() {
	take := func(first, last uint64) {
		g.require(first > g.lastID, "ID %d was allocated after ID %d", first, g.lastID)
		g.lastID = last
	}
	count := uint32(xrand.Between(g.rng, 1, manyIDs))
	g.note("allocates %d IDs, and those for a split", count)
	last := g.call(&pdpb.AllocIDRequest{Count: count}).GetAllocId().GetId()
	take(last+1-uint64(count), last)
	g.call(g.region) // a rebuilt PD knows no region yet
	ids := g.call(&pdpb.AskBatchSplitRequest{Region: g.region.GetRegion(), SplitCount: 1}).GetAskBatchSplit().GetIds()
	g.require(len(ids) == 1, "PD allocated IDs for %d regions, want 1", len(ids))
	take(ids[0].GetNewRegionId(), ids[0].GetNewRegionId()+uint64(len(ids[0].GetNewPeerIds())))
}

// clockMillis returns the Unix time on the members' clocks.
func (g *realGroup) clockMillis() int64 {
	return time.Duration(g.now().Add(g.cfg.ClockOrigin)).Milliseconds()
}

// timestamp allocates a timestamp. It also returns PD's clock at the call, in milliseconds.
func (g *realGroup) timestamp() (ts uint64, clock int64) {
	clock = g.clockMillis()
	got := g.call(&pdpb.TsoRequest{}).GetTso().GetTimestamp()
	ts = uint64(got.GetPhysical()<<timestampShift + got.GetLogical())
	g.require(ts > g.lastTimestamp, "timestamp %d was allocated after %d", ts, g.lastTimestamp)
	g.lastTimestamp = ts
	return ts, clock
}

// allocateTimestamps checks that timestamps follow the clock, at half speed while they are ahead.
func (g *realGroup) allocateTimestamps() {
	g.note("allocates timestamps")
	before, clockBefore := g.timestamp()
	for range 3 {
		g.idle(1)
		ts, clock := g.timestamp()
		want := clock
		if millis := int64(before >> timestampShift); millis >= clock {
			want = millis + (clock-clockBefore)/2
		}
		g.require(int64(ts>>timestampShift) == want, "a timestamp has the millisecond %d, want %d",
			ts>>timestampShift, want)
		before, clockBefore = ts, clock
	}
}

// advanceSafePoints checks that a barrier holds the safe points back until it expires.
func (g *realGroup) advanceSafePoints() {
	const ttl = 2 * time.Second
	g.note("raises the safe points beyond a barrier that lasts for %v", ttl)
	held, _ := g.timestamp()
	wanted := held + 1 + g.rng.Uint64N(3) // clients may add a little to a timestamp
	raise := &pdpb.GCState{TxnSafePoint: wanted, GcSafePoint: wanted}
	barrier := &pdpb.GCBarrierInfo{BarrierId: "backup", BarrierTs: held, TtlSeconds: int64(ttl / time.Second)}
	g.post(&ordealpb.SafePointsRequest{Raise: raise, Barrier: barrier})
	g.post(&ordealpb.SafePointsRequest{Raise: raise})
	for _, resp := range g.collect(pdpb.ErrorType_OK) {
		g.requireEqual("the safe points", resp.GetSafePoints().GetGcState(),
			&pdpb.GCState{TxnSafePoint: held, GcSafePoint: held, GcBarriers: []*pdpb.GCBarrierInfo{barrier}})
	}
	g.idle(int((ttl + time.Second) / roundTime)) // PD rounds the expiry up to a second
	// Clients may also derive a timestamp from a clock.
	wanted = max(wanted, uint64(g.clockMillis())<<timestampShift)
	g.safePoints, g.lastTimestamp = &pdpb.GCState{TxnSafePoint: wanted, GcSafePoint: wanted}, wanted
	g.call(&ordealpb.SafePointsRequest{Raise: g.safePoints})
}

// lockWait is a wait for a lock that PD must know until a tick.
type lockWait struct {
	*kvrpcpb.WaitForEntry
	expires int
}

// reportLockWaits begins and ends random waits of a few transactions. PD must return a shortest
// cycle for exactly those that would close one.
func (g *realGroup) reportLockWaits() {
	const batches, batchSize, transactions = 4, 12, 4
	g.note("reports waits for locks")
	var waits []lockWait
	for range batches {
		var cycles []int
		for range batchSize {
			pair := g.rng.Perm(transactions)
			e := &kvrpcpb.WaitForEntry{Txn: uint64(pair[0]), WaitForTxn: uint64(pair[1]), Key: []byte{byte(g.rng.IntN(2))}}
			ended := len(waits) > 0 && xrand.OneIn(g.rng, 3)
			if ended {
				e = xrand.Pick(g.rng, waits...).WaitForEntry
			}
			g.post(&ordealpb.WaitForRequest{Entry: e, Ended: ended})
			waits = slices.DeleteFunc(waits, func(w lockWait) bool { return w.expires <= g.ticks || proto.Equal(w, e) })
			length := 0
			if !ended {
				length = cycleLength(waits, e)
			}
			if !ended && length == 0 {
				waits = append(waits, lockWait{WaitForEntry: e, expires: g.ticks + lockWaitTicks})
			}
			cycles = append(cycles, length)
		}
		for i, resp := range g.collect(pdpb.ErrorType_OK) {
			chain := resp.GetWaitFor().GetChain()
			g.require(len(chain) == cycles[i], "PD reported the deadlock %v, want one of %d waits", chain, cycles[i])
			for j, e := range chain {
				g.require(e.GetWaitForTxn() == chain[(j+1)%len(chain)].GetTxn(), "the deadlock %v is no cycle", chain)
			}
		}
		g.idle(xrand.Between(g.rng, 1, lockWaitTicks-1))
	}
}

// cycleLength returns the number of waits in the shortest cycle that e would close, or 0.
func cycleLength(waits []lockWait, e *kvrpcpb.WaitForEntry) int {
	reached := []uint64{e.GetWaitForTxn()}
	for length := 2; length <= len(waits)+1; length++ {
		isReached := func(w lockWait) bool { return slices.Contains(reached, w.GetTxn()) }
		reached = xslices.Select(waits, isReached, lockWait.GetWaitForTxn)
		if slices.Contains(reached, e.GetTxn()) {
			return length
		}
	}
	return 0
}

// changeSetting changes a setting, and tries invalid values of others.
func (g *realGroup) changeSetting() {
	set := func(name string, value int) *ordealpb.PolicyRequest {
		return &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Set{Set: fmt.Sprintf("%s=%d", name, value)}}
	}
	g.settings.OperatorsMax++
	g.note("sets pd.operators-max to %d", g.settings.OperatorsMax)
	g.call(set("pd.operators-max", g.settings.OperatorsMax))
	for _, name := range positiveSettings {
		g.post(set(name, 0))
	}
	g.collect(pdpb.ErrorType_INVALID_VALUE)
}

// runOperator moves the leader of the region with an operator.
func (g *realGroup) runOperator() {
	id := g.region.GetRegion().GetId()
	to := xrand.Pick(g.rng, xslices.Without(g.region.GetRegion().GetPeers(), g.region.GetLeader())...)
	g.note("moves the leader of the region to %s", mention(to.GetStoreId()))
	g.sendHeartbeats()
	g.call(&ordealpb.OperatorRequest{RegionId: id, What: &ordealpb.OperatorRequest_Cancel{Cancel: true}})
	g.call(&ordealpb.OperatorRequest{RegionId: id, What: &ordealpb.OperatorRequest_LeadFrom{LeadFrom: to.GetStoreId()}})
	command := g.call(g.region).GetRegionHeartbeat()
	g.requireEqual("the new leader in the command", command.GetTransferLeader().GetPeer(), to)

	g.region.Leader = to
	g.region.Term++
	g.call(g.region)
	show := &ordealpb.OperatorRequest{RegionId: id, What: &ordealpb.OperatorRequest_Show{Show: true}}
	status := g.call(show).GetOperator().GetStatus()
	g.require(status == pdpb.OperatorStatus_SUCCESS, "the status of the operator is %s, want SUCCESS", status)
}

// cancelStoreRemoval takes the store without a peer offline, and brings it back.
func (g *realGroup) cancelStoreRemoval() {
	id := g.stores[g.settings.Replicas].id()
	g.note("requests the removal of %s, and cancels it", mention(id))
	g.call(&ordealpb.RemoveStoreRequest{StoreId: id})
	state := g.call(&pdpb.GetStoreRequest{StoreId: id}).GetGetStore().GetStore().GetState()
	g.require(state == metapb.StoreState_Offline, "the state of %s is %s, want Offline", mention(id), state)
	g.call(&ordealpb.RemoveStoreRequest{StoreId: id, Cancel: true})
}

// removeFailedStore registers a store that then falls silent, and removes it as failed.
func (g *realGroup) removeFailedStore() {
	survivors := xslices.Map(g.activeStores(), (*reportingStore).id)
	s := g.newStore()
	g.note("adds %s, and removes it as failed", mention(s.id()))
	g.register(s, pdpb.ErrorType_OK)
	g.idle(disconnectTicks)
	attempt := g.call(beginRecovery(s)).GetRecovery().GetAttempt()
	for _, commit := range []*ordealpb.RecoveryCommit{
		{Attempt: attempt + 1, PreparedStores: survivors},
		{Attempt: attempt, PreparedStores: survivors[1:]},
	} {
		g.post(&ordealpb.RecoveryRequest{Step: &ordealpb.RecoveryRequest_Commit{Commit: commit}})
	}
	g.collect(pdpb.ErrorType_INVALID_VALUE)
	commit := &ordealpb.RecoveryCommit{Attempt: attempt, PreparedStores: survivors}
	g.call(&ordealpb.RecoveryRequest{Step: &ordealpb.RecoveryRequest_Commit{Commit: commit}})
	s.meta.State = metapb.StoreState_Tombstone
	g.recovery = &ordealpb.RecoveryRecord{Generation: attempt, RemovedStores: append(g.recovery.RemovedStores, s.id())}
}

// beginRecovery returns the request that begins to remove s as failed.
func beginRecovery(s *reportingStore) *ordealpb.RecoveryRequest {
	failed := &ordealpb.StoreIDs{Ids: []uint64{s.id()}}
	return &ordealpb.RecoveryRequest{Step: &ordealpb.RecoveryRequest_Begin{Begin: failed}}
}

// transferLeadership makes a follower the leader.
func (g *realGroup) transferLeadership() {
	if len(g.voters) == 1 {
		g.addMember()
	}
	to := g.anyFollower()
	g.note("transfers PD's leadership to %s", mention(to.id))
	request := &ordealpb.TransferPDLeaderRequest{MemberId: uint64(to.id)}
	g.call(request)
	if g.awaitLostTransfer() && g.leader() != to {
		g.call(request)
	}
	g.await(0, func() bool { return g.leader() == to }, "the transfer to %s", mention(to.id))
}

// awaitLostTransfer reports whether a leader transfer may have lost a packet, and waits for its
// timeout if so. The designed retry is then the caller's.
func (g *realGroup) awaitLostTransfer() bool {
	if g.retryTicks == 0 {
		return false
	}
	for range raftElectionTicks {
		g.tick()
	}
	g.awaitSettled(failoverTicks)
	return true
}

// replaceAnyMember adds a member, and removes a random one.
func (g *realGroup) replaceAnyMember() {
	g.addMember()
	g.removeMember(xrand.Pick(g.rng, g.voters...))
}

// addMember adds a new voter to the group.
func (g *realGroup) addMember() {
	m := g.newMember()
	g.addLearner(m)
	g.voters = append(g.voters, m)
	// The leader promotes a learner at its next timer, which is late if it was alone.
	g.awaitSettled(singleMemberTicks + raftHeartbeatTicks)
}

// addLearner starts a member with an empty disk, and requests its addition.
func (g *realGroup) addLearner(m *realMember) {
	m.cfg.Join, m.cfg.Members = true, g.addresses()
	g.note("adds %s", mention(m.id))
	g.start(m)
	add := &ordealpb.ChangePDMemberRequest_Add{Add: &ordealpb.PDMember{Id: uint64(m.id)}}
	g.call(&ordealpb.ChangePDMemberRequest{Change: add})
}

// removeMember removes a member. A leader first hands over, and has the caller retry.
func (g *realGroup) removeMember(m *realMember) {
	g.note("removes %s", mention(m.id))
	request := &ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Remove{Remove: uint64(m.id)}}
	if m == g.leader() {
		g.packetsUntilLoss = 0 // transferLeadership covers a loss during a transfer
		g.idle(g.retryTicks)
		g.sendTo(m, adminNode, wire.Wrap(&ordealpb.PDRequest{}, request))
		g.await(0, func() bool { return g.leader() != nil && g.leader() != m }, "the handover of %s", mention(m.id))
	}
	g.call(request)
	g.voters = xslices.Without(g.voters, m)
	g.retired = append(g.retired, m)
	g.awaitSettled(0)
}
