package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// MessageBytesDefault is the default for Removal.MessageBytes.
	MessageBytesDefault = 2 << 20
	// rangeOverhead estimates the size in bytes of a new region in a plan, without its keys.
	rangeOverhead = 64
	// rangesPerAllocation is the number of new regions whose IDs one request allocates.
	rangesPerAllocation = 1000
	// idsPerRegion is the number of IDs that a new region needs: its own and that of its peer.
	idsPerRegion = 2
	// awaitTimeout bounds each wait for the cluster to catch up with a commit.
	awaitTimeout = 15 * time.Second
	// pollInterval is the polling interval during such a wait.
	pollInterval = 50 * time.Millisecond
)

// Removal removes failed stores from a cluster.
type Removal struct {
	// Proc is the proc on which Client runs.
	Proc world.Proc
	// Client makes the calls. Its OpTimeout bounds each of them, and should exceed the time after
	// which PD considers a store disconnected.
	Client *kvclient.Client
	// Failed lists the stores to remove. It may include stores that are already removed.
	Failed []uint64
	// MessageBytes is the approximate size of one page of a report, and of one plan. If a plan
	// would be larger, several attempts each recover a part. Zero means MessageBytesDefault.
	MessageBytes int
}

// Plan describes the effect of a removal.
type Plan struct {
	// Stores lists the named stores that are not tombstones yet.
	Stores []uint64 `json:"stores"`
	// Ranges lists the ranges whose regions are replaced, in key order. All other keys keep their
	// regions, and lose nothing.
	Ranges []Range `json:"ranges"`
}

// IsEmpty reports whether the removal has nothing to do.
func (p *Plan) IsEmpty() bool { return len(p.Stores) == 0 && len(p.Ranges) == 0 }

// Preview returns the plan that Run would execute now, and changes nothing. It returns an error if
// a named store is unknown or alive, or if any other store does not respond.
func (r *Removal) Preview() (*Plan, error) {
	stores, err := r.unremovedStores()
	if err != nil {
		return nil, err
	}
	// The first probe spares the wait for PD's refusal. The second finds a store that cannot reach
	// PD.
	if err := r.probe(stores); err != nil {
		return nil, err
	}

	check := &ordealpb.RecoveryRequest_Check{Check: &ordealpb.StoreIDs{Ids: r.Failed}}
	state, err := r.Client.Recovery(&ordealpb.RecoveryRequest{Step: check})
	if err != nil {
		return nil, err
	}
	// A PD that is being rebuilt may have learned of the stores only since they were first listed.
	stores, err = r.unremovedStores()
	if err != nil {
		return nil, err
	}
	plan := &Plan{Stores: stores}
	s, err := r.survey(0, state)
	if err != nil {
		return nil, err
	}
	if err := r.probe(plan.Stores); err != nil {
		return nil, err
	}
	for _, c := range s.lostComponents() {
		plan.Ranges = append(plan.Ranges, c.ranges...)
	}
	return plan, nil
}

// unremovedStores returns the failed stores that PD knows, and that are not tombstones yet.
func (r *Removal) unremovedStores() ([]uint64, error) {
	all, err := r.Client.Stores()
	if err != nil {
		return nil, err
	}
	isUnremoved := func(s *metapb.Store) bool {
		return slices.Contains(r.Failed, s.GetId()) && s.GetState() != metapb.StoreState_Tombstone
	}
	return xslices.Select(all, isUnremoved, (*metapb.Store).GetId), nil
}

// probe returns an error if one of the stores responds.
func (r *Removal) probe(stores []uint64) error {
	for _, id := range stores {
		if r.Client.Responds(id) {
			return fmt.Errorf("store %d is alive: decommission it instead, or stop it first if it has lost its data",
				id)
		}
	}
	return nil
}

// Run removes the failed stores, and returns once the new regions serve. It returns what was done,
// also together with an error. After an error or an interruption, it is safe to call Run again,
// with the same or with more failed stores.
func (r *Removal) Run() (*Plan, error) {
	done := &Plan{}
	preview, err := r.Preview()
	if err != nil || preview.IsEmpty() {
		return done, err
	}
	for more := true; more; {
		var part *ordealpb.RecoveryPlan
		var ranges []Range
		part, ranges, more, err = r.attempt()
		if err != nil {
			return done, fmt.Errorf("%w; it is safe to repeat the removal", err)
		}
		done.Stores = preview.Stores
		done.Ranges = append(done.Ranges, ranges...)
		if err := r.awaitRegions(part); err != nil {
			return done, err
		}
	}
	return done, nil
}

// attempt makes one attempt, and returns the committed plan and its ranges. more is true if the
// plan omits lost regions because of its size.
func (r *Removal) attempt() (plan *ordealpb.RecoveryPlan, ranges []Range, more bool, err error) {
	begin := &ordealpb.RecoveryRequest_Begin{Begin: &ordealpb.StoreIDs{Ids: r.Failed}}
	state, err := r.Client.Recovery(&ordealpb.RecoveryRequest{Step: begin})
	if err != nil {
		return nil, nil, false, err
	}
	attempt := state.GetAttempt()
	defer func() {
		if err != nil {
			// If this fails too, the attempt times out.
			_, _ = r.Client.Recovery(&ordealpb.RecoveryRequest{Step: &ordealpb.RecoveryRequest_Abort{Abort: attempt}})
		}
	}()

	s, err := r.survey(attempt, state)
	if err != nil {
		return nil, nil, false, err
	}

	lost := s.lostComponents()
	fitting := r.countFitting(lost)
	plan = &ordealpb.RecoveryPlan{Attempt: attempt}
	for _, c := range lost[:fitting] {
		ranges = append(ranges, c.ranges...)
		plan.EndedRegions = append(plan.EndedRegions, c.ended...)
	}
	plan.EndedRegions = xslices.SortedSet(plan.GetEndedRegions())
	plan.Regions, err = r.newRegions(ranges, s.newVersion())
	if err != nil {
		return nil, nil, false, err
	}
	err = r.commit(plan, s.stores)
	return plan, ranges, fitting < len(lost), err
}

func (r *Removal) messageBytes() int { return cmp.Or(r.MessageBytes, MessageBytesDefault) }

// countFitting returns the number of components that one plan can hold. The first always fits.
func (r *Removal) countFitting(lost []component) int {
	size := 0
	for i, c := range lost {
		size += xslices.Sum(c.ranges, func(r Range) int { return len(r.Start) + len(r.End) + rangeOverhead })
		if i > 0 && size > r.messageBytes() {
			return i
		}
	}
	return len(lost)
}

// newRegions allocates a region and a peer for each range.
func (r *Removal) newRegions(ranges []Range, version uint64) ([]*ordealpb.RecoveredRegion, error) {
	var regions []*ordealpb.RecoveredRegion
	for chunk := range slices.Chunk(ranges, rangesPerAllocation) {
		count := uint64(idsPerRegion * len(chunk))
		last, err := r.Client.AllocIDs(uint32(count))
		if err != nil {
			return nil, err
		}
		id := last - count + 1
		for _, lost := range chunk {
			regions = append(regions, lost.newRegion(id, version))
			id += idsPerRegion
		}
	}
	return regions, nil
}

// commit has all stores prepare the plan, and then commits it.
func (r *Removal) commit(plan *ordealpb.RecoveryPlan, stores []*metapb.Store) error {
	commit := &ordealpb.RecoveryCommit{Attempt: plan.GetAttempt()}
	for _, s := range stores {
		if err := r.Client.PrepareRecovery(s.GetId(), plan); err != nil {
			return err
		}
		commit.PreparedStores = append(commit.PreparedStores, s.GetId())
	}
	_, err := r.Client.Recovery(&ordealpb.RecoveryRequest{Step: &ordealpb.RecoveryRequest_Commit{Commit: commit}})
	return err
}

// survey collects the replicas of all remaining stores. Unless attempt is 0, it suspends the
// stores.
func (r *Removal) survey(attempt uint64, state *ordealpb.RecoveryResponse) (*survey, error) {
	all, err := r.Client.Stores()
	if err != nil {
		return nil, err
	}
	s := &survey{replicas: map[uint64][]replica{}}
	for _, store := range all {
		id := store.GetId()
		if store.GetState() == metapb.StoreState_Tombstone || slices.Contains(r.Failed, id) {
			continue
		}
		reports, err := r.reportAll(id, attempt, state.GetRecord().GetGeneration())
		if err != nil {
			return nil, fmt.Errorf("every store that is not removed must take part; "+
				"start store %d, or name it too if it has failed permanently: %w", id, err)
		}
		s.stores = append(s.stores, store)
		for _, report := range reports {
			regionID := report.GetRegion().GetId()
			s.replicas[regionID] = append(s.replicas[regionID], replica{ReplicaReport: report, store: id})
		}
	}

	if state.GetRebuilding() {
		return s, nil // PD has no regions yet
	}
	regions, err := r.Client.Regions()
	s.atPD = xslices.Map(regions, (*pdpb.Region).GetRegion)
	return s, err
}

// reportAll returns all replicas of a store, once the store has executed the plan of the given
// generation.
func (r *Removal) reportAll(store, attempt, generation uint64) ([]*ordealpb.ReplicaReport, error) {
	var all []*ordealpb.ReplicaReport
	req := &ordealpb.ReportReplicasRequest{Attempt: attempt, BytesMax: uint64(r.messageBytes())}
	deadline := r.Proc.Now().Add(awaitTimeout)
	for {
		page, err := r.Client.ReportReplicas(store, req)
		if err != nil {
			return nil, err
		}
		if page.GetGeneration() < generation {
			if r.Proc.Now() >= deadline {
				return nil, fmt.Errorf("store %d has not learned of an earlier removal within %v", store, awaitTimeout)
			}
			r.Proc.Sleep(pollInterval)
			continue
		}
		all = append(all, page.GetReplicas()...)
		if page.GetNextRegionId() == 0 {
			return all, nil
		}
		req.FirstRegionId = page.GetNextRegionId()
	}
}

// awaitRegions waits until each new region of a committed plan, or a successor of that region, has
// reported to PD.
func (r *Removal) awaitRegions(plan *ordealpb.RecoveryPlan) error {
	for _, recovered := range plan.GetRegions() {
		want := recovered.GetRegion()
		deadline := r.Proc.Now().Add(awaitTimeout)
		for {
			got, _, err := r.Client.LocateRegion(want.GetStartKey())
			if err == nil && got.GetRegionEpoch().GetVersion() >= want.GetRegionEpoch().GetVersion() {
				break
			}
			if r.Proc.Now() >= deadline {
				return fmt.Errorf("the stores are removed, but the new region %d on store %d "+
					"has not reported to PD within %v", want.GetId(), want.GetPeers()[0].GetStoreId(), awaitTimeout)
			}
			r.Proc.Sleep(pollInterval)
		}
	}
	return nil
}
