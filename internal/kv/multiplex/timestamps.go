package multiplex

import "ordeal/internal/kv/proto/pdpb"

// Timestamps batches timestamp requests to one PD member. Callers that arrive while a request is in
// flight share the next request. They cannot share the request in flight, because its timestamps
// may predate a commit that they have already observed. The zero value is ready to use. It is not
// safe for concurrent use.
type Timestamps[W any] struct{ next *TsoRound[W] }

// TsoRound is one request for several timestamps.
type TsoRound[W any] struct {
	// Waiting is the transport's mechanism by which callers wait for Resp and Err.
	Waiting W
	Resp    pdpb.TsoResponse
	Err     error
	// count is the number of callers that have joined.
	count uint32
}

// Join adds a caller to the next round. It returns the round and the number of callers that joined
// it earlier. The first caller must arrange for Begin to be called.
func (t *Timestamps[W]) Join() (r *TsoRound[W], before uint32) {
	if t.next == nil {
		t.next = &TsoRound[W]{}
	}
	t.next.count++
	return t.next, t.next.count - 1
}

// Begin closes the next round to new callers and returns it with its request. It returns nil if no
// caller is waiting.
func (t *Timestamps[W]) Begin(header *pdpb.RequestHeader) (*TsoRound[W], *pdpb.TsoRequest) {
	r := t.next
	if r == nil {
		return nil, nil
	}
	t.next = nil
	return r, &pdpb.TsoRequest{Header: header, Count: r.count}
}

// Share stores one caller's timestamp in dst after the round has completed, and returns r.Err.
// before is the position returned by Join. PD's response holds the last timestamp of the batch.
func (r *TsoRound[W]) Share(before uint32, dst *pdpb.TsoResponse) error {
	last := r.Resp.GetTimestamp()
	dst.Header = r.Resp.GetHeader()
	dst.Count = 1
	dst.Timestamp = &pdpb.Timestamp{Physical: last.GetPhysical(), Logical: last.GetLogical() - int64(before)}
	return r.Err
}
