package checks

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/cluster/invariants"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/cluster/simtest/knobs"
	"ordeal/harness"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

// Serves is violated by a region that does not serve after the faults.
var Serves = state.LivenessCheck("region unavailable after healing",
	"Every region serves reads and writes soon after all faults have ended.")

const (
	// probeShare is the minimum number of regions per prober.
	probeShare = 256
)

// partitionRegions divides regions among concurrent probers. Each prober has one time limit for all
// of its regions.
// It returns at least one share, and each share is a run of adjacent regions.
func partitionRegions(regions []target.Region) [][]target.Region {
	n := min(max(len(regions)/probeShare, 1), knobs.ProbersMax)
	shares := make([][]target.Region, n)
	for i := range shares {
		shares[i] = regions[i*len(regions)/n : (i+1)*len(regions)/n]
	}
	return shares
}

// Prober checks liveness: once all faults have healed, every region must serve requests within a
// time limit. The history cannot show this, because operations that fail are always consistent.
type Prober struct{ state.Script }

// Probe writes and reads in every region of the healed cluster, and reports whether all regions
// responded correctly within the time limit.
// The limit grows with the number of regions. The probers then send requests
// that must be rejected.
func (pr *Prober) Probe() bool {
	var failed *checker.Violation
	regions := pr.Cluster.Regions()
	shares := partitionRegions(regions)
	excused := time.Duration(0)
	if QuorumNeedsSnapshot(pr.Cluster.Peers(nil)) {
		excused = pr.SnapshotTime() // some runs send only a few kB per second
	}
	limit := harness.RecoveryTimeout + time.Duration(pr.Config.Regions)*state.RecoverTimePerRegion + excused
	began := pr.World.Now()
	deadline := began.Add(limit)

	wait := pr.Spawn(cluster.ProbeNode, "probe", len(shares), func(p world.Proc, i int) {
		share := shares[i]
		kv := pr.Cluster.KV(p, kvclient.Leader)
		pr.CountChecks(Serves, len(share))
		for _, g := range share {
			why := pr.probeRegion(p, kv, g, deadline)
			if why.String() != "" {
				failed = Serves.Violation("%s", why)
				return
			}
		}
		sendMisdirected(p, share, pr.Observer.Invariants)
	})
	finished := wait(limit + state.DrainTimeout)
	if !finished {
		failed = Serves.Violation("not every region served reads and writes")
	}
	if failed == nil {
		return true
	}
	failed.At = pr.World.Now()
	pr.ReportViolation(failed, "%v"+harness.AfterHealing, limit)
	return false
}

// QuorumNeedsSnapshot reports whether some leader cannot commit until a voter has received a
// snapshot.
func QuorumNeedsSnapshot(peers []event.Peer) bool {
	byID := map[uint64]event.Peer{}
	for _, p := range peers {
		byID[p.Peer] = p
	}
	return slices.ContainsFunc(peers, func(leader event.Peer) bool {
		if !leader.Leader {
			return false
		}
		// A voter can catch up from the log if its own log reaches the leader's truncation point.
		current := xslices.Count(leader.Region.GetPeers(), func(m *metapb.Peer) bool {
			p := byID[m.GetId()]
			return region.IsVoter(m) && p.Initialized && p.Last >= leader.Truncated
		})
		return 2*current <= region.CountVoters(leader.Region)
	})
}

// ProbeStep is one operation that a region must serve.
type ProbeStep struct {
	// What names the operation in a violation, as in "region 7 does not serve reads".
	What string
	// Do makes one attempt.
	Do func() error
}

// probeRegion writes and reads a key of a region, and uses the keys at both of its ends, retrying
// until deadline. It returns a description of the step that failed, or "".
func (pr *Prober) probeRegion(p world.Proc, kv workloads.KV, g target.Region, deadline world.Time) phrase.Text {
	key := pr.Cluster.FirstKey(g)
	// Each attempt writes a new value, because an invariant treats a repeated value as a repeated
	// write.
	value := ""
	tries := 0
	steps := []ProbeStep{
		{What: "writes", Do: func() error {
			tries++
			value = fmt.Sprintf("probe %d of region %d", tries, g.ID)
			return kv.Put(context.Background(), key, value)
		}},
		{What: "reads", Do: func() error {
			got, err := kv.Get(context.Background(), key)
			return expectResult(err, got == workloads.Some(value), "wrote %q and read %q (found: %v)",
				value, got.Value, got.Found)
		}},
	}
	if ranges, ok := kv.(workloads.Ranges); ok {
		steps = append(steps, probeRanges(ranges, key, string(g.End))...)
	}
	// The only key of such a region may belong to the workload, whose final reads are still to come.
	if hasOneKey := key == string(pr.Cluster.UserKey(g.Start)); hasOneKey {
		steps = []ProbeStep{{What: "reads", Do: func() error {
			_, err := kv.Get(context.Background(), key)
			return err
		}}}
	}
	for _, step := range steps {
		// The steps are idempotent, so they are also retried after an unknown outcome.
		if err := state.RetryUntil(p, deadline, step.Do); err != nil {
			return phrase.Format("%s does not serve %s: %v (%s)",
				phrase.Region(g.ID), step.What, err, pr.Cluster.Describe(g.ID))
		}
	}
	return phrase.Text{}
}

// probeRanges returns the steps that run range operations from a region's first key to its end.
// They must run in order, after the key first has been written. An empty end means the end of the
// key space.
func probeRanges(kv workloads.Ranges, first, end string) []ProbeStep {
	last := ""
	return []ProbeStep{
		{What: "scans from its first key", Do: func() error {
			kvs, err := kv.Scan(context.Background(), first, end, 1, false /* reverse */)
			return expectResult(err, len(kvs) == 1 && kvs[0].Key == first, "got %q", kvs)
		}},
		{What: "reverse scans from its end", Do: func() error {
			kvs, err := kv.Scan(context.Background(), first, end, 1, true /* reverse */)
			if err == nil && len(kvs) == 1 {
				last = kvs[0].Key
			}
			return expectResult(err, last >= first, "got %q", kvs)
		}},
		{What: "deletions up to its end", Do: func() error {
			after := last + "\x00" // the range from here on is empty
			if after == end {
				return nil
			}
			_, err := kv.DeleteRange(context.Background(), after, end)
			return err
		}},
	}
}

// expectResult returns err if it is not nil. Otherwise it returns a state.WrongResult with the formatted
// text, unless correct is true.
func expectResult(err error, correct bool, format string, args ...any) error {
	if err != nil || correct {
		return err
	}
	return &state.WrongResult{Text: fmt.Sprintf(format, args...)}
}

// A store that does not validate admin requests would appear healthy, because PD and the faults
// stop using an old epoch as soon as a store rejects it. Probers therefore send each region's
// leader admin requests that the leader must reject. Package apiclient does the same for reads and
// writes.

const (
	// misdirectedTimeout is the timeout of such a request.
	misdirectedTimeout = time.Second
	// misdirectedMax bounds the number of regions per prober.
	misdirectedMax = 16
	// FarFuture exceeds every version and peer ID of a run.
	FarFuture = 1 << 30
)

// misdirected is a request that no store may execute.
type misdirected struct {
	// why completes the sentence "Store 1 received a request for region 2 ...".
	why string
	// call is the request, with its context.
	call wire.Call
}

// Successor returns the smallest key after key.
func Successor(key []byte) []byte { return append(slices.Clip(key), 0) }

// misdirectedRequests returns admin requests that r's leader must reject.
func misdirectedRequests(r target.Region) (all []misdirected) {
	nonMember := ContextOf(r, 0, 0).GetPeer()
	nonMember.Id += FarFuture
	current := ContextOf(r, 0, 0)
	staleVersion := ContextOf(r, 0, -1)
	staleConfVer := ContextOf(r, -1, 0)
	add := func(ctx *kvrpcpb.Context, why string, body proto.Message) {
		all = append(all, misdirected{why: why, call: wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, body)})
	}
	split := func(key []byte) proto.Message { return &ordealpb.SplitRequest{SplitKeys: [][]byte{key}} }

	add(staleVersion, "to split the region with a stale version", split(Successor(r.Start)))
	add(staleConfVer, "to split the region with a stale conf_ver", split(Successor(r.Start)))
	add(current, "to split the region at its first key", split(r.Start))
	if len(r.End) > 0 {
		add(current, "to split the region at its end key", split(r.End))
	}
	add(current, "to transfer leadership to a nonexistent peer", &ordealpb.TransferLeaderRequest{Peer: nonMember})
	otherStore := ContextOf(r, 0, 0)
	otherStore.Peer.StoreId += FarFuture
	add(otherStore, "that was addressed to another store", &ordealpb.StatusRequest{})

	follower := slices.IndexFunc(r.Peers, func(p target.Peer) bool { return p.Store != r.Leader })
	if follower < 0 {
		return all
	}
	peer := &metapb.Peer{Id: r.Peers[follower].ID, StoreId: uint64(r.Peers[follower].Store)}
	remove := &ordealpb.ChangePeerRequest{ChangeType: pdpb.ConfChangeType_RemoveNode, Peer: peer}
	removeV2 := &ordealpb.ChangePeerV2Request{Changes: []*ordealpb.ChangePeerRequest{remove}}
	add(staleConfVer, "to remove a peer with a stale conf_ver", remove)
	add(staleConfVer, "to remove a peer with a stale conf_ver", removeV2)
	return all
}

// ContextOf returns the context of a request to r's leader, with offsets added to r's epoch.
// If r has no leader, the peer's ID is 0.
func ContextOf(r target.Region, confVer, version int) *kvrpcpb.Context {
	epoch := &metapb.RegionEpoch{ConfVer: r.ConfVer + uint64(confVer), Version: r.Version + uint64(version)}
	leader := xslices.Find(r.Peers, func(p target.Peer) bool { return p.Store == r.Leader })
	return &kvrpcpb.Context{
		RegionId:    r.ID,
		RegionEpoch: epoch,
		Peer:        &metapb.Peer{Id: leader.ID, StoreId: uint64(leader.Store)},
	}
}

// sendMisdirected sends the regions' leaders requests that they must reject. A missing response is
// not a violation.
func sendMisdirected(p world.Proc, regions []target.Region, inv *invariants.Observer) {
	for _, r := range regions[:min(len(regions), misdirectedMax)] {
		for _, m := range misdirectedRequests(r) {
			resp, err := kvclient.ProcCaller(p).CallStore(world.Addr{Node: r.Leader}, m.call, misdirectedTimeout)
			if err != nil {
				continue
			}
			// A response of the wrong type does not count as a rejection.
			regionErr, invalid, _ := wire.Errors(m.call, resp)
			rejected := regionErr != nil || invalid != "" || resp.GetError() != ""
			inv.CheckMisdirected(r.Leader, r.ID, m.why, wire.Inner(resp) != nil && !rejected)
		}
	}
}
