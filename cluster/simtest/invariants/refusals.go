package invariants

import (
	"slices"
	"strings"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
)

// Clients repeat a refused request, so a store that refuses without need only looks slow. Every
// refusal must therefore be in one table, and one of the causes in its row must be on record. The
// table holds no duration and no threshold: the check of waits judges how long a refusal may last.
//
// Nor does the table know any fault. A refusal that may pass by itself needs no other cause while the model
// of health reports a disturbance of the store, or of another replica of the region.

var checkRefusal = newCheck("refusal without a cause",
	"A store refuses a request only for a reason that applies to its kind, and whose cause has occurred.")

// requestKind is a set of kinds of requests.
type requestKind uint16

const (
	readRequest requestKind = 1 << iota
	// putRequest may store values.
	putRequest
	// deleteRequest is any other write, including the steps of a transaction that store no value.
	deleteRequest
	transferRequest
	confChangeRequest
	splitRequest
	mergeRequest
	statusRequest
	recoveryRequest
	// upkeepRequest collects garbage, compares replicas, or belongs to a backup or a restore.
	upkeepRequest

	writeRequests = putRequest | deleteRequest
	dataRequests  = readRequest | writeRequests
	// loggedRequests need an entry in the log.
	loggedRequests = writeRequests | confChangeRequest | splitRequest | mergeRequest | upkeepRequest
	leaderRequests = readRequest | loggedRequests | transferRequest
	regionRequests = leaderRequests | statusRequest
	allRequests    = regionRequests | recoveryRequest
)

// requestNames describes each single kind.
var requestNames = map[requestKind]string{
	readRequest:       "a read",
	putRequest:        "a write of values",
	deleteRequest:     "a write without values",
	transferRequest:   "a leader transfer",
	confChangeRequest: "a conf change",
	splitRequest:      "a split",
	mergeRequest:      "a merge",
	statusRequest:     "a request for the status",
	recoveryRequest:   "a step of a recovery",
	upkeepRequest:     "a maintenance request",
}

// The reasons that are not just the name of a field of errorpb.Error.
const (
	busy = "server_is_busy"
	// overloaded is busy together with a backoff.
	overloaded = "server_is_busy, with a backoff"
)

// transientReasons lists the reasons that a disturbance explains. The others state facts about the region,
// which hold whatever the faults.
var transientReasons = []string{
	busy, overloaded, "read_index_not_ready", "undetermined_result", "max_timestamp_not_synced", "disk_full",
}

// refusalRule allows some kinds of requests to be refused for a reason, given any of the causes.
type refusalRule struct {
	reason string
	kinds  requestKind
	causes []cause
}

// refusalRules lists all refusals that a store may make. If several rows apply, a cause of any suffices.
var refusalRules = []refusalRule{
	{"store_not_match", allRequests, []cause{otherStore, inRecovery}},
	{"region_not_found", regionRequests, []cause{noReplica, replacedBySnapshot}},
	{"mismatch_peer_id", regionRequests, []cause{otherPeer}},
	{"not_leader", leaderRequests, []cause{notLeading, wasMerged}},
	{"not_leader", loggedRequests | transferRequest, []cause{transferring}},
	{"epoch_not_match", regionRequests, []cause{mergedAway}},
	{"epoch_not_match", loggedRequests&^confChangeRequest | readRequest, []cause{otherVersion}},
	{"epoch_not_match", confChangeRequest | splitRequest | mergeRequest, []cause{otherMembers}},
	{"epoch_not_match", upkeepRequest, []cause{ingests.and(otherMembers)}},
	{"epoch_not_match", mergeRequest, []cause{otherTarget}},
	{"key_not_in_region", dataRequests | splitRequest | upkeepRequest, []cause{keyOutside}},
	{"proposal_in_merging_mode", loggedRequests | readRequest, []cause{frozen}},
	{"max_timestamp_not_synced", writeRequests, []cause{choosesTimestamp.and(awaitsTimestamp)}},
	{"disk_full", putRequest | upkeepRequest, []cause{lowDisk}},
	{"stale_command", loggedRequests, []cause{laterTerm}},
	{"read_index_not_ready", readRequest, []cause{replicaRead, notLeading, unappliedEntries, uncertainFollower}},
	{"undetermined_result", loggedRequests, []cause{notLeading, noReplica, unappliedEntries, replacedBySnapshot}},
	{"undetermined_result", writeRequests, []cause{choosesTimestamp, awaitsTimestamp}},

	{overloaded, allRequests, []cause{otherRequests, stalledDisk, inRecovery}},
	{overloaded, dataRequests | upkeepRequest, []cause{awaitsTimestamp}},
	{overloaded, putRequest, []cause{splitting}},
	{overloaded, deleteRequest, []cause{rangeDeletionBeforeUpgrade}},

	{busy, readRequest | upkeepRequest, []cause{corruptBlock}},
	{busy, readRequest, []cause{otherRequests}},
	{busy, writeRequests | splitRequest | upkeepRequest, []cause{leading.and(unappliedEntries)}},
	{busy, splitRequest, []cause{joint, calledPD}},
	{busy, transferRequest, []cause{unappliedEntries, uncertainFollower, transferring, failedTransfer}},
	{busy, confChangeRequest, validChange.andAny(unappliedEntries, uncertainFollower, losesVote, addsEmptyVoter)},
	{busy, mergeRequest, currentTarget.andAny(unappliedEntries, uncertainFollower, busyTarget)},
	{busy, transferRequest | confChangeRequest | mergeRequest, []cause{justRemoved}},
}

// refusal is a refused request, with the model in which its causes are sought.
type refusal struct {
	*preconditions
	event.RequestFailed
	store   *storeModel
	context *kvrpcpb.Context
	// addressee is the store's replica of the requested region, or nil.
	addressee *replica
}

// watchRefusals checks each refusal. A store may refuse before it publishes the cause, so a refusal
// without one is examined again at the end of the turn.
func (pc *preconditions) watchRefusals() {
	pc.trackCauses()
	event.On(&pc.RequestFailed, func(e event.RequestFailed) {
		pc.countCheck(checkRefusal)
		x := refusal{preconditions: pc, RequestFailed: e, store: pc.stores[e.Store], context: wire.Context(e.Request)}
		if !x.hasCause() {
			x.store.unexplained = append(x.store.unexplained, x)
		}
	})
	event.On(&pc.TurnEnded, func(e event.TurnEnded) {
		s := pc.stores[e.Store]
		s.thisTurn.input = e.Input
		for _, x := range s.unexplained {
			if !x.hasCause() {
				x.report()
			}
		}
		s.unexplained = nil
		s.thisTurn = turnRecord{earlierRequests: e.Pending, isStalled: s.isStalled}
	})
}

// hasCause reports whether a cause that the table allows is on record now.
func (x refusal) hasCause() bool {
	x.addressee = x.store.replicas[x.context.GetRegionId()]
	return slices.ContainsFunc(x.allowedCauses(), func(c cause) bool { return c.holds(&x) })
}

// allowedCauses returns the causes of all rows that apply to the refusal.
func (x refusal) allowedCauses() (all []cause) {
	kind, reason := x.kind(), reasonOf(x.Error)
	for _, rule := range refusalRules {
		if rule.kinds&kind != 0 && rule.reason == reason {
			all = append(all, rule.causes...)
		}
	}
	if len(all) > 0 && slices.Contains(transientReasons, reason) {
		all = append(all, disturbed)
	}
	return all
}

// report records the violation.
func (x refusal) report() {
	decision := "refused " + requestNames[x.kind()] + " with " + reasonOf(x.Error) + " (" + x.Error.GetMessage() + ")"
	objection := "the table of refusals does not allow that reason for such a request"
	if causes := x.allowedCauses(); len(causes) > 0 {
		texts := xslices.Map(causes, func(c cause) string { return c.text })
		objection = "none of its causes has occurred: " + strings.Join(texts, "; ")
	}
	if r := x.store.replicas[x.context.GetRegionId()]; r != nil {
		x.accuse(checkRefusal, r, decision+", although "+objection)
	} else {
		x.verifyStore(checkRefusal, x.store, decision, objection)
	}
}

// kind returns the single kind of the refused request.
func (x refusal) kind() requestKind {
	admin := x.Request.GetAdmin()
	switch {
	case x.Read:
		return readRequest
	case storesValues(x.Request):
		return putRequest
	case admin == nil:
		return deleteRequest
	case admin.GetTransferLeader() != nil:
		return transferRequest
	case admin.GetChangePeer() != nil, admin.GetChangePeerV2() != nil:
		return confChangeRequest
	case admin.GetSplit() != nil:
		return splitRequest
	case admin.GetMerge() != nil:
		return mergeRequest
	case admin.GetStatus() != nil:
		return statusRequest
	case admin.GetReportReplicas() != nil, admin.GetPrepareRecovery() != nil:
		return recoveryRequest
	}
	return upkeepRequest
}

// reasonOf returns the name of the field that is set in an error, or overloaded.
func reasonOf(err *errorpb.Error) string {
	if err.GetServerIsBusy().GetBackoffMs() > 0 {
		return overloaded
	}
	m := err.ProtoReflect()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); f.Message() != nil && m.Has(f) {
			return string(f.Name())
		}
	}
	return "no reason"
}
