package apiclient

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/pd"
)

// registry is an exact model of the stores and members of a PD with one voter and one client.
type registry struct {
	// pdModel holds the stores, sorted by ID, and supplies the rules that apply to any PD.
	pdModel
	// replicas is the configured number of replicas.
	replicas int
	// bootstrapped is true once PD has accepted the first region.
	bootstrapped bool
	// now is the sum of the client's pauses.
	now time.Duration
	// lastSeen holds the time since which each store has been silent.
	lastSeen map[uint64]time.Duration
	// learner is the member that is joining, or nil. It never starts, so it never becomes a voter.
	learner *ordealpb.PDMember
	// lastMember is the highest ID that any member has had.
	lastMember uint64
	// attempt is the latest attempt to remove failed stores, or 0.
	attempt uint64
	// failed lists the stores that the attempt removes.
	failed []uint64
	// deadline is the time at which the attempt ends, or 0 if it has ended early.
	deadline time.Duration
	// committed is the latest attempt that was committed, or 0.
	committed uint64
}

// apply reports whether PD must accept a request, and updates the model if so. The response
// supplies only the IDs that PD allocates.
func (m *registry) apply(req proto.Message, resp *ordealpb.PDResponse) bool {
	switch r := req.(type) {
	case *pdpb.BootstrapRequest:
		return m.bootstrap(r.GetRegion(), r.GetStore())
	case *pdpb.PutStoreRequest:
		return m.putStore(r.GetStore())
	case *pdpb.StoreHeartbeatRequest:
		m.lastSeen[r.GetStats().GetStoreId()] = m.now
		return m.isRegistered(r.GetStats().GetStoreId())
	case *pdpb.GetStoreRequest:
		return m.store(r.GetStoreId()) != nil
	case *ordealpb.TransferPDLeaderRequest:
		return false // the leader is the only voter
	case *ordealpb.RemoveStoreRequest:
		return m.removeStore(r)
	case *ordealpb.RecoveryRequest:
		return m.recover(r, resp.GetRecovery().GetAttempt())
	case *ordealpb.ChangePDMemberRequest:
		if r.GetAdd() != nil {
			return m.addMember(r.GetAdd())
		}
		return m.removeMember(r.GetRemove())
	}
	return m.bootstrapped // all other requests are about regions
}

// errorType returns the type of the error for a request that PD must reject. Clients act on the
// type, for example by retrying. known is false for the kinds of requests that can have several
// defects, of which PD may report any.
func (m *registry) errorType(req proto.Message) (kind pdpb.ErrorType, known bool) {
	switch r := req.(type) {
	case *pdpb.GetStoreRequest:
		return m.storeErrorType(r.GetStoreId()), true
	case *pdpb.StoreHeartbeatRequest:
		return m.storeErrorType(r.GetStats().GetStoreId()), true
	case *ordealpb.RemoveStoreRequest:
		return m.storeErrorType(r.GetStoreId()), !m.isGone(r.GetStoreId())
	case *ordealpb.TransferPDLeaderRequest:
		isLearner := m.learner != nil && m.learner.GetId() == r.GetMemberId()
		if isLearner || r.GetMemberId() == uint64(cluster.PDNode) {
			return pdpb.ErrorType_INVALID_VALUE, true
		}
		return pdpb.ErrorType_ENTRY_NOT_FOUND, true
	case *pdpb.BootstrapRequest:
		return pdpb.ErrorType_ALREADY_BOOTSTRAPPED, m.bootstrapped
	case *pdpb.GetRegionRequest:
		return pdpb.ErrorType_NOT_BOOTSTRAPPED, true
	}
	return pdpb.ErrorType_OK, false
}

// storeErrorType is like errorType, for a request about one store.
func (m *registry) storeErrorType(id uint64) pdpb.ErrorType {
	switch {
	case m.store(id) == nil:
		return pdpb.ErrorType_ENTRY_NOT_FOUND
	case m.isGone(id):
		return pdpb.ErrorType_STORE_TOMBSTONE
	}
	return pdpb.ErrorType_INVALID_VALUE
}

// restart forgets what only a leader's memory holds.
func (m *registry) restart() {
	m.deadline = 0
	for _, s := range m.stores {
		m.lastSeen[s.GetId()] = m.now
	}
}

// isRegistered reports whether a store is known and is not a tombstone.
func (m *registry) isRegistered(id uint64) bool { return m.store(id) != nil && !m.isGone(id) }

// bootstrap is like apply, for the first region and its store.
func (m *registry) bootstrap(r *metapb.Region, s *metapb.Store) bool {
	coversAll := len(r.GetStartKey()) == 0 && len(r.GetEndKey()) == 0
	if m.bootstrapped || !coversAll || !isWellFormed(r) || region.FindPeer(r, s.GetId()) == nil {
		return false
	}
	m.bootstrapped = m.putStore(s)
	return m.bootstrapped
}

// putStore is like apply, for the registration of a store. A known store keeps its state.
func (m *registry) putStore(s *metapb.Store) bool {
	if m.isInvalidStore(s) {
		return false
	}
	s = proto.CloneOf(s)
	if old := m.store(s.GetId()); old != nil {
		s.State = old.GetState()
		m.stores[slices.Index(m.stores, old)] = s
		return true
	}
	addressTaken := slices.ContainsFunc(m.stores, func(other *metapb.Store) bool {
		return m.isRegistered(other.GetId()) && other.GetAddress() == s.GetAddress()
	})
	if addressTaken || s.GetState() != metapb.StoreState_Up {
		return false
	}
	m.lastSeen[s.GetId()] = m.now
	m.stores = append(m.stores, s)
	slices.SortFunc(m.stores, func(a, b *metapb.Store) int { return cmp.Compare(a.GetId(), b.GetId()) })
	return true
}

// removeStore is like apply, for the removal of a store or its cancellation. No region reports, so
// an offline store is never known to be empty.
func (m *registry) removeStore(r *ordealpb.RemoveStoreRequest) bool {
	s := m.store(r.GetStoreId())
	remaining := xslices.Count(m.stores, func(other *metapb.Store) bool {
		return other != s && other.GetState() == metapb.StoreState_Up
	})
	switch {
	case !m.isRegistered(r.GetStoreId()):
		return false
	case r.GetCancel():
		s.State = metapb.StoreState_Up
	case remaining < m.replicas:
		return false
	default:
		s.State = metapb.StoreState_Offline
	}
	return true
}

// survivors returns the sorted IDs of the registered stores that are not among failed.
func (m *registry) survivors(failed []uint64) []uint64 {
	survives := func(s *metapb.Store) bool { return m.isRegistered(s.GetId()) && !slices.Contains(failed, s.GetId()) }
	return xslices.Select(m.stores, survives, (*metapb.Store).GetId)
}

// mayRemove reports whether the stores are known and have stopped, and another one would remain.
func (m *registry) mayRemove(failed []uint64) bool {
	for _, id := range failed {
		alive := m.isRegistered(id) && m.now-m.lastSeen[id] < registryPause
		if alive || m.store(id) == nil {
			return false
		}
	}
	return len(failed) > 0 && len(m.survivors(failed)) > 0
}

// recover is like apply, for a step of the removal of failed stores. attempt is from the response.
func (m *registry) recover(r *ordealpb.RecoveryRequest, attempt uint64) bool {
	switch step := r.GetStep().(type) {
	case *ordealpb.RecoveryRequest_Check:
		return m.mayRemove(step.Check.GetIds())
	case *ordealpb.RecoveryRequest_Begin:
		if !m.mayRemove(step.Begin.GetIds()) {
			return false
		}
		m.attempt = attempt
		m.failed = step.Begin.GetIds()
		m.deadline = m.now + pd.RecoveryTimeout
	case *ordealpb.RecoveryRequest_Abort:
		if step.Abort == m.attempt {
			m.deadline = 0
		}
	case *ordealpb.RecoveryRequest_Commit:
		return m.commit(step.Commit)
	}
	return true
}

// commit is like apply, for the commit of an attempt, which may be repeated.
func (m *registry) commit(c *ordealpb.RecoveryCommit) bool {
	if m.committed != 0 && c.GetAttempt() == m.committed {
		return true
	}
	running := c.GetAttempt() == m.attempt && m.now < m.deadline
	if !running || !m.mayRemove(m.failed) || !slices.Equal(c.GetPreparedStores(), m.survivors(m.failed)) {
		return false
	}
	for _, id := range m.failed {
		m.store(id).State = metapb.StoreState_Tombstone
	}
	m.committed = m.attempt
	return true
}

// addMember is like apply, for a new member. The request may be repeated with the same addresses.
func (m *registry) addMember(add *ordealpb.PDMember) bool {
	for _, existing := range []*ordealpb.PDMember{{Id: uint64(cluster.PDNode)}, m.learner} {
		if existing != nil && existing.GetId() == add.GetId() {
			return existing.GetPeers() == add.GetPeers() && existing.GetClients() == add.GetClients()
		}
	}
	if add.GetId() <= m.lastMember || m.learner != nil {
		return false
	}
	m.learner = add
	m.lastMember = add.GetId()
	return true
}

// removeMember is like apply, for the removal of a member, which may be repeated.
func (m *registry) removeMember(id uint64) bool {
	if id == m.learner.GetId() {
		m.learner = nil
	}
	return id != 0 && id != uint64(cluster.PDNode) && id <= m.lastMember
}
