package nemesis

import (
	"fmt"

	"ordeal/nemesis/target"
	"ordeal/world"
)

var memberReplacements = Variant{
	Name:      "member/replace",
	About:     "a member is removed, wiped, and added back as a new member",
	weight:    1,
	storesMin: replaceMemberMin,
	needs:     []requirement{needMemberReplacements},
	generate:  randomReplaceMember,
	traits:    changesReplicas,
	forms: []form{{
		text:      "replace-member {Nodes}",
		prototype: replaceMember{},
		about:     "replaces the first of STORES that is up",
		step:      "removes {Nodes} from the cluster, and adds it again without its data",
	}},
}

// replaceMember removes a member, wipes its disk, and adds it back as a new member. No system
// guarantees to survive this while another copy of its data is missing, so the fault is injected
// only when all other members are serving.
type replaceMember struct {
	// Nodes selects the member: the first selected one that is up.
	Nodes Selector
}

// replaceMemberMin is the minimum cluster size for a member replacement. In a smaller cluster, the
// remaining stores have no majority without the new member.
const replaceMemberMin = 3

// A system may refuse to change its members for a while after any disturbance. A replacement is
// therefore attempted for replaceElections election times, replaceTriesPerElection times in each.
const (
	replaceElections        = 5
	replaceTriesPerElection = 4
)

// apply replaces the member and waits until it is serving.
func (f replaceMember) apply(p world.Proc, t target.Target) (e Evidence, err error) {
	waitUntil(p, patience(p, t, replaceElections), ElectionOf(t)/replaceTriesPerElection, func() bool {
		latest, latestErr := attempt(p, t, replacementAttempt(f))
		// A request that has failed may yet take effect, so the fault no longer counts as skipped.
		if err == nil || latest.Skipped == "" {
			e, err = latest, latestErr
		}
		return e.TookEffect
	})
	return e, err
}

// replacementAttempt is one attempt at a replaceMember. Each checks anew that it is safe.
type replacementAttempt replaceMember

func (f replacementAttempt) apply(p world.Proc, t target.Target) (Evidence, error) {
	n := f.Nodes.narrow(t, selectNodeToImpair(p, t, f.Nodes))
	riskData(t, n)
	if err := capability[target.MemberReplacements](t).ReplaceMember(p, n); err != nil {
		return Evidence{}, fmt.Errorf("replace %s with an empty member: %w", NameOf(t, n), err)
	}
	evidence := withEffect("%s was wiped and added back as a new member", NameOf(t, n))
	serving := awaitServing(p, t, n)
	if !serving {
		evidence.Text += fmt.Sprintf(", but is not serving after %v", servingTimeout)
	}
	return evidence, nil
}

// randomReplaceMember aims half of the faults at a leader.
func randomReplaceMember(g *generator) Fault {
	return replaceMember{Nodes: g.leaderOrStore(2)}
}
