package region

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/xslices"
)

// OtherAPI is a part of the reason for rejecting a raw call in a transactional cluster, or the reverse.
const OtherAPI = "but the request requires -api="

// IsDefinite reports whether e guarantees that the request had no effect and never will, so that it
// is safe to retry. This holds for every reason except UndeterminedResult. It returns false for a
// nil error and for an error with no known reason.
func IsDefinite(e *errorpb.Error) bool {
	if e == nil || e.GetUndeterminedResult() != nil {
		return false
	}
	known := false
	e.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		known = known || f.Message() != nil
		return !known
	})
	return known
}

// NotLeader returns the error for a request sent to a follower. leader is a hint and may be nil.
func NotLeader(regionID uint64, leader *metapb.Peer) *errorpb.Error {
	hint := "leader is unknown"
	if leader != nil {
		hint = "leader is " + FormatPeer(leader)
	}
	return &errorpb.Error{
		Message:   fmt.Sprintf("not the leader of region %d: %s", regionID, hint),
		NotLeader: &errorpb.NotLeader{RegionId: regionID, Leader: leader},
	}
}

// EpochNotMatch returns the error for a request made at a different epoch. current lists the
// regions that now hold the keys according to this store, so that the client can update its cache.
// They are not copied.
func EpochNotMatch(current ...*metapb.Region) *errorpb.Error {
	shown := xslices.Map(current, Format)
	return &errorpb.Error{
		Message:       "region epoch does not match; current regions: " + strings.Join(shown, ", "),
		EpochNotMatch: &errorpb.EpochNotMatch{CurrentRegions: current},
	}
}

// RegionNotFound returns the error for a request to a store that has no peer of the region.
func RegionNotFound(regionID uint64) *errorpb.Error {
	return &errorpb.Error{
		Message:        fmt.Sprintf("region %d has no peer on this store", regionID),
		RegionNotFound: &errorpb.RegionNotFound{RegionId: regionID},
	}
}

// KeyNotInRegion returns the error for a key outside r's range.
func KeyNotInRegion(key []byte, r *metapb.Region) *errorpb.Error {
	return &errorpb.Error{
		Message: fmt.Sprintf("key %s is not in %s", FormatKey(key), Format(r)),
		KeyNotInRegion: &errorpb.KeyNotInRegion{
			Key:      key,
			RegionId: r.GetId(),
			StartKey: r.GetStartKey(),
			EndKey:   r.GetEndKey(),
		},
	}
}

// ServerIsBusy returns the error for a request that was rejected for lack of capacity, before it
// had any effect.
func ServerIsBusy(reason string) *errorpb.Error {
	return &errorpb.Error{
		Message:      "store is busy: " + reason,
		ServerIsBusy: &errorpb.ServerIsBusy{Reason: reason},
	}
}

// DiskFull returns the error for a write that was rejected for lack of disk space.
func DiskFull(reason string) *errorpb.Error {
	return &errorpb.Error{Message: reason, DiskFull: &errorpb.DiskFull{Reason: reason}}
}

// ProposalInMergingMode returns the error for a request to a region that is frozen for a merge. Its
// keys become available again when the merge commits, in the target region, or is rolled back.
func ProposalInMergingMode(regionID uint64) *errorpb.Error {
	return &errorpb.Error{
		Message:               fmt.Sprintf("region %d is being merged", regionID),
		ProposalInMergingMode: &errorpb.ProposalInMergingMode{RegionId: regionID},
	}
}

// BusyWithBackoff is like ServerIsBusy, but suggests how long to back off before retrying.
func BusyWithBackoff(reason string, backoff time.Duration) *errorpb.Error {
	e := ServerIsBusy(reason)
	e.ServerIsBusy.BackoffMs = uint64(backoff.Milliseconds())
	return e
}

// StaleCommand returns the error for a request that was proposed in an earlier term and was
// definitely not applied.
func StaleCommand() *errorpb.Error {
	return &errorpb.Error{
		Message:      "stale command: the leader changed and the request was not applied",
		StaleCommand: &errorpb.StaleCommand{},
	}
}

// ReadIndexNotReady returns the error for a read that could not be confirmed. The read may be
// retried on any replica.
func ReadIndexNotReady(regionID uint64, reason string) *errorpb.Error {
	return &errorpb.Error{
		Message:           fmt.Sprintf("region %d cannot confirm the read: %s", regionID, reason),
		ReadIndexNotReady: &errorpb.ReadIndexNotReady{RegionId: regionID, Reason: reason},
	}
}

// StoreNotMatch returns the error for a request addressed to a different store.
func StoreNotMatch(requested, actual uint64) *errorpb.Error {
	return &errorpb.Error{
		Message:       fmt.Sprintf("request is for store %d, but this is store %d", requested, actual),
		StoreNotMatch: &errorpb.StoreNotMatch{RequestStoreId: requested, ActualStoreId: actual},
	}
}

// MismatchPeerID returns the error for a request addressed to a different peer of the region on
// this store.
func MismatchPeerID(requested, actual uint64) *errorpb.Error {
	return &errorpb.Error{
		Message:        fmt.Sprintf("request is for peer %d, but this store has peer %d", requested, actual),
		MismatchPeerId: &errorpb.MismatchPeerId{RequestPeerId: requested, StorePeerId: actual},
	}
}

// MaxTimestampNotSynced returns the error for a prewrite whose commit timestamp a new leader cannot
// choose yet.
func MaxTimestampNotSynced() *errorpb.Error {
	return &errorpb.Error{
		Message:               "leader is waiting for a timestamp from PD",
		MaxTimestampNotSynced: &errorpb.MaxTimestampNotSynced{},
	}
}

// Invalid returns the error for an invalid request whose response has no other error field. It uses
// the RaftEntryTooLarge reason, which TiKV's clients return to their callers, whereas they retry on
// most others.
func Invalid(regionID uint64, reason string) *errorpb.Error {
	return &errorpb.Error{Message: reason, RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{RegionId: regionID}}
}

// UndeterminedResult returns the error for a request that may have taken effect or may still do so.
// Only the application can decide whether to retry.
func UndeterminedResult(message string) *errorpb.Error {
	return &errorpb.Error{
		Message:            "result is undetermined: " + message,
		UndeterminedResult: &errorpb.UndeterminedResult{Message: message},
	}
}
