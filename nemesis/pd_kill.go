package nemesis

import "ordeal/world"

var pdKills = Family{
	Name:      "pd-kill",
	About:     "the PD leader, one PD member or all PD members lose power",
	Weight:    1,
	storesMin: 1,
	needs:     []Capability{needPD},
	generate:  randomKillPD,
	heal:      func(_ Fault, _ world.Proc, t Target) (Evidence, error) { return restartPDs(t) },
	forms: []form{
		{
			text:      "kill pd [{Nodes}]",
			prototype: KillPD{},
			about:     "PD members lose power, and restart when the fault ends",
		},
		{
			text:      "wipe pd {Nodes}",
			prototype: WipePD{},
			needs:     []Capability{needPDFaults},
			about:     "wipes the disk of the first of MEMBERS, which must not rejoin the group afterward",
		},
	},
}

// KillPD cuts the power of PD members.
type KillPD struct{ Nodes PDSelector }

// apply crashes the selected members that are up.
func (f KillPD) apply(p world.Proc, t Target) (Evidence, error) {
	up := (NodeSelector{PD: true, Members: f.Nodes}).resolve(t)
	return crash(p, t, up, pdNames(t, up))
}

// restartPDs starts every member that is down.
func restartPDs(t Target) (Evidence, error) { return restartAll(t, pdsOf(t), pdNames) }

// randomKillPD returns a fault that kills PD members. With probability 1/wipePDOdds it wipes a
// member's disk as well, provided that the other members can form a quorum.
func randomKillPD(d *generator) Fault {
	if d.opts.PDs > 2 && d.rng.IntN(wipePDOdds) == 0 {
		return WipePD{d.randomPDSelector(3, 2, 0)}
	}
	return KillPD{d.randomPDSelector(3, 2, 1)}
}

// One in wipePDOdds faults of the family wipes a disk.
const wipePDOdds = 6

// WipePD restarts a PD member with an empty disk. The member has lost its votes, so it must no
// longer participate in the group. The others continue without it.
type WipePD struct {
	// Nodes selects the member. If it selects several, the first is used.
	Nodes PDSelector
}

// apply wipes the disk, which counts as the effect.
func (f WipePD) apply(_ world.Proc, t Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	why, err := capability[PDFaults](t).WipePD(nodes[0])
	skipFor(why)
	return Evidence{TookEffect: err == nil, Text: pdNames(t, nodes[:1]) + " lost its disk"}, err
}
