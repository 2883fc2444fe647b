package kvclient

import (
	"errors"

	"ordeal/internal/proto/errorpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/world"
)

// opClass is the kind of an operation, which determines how its failures are handled.
type opClass int

const (
	// read is idempotent and can always be retried.
	read opClass = iota
	// write must take effect at most once.
	write
	// split is routed by key like a write, but is retried only after routing errors.
	split
	// admin is a change to one region at one epoch. It is not retried if the region has changed.
	admin
)

// failureCause is the reason why an attempt failed.
type failureCause int

const (
	// Errors returned by the store; see errorpb.
	notLeaderHinted failureCause = iota // NotLeader with a leader hint
	notLeader
	epochLearned // the region has changed, and the cache was updated
	epochUnknown // the epochs differ, but the store returned no newer region
	regionNotFound
	regionNotInitialized
	keyNotInRegion
	storeNotMatch
	mismatchPeer
	serverIsBusy
	staleCommand
	raftEntryTooLarge
	readIndexNotReady
	proposalInMergingMode
	diskFull
	undetermined
	unknownReason // a region error from a newer protocol version
	rejected      // the request is invalid

	// Transport failures.
	refused   // the store did not receive the request
	timedOut  // the store may have received the request, or may still receive it
	reset     // the store may have received the request
	malformed // the response was not of the expected kind

	// PD failures.
	pdNoResponse
	pdRedirected // redirected to the leader, which the next call uses
	pdNotLeader  // the member does not know the leader
	pdRetryable  // a retryable error
	pdRejected   // a permanent error
	storeUnknown // PD does not know the leader's store

	// The operation timed out.
	outOfTime

	causeCount // the number of causes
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

// retryPolicy is the retry policy for all failures. The columns are read, write, split and admin.
//
// If a cause does not guarantee that the request had no effect, the last three columns of its row
// must hold the action unknown.
var retryPolicy = [causeCount][4]retryAction{
	notLeaderHinted:      {retryNow, retryNow, retryNow, retryNow},
	notLeader:            {nextPeer, nextPeer, nextPeer, nextPeer},
	epochLearned:         {retryNow, retryNow, retryNow, giveUp},
	epochUnknown:         {nextPeer, nextPeer, nextPeer, giveUp},
	regionNotFound:       {refresh, refresh, refresh, nextPeer},
	regionNotInitialized: {nextPeer, nextPeer, nextPeer, nextPeer},
	keyNotInRegion:       {refresh, refresh, refresh, giveUp},
	storeNotMatch:        {refresh, refresh, refresh, nextPeer},
	mismatchPeer:         {refresh, refresh, refresh, nextPeer},
	// occasionally tries the next peer; see busyTriesMax
	serverIsBusy:          {wait, wait, wait, wait},
	staleCommand:          {wait, wait, wait, wait},
	raftEntryTooLarge:     {giveUp, giveUp, giveUp, giveUp},
	readIndexNotReady:     {nextPeer, wait, wait, wait},
	proposalInMergingMode: {wait, wait, wait, wait},
	diskFull:              {wait, wait, wait, wait},
	undetermined:          {nextPeer, unknown, unknown, unknown},
	unknownReason:         {nextPeer, unknown, unknown, unknown},
	rejected:              {giveUp, giveUp, giveUp, giveUp},

	refused:   {nextPeer, nextPeer, nextPeer, nextPeer},
	timedOut:  {nextPeer, unknown, unknown, unknown},
	reset:     {nextPeer, unknown, unknown, unknown},
	malformed: {nextPeer, unknown, unknown, unknown},

	pdNoResponse: {wait, wait, wait, wait},
	pdRedirected: {retryNow, retryNow, retryNow, retryNow},
	pdNotLeader:  {wait, wait, wait, wait},
	pdRetryable:  {wait, wait, wait, wait},
	pdRejected:   {giveUp, giveUp, giveUp, giveUp},
	storeUnknown: {refresh, refresh, refresh, nextPeer},

	outOfTime: {giveUp, giveUp, giveUp, giveUp},
}

// transportCause classifies an error of Proc.Call. An unknown error counts as a reset: the request
// may have been executed.
func transportCause(err error) failureCause {
	switch {
	case errors.Is(err, world.ErrRefused):
		return refused
	case errors.Is(err, world.ErrTimeout):
		return timedOut
	default:
		return reset
	}
}

// pdCause classifies a PD error.
func pdCause(e *pdpb.Error) failureCause {
	switch e.GetType() {
	case pdpb.ErrorType_UNKNOWN, pdpb.ErrorType_NOT_BOOTSTRAPPED, pdpb.ErrorType_REGION_NOT_FOUND:
		return pdRetryable
	}
	return pdRejected
}

// regionCause classifies a region error. learned indicates that the cache was updated from it.
func regionCause(e *errorpb.Error, learned bool) failureCause {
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
	case e.GetDiskFull() != nil:
		return diskFull
	default:
		return unknownReason
	}
}
