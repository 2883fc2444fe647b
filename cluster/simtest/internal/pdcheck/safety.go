package pdcheck

import (
	"slices"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
)

// isVoter reports whether p, which may be nil, votes in some configuration.
func isVoter(p *metapb.Peer) bool { return p != nil && p.GetRole() != metapb.PeerRole_Learner }

// isHealthy reports whether p is a voter on a live store that does not lag in r.
func (l *leader) isHealthy(r *regionState, p *metapb.Peer) bool {
	return isVoter(p) && l.info(p.GetStoreId()).Alive && !r.lags(p)
}

// allHealthy reports whether r has only healthy voters, in a single configuration.
func (l *leader) allHealthy(r *regionState) bool {
	isUnhealthy := func(p *metapb.Peer) bool { return !l.isHealthy(r, p) }
	return !region.IsJoint(r.Region) && !slices.ContainsFunc(r.GetPeers(), isUnhealthy)
}

// tolerance returns the number of further failures that r survives if it has the given peers. It is
// negative without a healthy quorum. A new voter counts as healthy, since it must catch up first.
func (l *leader) tolerance(r *regionState, peers []*metapb.Peer) int {
	healthy := xslices.Count(peers, func(p *metapb.Peer) bool {
		isNew := isVoter(p) && !isVoter(r.peer(p.GetId()))
		return isNew || l.isHealthy(r, p)
	})
	quorum := xslices.Count(peers, isVoter)/2 + 1
	return healthy - quorum
}

// quorumProblem checks that r has a healthy quorum, now and with the given peers.
func (l *leader) quorumProblem(r *regionState, after []*metapb.Peer) string {
	switch {
	case l.tolerance(r, r.GetPeers()) < 0:
		return "the region has no healthy quorum"
	case l.tolerance(r, after) < 0:
		return "it leaves no healthy quorum"
	}
	return ""
}

// hasEnoughVoters reports whether peers includes the desired number of voters, or as many as r.
func (l *leader) hasEnoughVoters(r *regionState, peers []*metapb.Peer) bool {
	return xslices.Count(peers, isVoter) >= min(xslices.Count(r.GetPeers(), isVoter), l.cfg.Replicas)
}

// isolationGain returns a positive number if the given peers share fewer failure domains than those
// of r, and a negative number if they share more. A wider domain outweighs all narrower ones.
func (l *leader) isolationGain(r *regionState, after []*metapb.Peer) int {
	labels := l.rules.LocationLabels
	return slices.Compare(l.sharedDomains(labels, r.GetPeers()), l.sharedDomains(labels, after))
}

// sharedDomains counts, for each label, the pairs of peers that may share its failure domain.
func (l *leader) sharedDomains(labels []string, peers []*metapb.Peer) []int {
	pairs := make([]int, len(labels))
	for i, p := range peers {
		for _, q := range peers[:i] {
			for level, label := range labels {
				a := l.info(p.GetStoreId()).Label(label)
				b := l.info(q.GetStoreId()).Label(label)
				if a != "" && b != "" && a != b {
					break
				}
				pairs[level]++
			}
		}
	}
	return pairs
}
