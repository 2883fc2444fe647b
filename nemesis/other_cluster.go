package nemesis

import (
	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var otherClusters = Variant{
	Name:      "net/other-cluster",
	About:     "a node of another cluster, with the same region IDs and higher peer IDs, sends messages to this one",
	weight:    1,
	storesMin: 1,
	needs:     []requirement{needLeader, needOtherClusters},
	generate:  func(g *generator) Fault { return otherCluster{Region: g.region()} },
	forms: []form{{
		text:      "other-cluster region({Region})",
		prototype: otherCluster{},
		about: "impersonates another cluster: sends the region's stores messages from newer peers and " +
			"removal notices, and sends PD a heartbeat with a newer epoch",
		step: "sends messages of another cluster to the nodes of {Region}, and to {Service}",
	}},
}

// otherCluster sends messages from another cluster to a region's stores and to PD, which must
// ignore them.
type otherCluster struct {
	// Region is an index into the list of regions, modulo its length.
	Region uint64
}

// apply sends the messages.
func (f otherCluster) apply(_ world.Proc, t target.Target) (Evidence, error) {
	r := selectRegionWithLeader(t, f.Region)
	sent := capability[target.Messages](t).SendAsOtherCluster(r)
	return withEffect("%s from another cluster about %s", Plural(uint64(sent), "message"), phrase.Region(r.ID)), nil
}
