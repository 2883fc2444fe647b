package kvclient

import (
	"errors"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/world"
)

// opClass is the kind of an operation, which determines how its failures are handled.
type opClass int

const (
	// readOp can always be retried. The class also covers other requests that are safe to repeat,
	// such as those to PD and those of transactions.
	readOp opClass = iota
	// writeOp must take effect at most once.
	writeOp
	// splitOp is routed by key like a write, but is retried only after routing errors.
	splitOp
	// adminOp is a change to one region at one epoch. It is not retried if the region has changed.
	adminOp

	numOpClasses
)

// retryAction is the reaction to a failure.
type retryAction int

const (
	// retryNow retries immediately, since the cache was corrected.
	retryNow retryAction = iota + 1
	// nextPeer tries another peer of the region, and queries PD once all were tried.
	nextPeer
	// refresh evicts the region from the cache and queries PD.
	refresh
	// wait retries the same peer after a backoff.
	wait
	// giveUp fails the operation, which had no effect and never will.
	giveUp
	// unknown fails the operation without a retry, since it may have taken effect.
	unknown
)

// failureCause is the reason why an attempt failed. Causes are compared by identity.
type failureCause struct {
	// actions holds the reaction for each opClass.
	actions [numOpClasses]retryAction
}

// newCause returns a distinct cause, even if another one has the same actions.
func newCause(onRead, onWrite, onSplit, onAdmin retryAction) *failureCause {
	return &failureCause{
		actions: [numOpClasses]retryAction{readOp: onRead, writeOp: onWrite, splitOp: onSplit, adminOp: onAdmin},
	}
}

// The causes and their retry policy. If a cause does not guarantee that the request had no effect,
// its last three actions must be unknown.
var (
	// Errors returned by the store; see errorpb.

	// notLeaderHinted is a NotLeader with a leader hint.
	notLeaderHinted = newCause(retryNow, retryNow, retryNow, retryNow)
	notLeader       = newCause(nextPeer, nextPeer, nextPeer, nextPeer)
	// epochLearned means that the region has changed, and that the cache was updated.
	epochLearned = newCause(retryNow, retryNow, retryNow, giveUp)
	// epochUnknown means that the epochs differ, but that the store returned no newer region.
	epochUnknown          = newCause(nextPeer, nextPeer, nextPeer, giveUp)
	regionNotFound        = newCause(refresh, refresh, refresh, nextPeer)
	regionNotInitialized  = newCause(nextPeer, nextPeer, nextPeer, nextPeer)
	keyNotInRegion        = newCause(refresh, refresh, refresh, giveUp)
	storeNotMatch         = newCause(refresh, refresh, refresh, nextPeer)
	mismatchPeer          = newCause(refresh, refresh, refresh, nextPeer)
	serverIsBusy          = newCause(wait, wait, wait, wait) // occasionally tries the next peer; see busyTriesMax
	staleCommand          = newCause(wait, wait, wait, wait)
	raftEntryTooLarge     = newCause(giveUp, giveUp, giveUp, giveUp)
	readIndexNotReady     = newCause(nextPeer, wait, wait, wait)
	proposalInMergingMode = newCause(wait, wait, wait, wait) // counts as busy
	maxTSNotSynced        = newCause(wait, wait, wait, wait)
	diskFull              = newCause(wait, wait, wait, wait)
	undetermined          = newCause(nextPeer, unknown, unknown, unknown)
	// unknownReason is a region error from a newer protocol version.
	unknownReason = newCause(nextPeer, unknown, unknown, unknown)
	// rejected means that the request is invalid.
	rejected = newCause(giveUp, giveUp, giveUp, giveUp)

	// Transport failures.

	// refused means that the store did not receive the request.
	refused = newCause(nextPeer, nextPeer, nextPeer, nextPeer)
	// timedOut means that the store may have received the request, or may still receive it.
	timedOut = newCause(nextPeer, unknown, unknown, unknown)
	// reset means that the store may have received the request.
	reset = newCause(nextPeer, unknown, unknown, unknown)
	// malformed means that the response was not of the expected kind.
	malformed = newCause(nextPeer, unknown, unknown, unknown)

	// PD failures.

	pdNoResponse = newCause(wait, wait, wait, wait)
	// pdRedirected means that the member named the leader, which the next call uses.
	pdRedirected = newCause(retryNow, retryNow, retryNow, retryNow)
	// pdNotLeader means that the member does not know the leader.
	pdNotLeader = newCause(wait, wait, wait, wait)
	// pdRetryable is a transient error in a response's header; see pdCause.
	pdRetryable = newCause(wait, wait, wait, wait)
	// pdRejected is any other error in a response's header.
	pdRejected = newCause(giveUp, giveUp, giveUp, giveUp)
	// storeUnknown means that PD does not know the leader's store.
	storeUnknown = newCause(refresh, refresh, refresh, nextPeer)

	// The operation timed out.
	outOfTime = newCause(giveUp, giveUp, giveUp, giveUp)
)

// transportCause classifies an error of Proc.Call. An unknown error counts as a reset: the request
// may have been executed.
func transportCause(err error) *failureCause {
	switch {
	case errors.Is(err, ErrInvalid):
		return rejected
	case errors.Is(err, world.ErrRefused):
		return refused
	case errors.Is(err, world.ErrTimeout):
		return timedOut
	default:
		return reset
	}
}

// pdCause classifies a PD error.
func pdCause(e *pdpb.Error) *failureCause {
	switch e.GetType() {
	case pdpb.ErrorType_UNKNOWN, pdpb.ErrorType_NOT_BOOTSTRAPPED, pdpb.ErrorType_REGION_NOT_FOUND:
		return pdRetryable
	}
	return pdRejected
}

// regionCause classifies a region error. learned indicates that the cache was updated from it.
func regionCause(e *errorpb.Error, learned bool) *failureCause {
	switch {
	case e.GetUndeterminedResult() != nil:
		// Checked first, so that it takes precedence if a store ever sets two errors.
		return undetermined
	case e.GetNotLeader() != nil:
		if learned {
			return notLeaderHinted
		}
		return notLeader
	case e.GetEpochNotMatch() != nil:
		if learned {
			return epochLearned
		}
		return epochUnknown
	case e.GetRegionNotFound() != nil:
		return regionNotFound
	case e.GetRegionNotInitialized() != nil:
		return regionNotInitialized
	case e.GetKeyNotInRegion() != nil:
		return keyNotInRegion
	case e.GetStoreNotMatch() != nil:
		return storeNotMatch
	case e.GetMismatchPeerId() != nil:
		return mismatchPeer
	case e.GetServerIsBusy() != nil:
		return serverIsBusy
	case e.GetStaleCommand() != nil:
		return staleCommand
	case e.GetRaftEntryTooLarge() != nil:
		return raftEntryTooLarge
	case e.GetReadIndexNotReady() != nil:
		return readIndexNotReady
	case e.GetProposalInMergingMode() != nil:
		return proposalInMergingMode
	case e.GetMaxTimestampNotSynced() != nil:
		return maxTSNotSynced
	case e.GetDiskFull() != nil:
		return diskFull
	default:
		return unknownReason
	}
}
