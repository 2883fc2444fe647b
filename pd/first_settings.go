package pd

import (
	"cmp"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"time"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/setting"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// PD stores the settings of the cluster in the entry that raises the cluster version to 5. New and
// upgraded clusters get there in the same way, once every node has reported its versions. Each
// report also proposes the node's own values, so the first settings do not depend on which member
// leads:
//
//   - A setting that protects data gets the safest of the proposed values.
//   - Any other setting gets the first value that is not the default, of the stores and then of the
//     members, in the order of their IDs.
//
// Until then the settings are provisional, and the leader derives them in the same way from the
// reports that it has. Older builds propose nothing, and an operator may omit a flag when replacing
// them. So a leader also infers the replicas and the GC life time from the state that earlier
// leaders have left.
//
//   - The leader keeps the number of replicas that most regions have. One more than both the
//     members' settings and the cluster's very first number looks like a move, and is not kept.
//   - It keeps the age of the safe point as the life time, if that exceeds the setting by more than
//     the time between two collections plus a minute. Without any safe point and without the
//     setting, the life time becomes 0, which keeps everything.
//
// A node whose values differ from the stored ones is not refused, since every change of a setting
// would otherwise require a restart of all nodes.

// provisional holds what a leader knows about the settings before they are stored, apart from
// proposals.
type provisional struct {
	// policy is the record in the format before version 5, or nil. It has the schedulers, and also
	// the rules if an administrator has set them.
	policy *ordealpb.PlacementPolicy
	// foundingReplicas is the number of replicas with which the cluster was bootstrapped.
	foundingReplicas int
	// voters is the median number of voters of the regions at the election. A rebuilt PD knows no
	// regions then, and takes those that report first.
	voters int
	// awaitsRegions is true until then.
	awaitsRegions bool
	// history is the time by which the safe point was then behind the timestamps.
	history time.Duration
	// neverCollected is true if an older build has run a transactional cluster without a safe
	// point.
	neverCollected bool
}

// storeFirstSettings stores the provisional settings, if the cluster version allows it.
func (m *Member) storeFirstSettings() {
	if m.provisional != nil && m.leaderVersion() >= version.V5 {
		m.provisional = nil
		m.savePolicy(nil)
	}
}

// updateProvisional derives the settings from the latest proposals, unless they are stored.
func (m *Member) updateProvisional() {
	if m.provisional == nil {
		return
	}
	if m.awaitsRegions() {
		m.provisional.countVoters(m.Regions())
	}
	chosen := m.chooseProposals()
	next, err := m.own.With(chosen)
	if err != nil {
		// The values of different nodes contradict each other. Those that protect data never do.
		maps.DeleteFunc(chosen, func(name, _ string) bool { return !setting.IsProtective(name) })
		if next, err = m.own.With(chosen); err != nil {
			return
		}
	}
	next = m.provisional.withPolicy(next)
	next.Replicas = m.provisional.safeReplicas(next.Replicas)
	next.GCLifeTime = m.provisional.safeLifeTime(next)
	if m.lacksProposal() {
		// The missing flags may be only a little higher, which the inference above tolerates.
		next.Replicas = max(next.Replicas, m.provisional.voters)
		if next.GCLifeTime != 0 {
			next.GCLifeTime = max(next.GCLifeTime, m.provisional.history)
		}
	}
	if !reflect.DeepEqual(next, m.cfg.Settings) {
		m.useSettings(next)
		m.publishSettings(nil)
	}
}

// lacksProposal reports whether the leader does not know the flags of some member, which is down or
// runs an older build.
func (m *Member) lacksProposal() bool {
	return slices.ContainsFunc(m.rep.members.GetMembers(), func(member *ordealpb.PDMember) bool {
		proposal := m.memberReports[member.GetId()].versions.GetProposedSettings()
		return member.GetId() != m.rep.self && proposal == ""
	})
}

// chooseProposals returns one value for each setting that a node proposes.
func (m *Member) chooseProposals() setting.Values {
	reports := m.Versions()
	admitted := xslices.Filter(reports.GetStores(), func(r *ordealpb.VersionReport) bool {
		_, known := m.cluster.Store(r.GetId(), m.now)
		return known
	})
	chosen := setting.Values{}
	for _, r := range slices.Concat(admitted, reports.GetMembers()) {
		proposed := setting.Decode(r.GetVersions().GetProposedSettings()).WithoutRetired()
		for _, name := range proposed.Names() {
			if earlier, found := chosen[name]; !found || safety(name, proposed[name]) > safety(name, earlier) {
				chosen[name] = proposed[name]
			}
		}
	}
	return chosen
}

// proposal returns the value of NodeVersions.proposed_settings for a member whose own values are s.
func (s Settings) proposal() string {
	own := s.Values()
	if s.Stores.ClockDrift == setting.DefaultStores().ClockDrift {
		delete(own, setting.ClockDrift) // a flag of all stores may lower it
	}
	return setting.Proposal(own, DefaultSettings().Values())
}

// safety returns a number that is higher for a value that protects data better. It is 0 for a
// setting that protects none, and for a malformed value.
func safety(name, value string) float64 {
	if !setting.IsProtective(name) {
		return 0
	}
	if name != setting.GCLifeTime {
		number, _ := strconv.ParseFloat(value, 64)
		return number
	}
	life, err := time.ParseDuration(value)
	if err == nil && life == 0 {
		return math.Inf(1)
	}
	return life.Seconds()
}

// inferEarlierSettings runs on a new leader. It records what the loaded state shows of the settings
// of earlier leaders, unless they are stored.
func (m *Member) inferEarlierSettings() {
	p := m.provisional
	if p == nil || !m.bootstrapped {
		return
	}
	raw, _ := m.rep.eng.Get(engine.PDKey(keyCluster))
	p.foundingReplicas = int(wire.MustDecode[metapb.Cluster](raw).GetMaxPeerCount())
	p.voters = p.foundingReplicas
	p.awaitsRegions = true

	// Unlike the clock, the reserved timestamps have not advanced while the cluster was down.
	_, reserved := m.Reserved()
	if safePoint := m.safePoints.GetTxnSafePoint(); safePoint != 0 {
		p.history = time.Duration(reserved-int64(safePoint>>logicalBits)) * time.Millisecond
	} else if m.leaderVersion() > m.cfg.Versions.Oldest { // which is the version of a new cluster
		p.neverCollected = slices.ContainsFunc(m.Stores(), func(s core.StoreInfo) bool {
			return s.Label(region.APILabel) == region.APITxn
		})
	}
	m.updateProvisional()
}

// awaitsRegions reports whether the leader has yet to infer the replicas from the regions.
func (m *Member) awaitsRegions() bool { return m.provisional != nil && m.provisional.awaitsRegions }

// countVoters sets p.voters, if there are any regions.
func (p *provisional) countVoters(regions []*core.RegionInfo) {
	if len(regions) == 0 {
		return
	}
	isVoter := func(peer *metapb.Peer) bool { return peer.GetRole() == metapb.PeerRole_Voter }
	voters := xslices.Map(regions, func(r *core.RegionInfo) int {
		return xslices.Count(r.Region.GetPeers(), isVoter)
	})
	slices.Sort(voters)
	p.voters = min(voters[len(voters)/2], ReplicasMax)
	p.awaitsRegions = false
}

// safeReplicas returns the proposed number of replicas, or the higher number that the regions have.
func (p *provisional) safeReplicas(proposed int) int {
	// A region has one more voter while it is being moved.
	if p.voters == proposed+1 && p.voters > p.foundingReplicas {
		return proposed
	}
	return max(proposed, p.voters)
}

// safeLifeTime returns the proposed GC life time, or a longer one if the cluster has more history
// than the proposal explains.
func (p *provisional) safeLifeTime(proposed Settings) time.Duration {
	life := proposed.GCLifeTime
	switch {
	case life == 0, p.neverCollected && life == DefaultSettings().GCLifeTime:
		return 0
	case p.history-life > proposed.GCInterval()+gcDelayMax:
		return p.history.Truncate(time.Second)
	}
	return life
}

// setPolicy adopts the record that req has changed. It removes the rules from the record unless an
// administrator has set them, so that a change of the schedulers does not freeze them.
func (p *provisional) setPolicy(record *ordealpb.PlacementPolicy, req *ordealpb.PolicyRequest) {
	if wire.Size(cmp.Or(req.GetRules(), p.policy.GetRules())) == 0 {
		record.Rules = nil
	}
	p.policy = record
}

// withPolicy returns s with the schedulers and the rules that an administrator has set.
func (p *provisional) withPolicy(s Settings) Settings {
	if p.policy == nil {
		return s
	}
	configured := s.Schedulers
	s.Schedulers = slices.Clone(p.policy.GetSchedulers())
	switch rules := p.policy.GetRules(); {
	case wire.Size(rules) > 0:
		s.Rules = rulesFromProto(rules, s.Rules)
		s.Rules.LocationLabels = slices.DeleteFunc(slices.Clone(s.Rules.LocationLabels), isMalformedLabel)
	case rules != nil:
		// Only builds of version 1 store empty rules. In those builds, these two schedulers had no
		// effect and were off by default, so their absence is not the administrator's choice.
		for _, name := range []string{string(schedule.KindIsolation), string(schedule.KindHotRegion)} {
			if slices.Contains(configured, name) && !slices.Contains(s.Schedulers, name) {
				s.Schedulers = append(s.Schedulers, name)
			}
		}
	}
	return s
}
