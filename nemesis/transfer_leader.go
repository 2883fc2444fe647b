package nemesis

import (
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var leaderTransfers = Variant{
	Name:      "transfer-leader/store",
	About:     "leadership is transferred to another replica",
	weight:    4,
	busy:      80 * time.Millisecond,
	storesMin: 2,
	needs:     []requirement{needLeader, needTransfers},
	generate:  randomTransferLeader,
	forms: []form{{
		text:      "transfer-leader region({Region}) to({To})",
		prototype: transferLeaderFault{},
		about:     "transfers leadership to the running follower at index TO",
		step:      "transfers the leadership[ of {Region}] to {To}",
	}},
}

// transferLeaderFault transfers a region's leadership to another of its replicas.
type transferLeaderFault struct {
	// Region is an index into the list of regions, modulo its length. A region without a known
	// leader is passed over.
	Region uint64
	// To is an index into the region's running followers, modulo their number.
	To uint64
}

// apply requests the transfer and waits briefly for the new leader.
func (f transferLeaderFault) apply(p world.Proc, t target.Target) (Evidence, error) {
	before := selectRegionWithLeader(t, f.Region)
	others := nonEmpty(upOnly(t, before.Followers()),
		"region %d has no other replica that is up", before.ID)
	return transferLeader(p, t, before, chooseNode(t, "To", others, f.To))
}

// transferLeader transfers a region's leadership to a store, and waits briefly for the new leader.
func transferLeader(p world.Proc, t target.Target, before target.Region, to world.NodeID) (Evidence, error) {
	err := capability[target.Transfers](t).TransferLeader(p, before.ID, to)
	err = wrapf(err, "transfer region %d from %s to %s", before.ID, NameOf(t, before.Leader), NameOf(t, to))
	now, moved := awaitRegion(p, t, before.ID, err == nil, func(r target.Region) bool {
		return r.Leader != 0 && r.Leader != before.Leader && r.Term >= before.Term
	})
	if !moved {
		return withoutEffect("leadership of %s did not move from %s",
			phrase.Region(before.ID), NameOf(t, before.Leader)), err
	}
	e := withEffect("leadership of %s moved from %s to %s",
		phrase.Region(before.ID), NameOf(t, before.Leader), NameOf(t, now.Leader))
	if now.Leader != to { // an election has moved it, whether or not the transfer has caused that
		e.TookEffect = false
		e.Text += fmt.Sprintf(" instead of %s", NameOf(t, to))
	}
	if now.Term != 0 {
		e.Text += fmt.Sprintf(" (term %d to %d)", before.Term, now.Term)
	}
	return e, err
}

func randomTransferLeader(g *generator) Fault {
	return transferLeaderFault{Region: g.region(), To: g.ordinal()}
}
