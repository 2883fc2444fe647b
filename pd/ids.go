package pd

import "ordeal/internal/kv/proto/pdpb"

// firstID is the default for Config.FirstID. Lower IDs are reserved for manual use and tests.
const firstID = 1001

// idAllocator allocates IDs. The log reserves all IDs up to the bound field for this leader, and
// the next leader starts above that bound. No ID is allocated twice, provided that no ID is sent
// before the bound that covers it is committed. The outbox ensures this by holding each response
// until the preceding log entries are committed.
type idAllocator struct {
	// next is the next ID to allocate.
	next uint64 `restart:"volatile"`
	// bound is the highest reserved ID.
	bound uint64
	// batch is the number of IDs that a reservation adds beyond those in use.
	batch uint64
}

// allocate allocates n consecutive IDs and returns the first. It calls save with a new bound if the
// current one is too low.
func (a *idAllocator) allocate(n uint64, save func(bound uint64)) uint64 {
	first := a.next
	a.next += n
	a.extendBound(save)
	return first
}

// skip ensures that id, which is already in use, is never allocated.
func (a *idAllocator) skip(id uint64, save func(bound uint64)) {
	a.next = max(a.next, id+1)
	a.extendBound(save)
}

// extendBound reserves another batch if an allocated ID exceeds the bound.
func (a *idAllocator) extendBound(save func(bound uint64)) {
	if a.next-1 > a.bound {
		a.bound = a.next - 1 + a.batch
		save(a.bound)
	}
}

// allocID allocates consecutive IDs. As in TiKV's PD, the response holds the last of them, and a
// count of 0 means 1.
func (m *Member) allocID(req *pdpb.AllocIDRequest) (*pdpb.AllocIDResponse, error) {
	n := max(req.GetCount(), 1)
	if n > allocCountMax {
		return nil, requestErrorf(pdpb.ErrorType_INVALID_VALUE,
			"requested %d IDs, but the maximum per request is %d", n, allocCountMax)
	}
	first := m.ids.allocate(uint64(n), m.saveIDs)
	return &pdpb.AllocIDResponse{Id: first + uint64(n) - 1, Count: n}, nil
}
