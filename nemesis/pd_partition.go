package nemesis

import (
	"slices"

	"ordeal/world"
)

var pdPartitions = Family{
	Name:      "pd-partition",
	About:     "PD members are partitioned from each other or from stores",
	Weight:    1,
	storesMin: 1,
	traits:    takesLinks,
	heal:      healCuts,
	needs:     []Capability{needPD, needLinks},
	generate:  randomPDPartition,
	forms: []form{
		{
			text:      "pd-partition {Nodes} members [stores={Stores:0x0..}] [oneway]",
			prototype: PDPartition{Members: true},
			about: "partitions MEMBERS from the other members and from the stores in MASK; \"all\" " +
				"isolates every member from every other. With oneway, only messages from MEMBERS are " +
				"dropped",
		},
		{
			text:      "pd-partition {Nodes} stores={Stores:0x1..} [oneway]",
			prototype: PDPartition{},
			about:     "separates MEMBERS from the stores in MASK",
		},
	},
}

// PDPartition separates PD members from other members, from stores, or from both. Clients stay
// connected to all, so they may keep querying a deposed leader.
type PDPartition struct {
	Nodes PDSelector
	// Members separates the selected members from the others or, if all are selected, from each
	// other.
	Members bool
	// Stores is a bit mask of the stores from which the selected members are separated.
	Stores uint64
	// OneWay drops only the messages that the selected members send.
	OneWay bool
}

// apply cuts the links. The fault takes effect only if messages are dropped, which the runner
// counts.
func (f PDPartition) apply(_ world.Proc, t Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	var others []world.NodeID
	if f.Members {
		others = pdsOf(t)
		if f.Nodes.Kind != PDAll {
			others = without(others, nodes)
		}
	}
	stores, _ := splitByMask(f.Stores, storesOf(t))
	if len(stores) == 0 && len(without(others, nodes[:1])) == 0 {
		skipf("the placement driver has one member, and no store is selected")
	}
	cutLinks(t, nodes, slices.Concat(others, stores), f.OneWay)
	text := pdNames(t, nodes)
	if len(others) > 0 {
		text += " | " + pdNames(t, others)
	}
	if len(stores) > 0 {
		text += " | " + formatNodes(t, stores)
	}
	return Evidence{Text: text}, nil
}

// randomPDPartition usually separates the leader from the other members, so that it is deposed
// while clients and some stores keep querying it.
func randomPDPartition(d *generator) Fault {
	f := PDPartition{Nodes: d.randomPDSelector(4, 2, 1)}
	f.Members = d.opts.PDs > 1 && d.rng.IntN(4) > 0
	if !f.Members || d.rng.IntN(2) == 0 {
		f.Stores = d.mask(d.stores)
	}
	f.OneWay = d.rng.IntN(4) == 0
	return f
}
