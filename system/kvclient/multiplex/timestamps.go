package multiplex

import "ordeal/internal/proto/pdpb"

// Timestamps gathers those who ask one member of PD for a timestamp. Callers that come while a request is under way share the
// next one; they can't share the current one, whose timestamps may be older than a commit that they know of. Its zero value is
// ready. It is not safe for concurrent use.
type Timestamps[W any] struct{ next *TsoRound[W] }

// TsoRound is one request for several timestamps.
type TsoRound[W any] struct {
	// Waiting is how its callers wait for Resp and Err.
	Waiting W
	Resp    pdpb.TsoResponse
	Err     error
	count   uint32
}

// Join returns the round of a caller, and how many were there before. The first has to see to it that the round begins.
func (t *Timestamps[W]) Join() (r *TsoRound[W], before uint32) {
	if t.next == nil {
		t.next = &TsoRound[W]{}
	}
	t.next.count++
	return t.next, t.next.count - 1
}

// Begin closes the next round, and returns it with its request; nil if nobody waits.
func (t *Timestamps[W]) Begin(header *pdpb.RequestHeader) (*TsoRound[W], *pdpb.TsoRequest) {
	r := t.next
	if r == nil {
		return nil, nil
	}
	t.next = nil
	return r, &pdpb.TsoRequest{Header: header, Count: r.count}
}

// Share fills in the answer of one caller, after the round has ended. PD has told the last of the timestamps.
func (r *TsoRound[W]) Share(before uint32, into *pdpb.TsoResponse) error {
	last := r.Resp.GetTimestamp()
	into.Header, into.Count = r.Resp.GetHeader(), 1
	into.Timestamp = &pdpb.Timestamp{Physical: last.GetPhysical(), Logical: last.GetLogical() - int64(before)}
	return r.Err
}
