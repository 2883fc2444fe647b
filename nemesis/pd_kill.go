package nemesis

import "ordeal/world"

var pdKills = Family{
	Name: "pd-kill", About: "power loss of the placement driver: its leader, a member, all", Weight: 1,
	storesMin: 1, needs: []Capability{needPD}, draw: drawKillPD,
	heal: func(_ Fault, _ world.Proc, t Target) (Evidence, error) { return restartPDs(t) },
	forms: []form{
		{text: "kill pd [{Nodes}]", is: KillPD{}, about: "PD members lose power, and start again when the fault ends"},
		{text: "wipe pd {Nodes}", is: WipePD{}, needs: []Capability{needPDWipes},
			about: "the first of MEMBERS loses its disk, and must take no part any more"},
	},
}

// KillPD takes the power from PD members.
type KillPD struct{ Nodes PDSelector }

// Apply crashes the members that are up.
func (f KillPD) Apply(_ world.Proc, t Target) (Evidence, error) {
	up, why := (NodeSelector{PD: true, Members: f.Nodes}).resolve(t)
	if why != "" {
		return skipped("%s", why)
	}
	return crash(t, up, pdNames(t, up))
}

// restartPDs starts every member that is down.
func restartPDs(t Target) (Evidence, error) { return restartAll(t, pdsOf(t), pdNames) }

// drawKillPD takes the disk as well, one time in wipePDOdds, where others can go on.
func drawKillPD(d *generator) Fault {
	if d.opts.PDs > 2 && d.rng.IntN(wipePDOdds) == 0 {
		return WipePD{d.member(3, 2, 0)}
	}
	return KillPD{d.member(3, 2, 1)}
}

const wipePDOdds = 6

// WipePD takes the disk from a PD member, which then starts with an empty one. It has forgotten
// its votes, so it must take no part in the group any more. The others go on without it.
type WipePD struct {
	// Nodes names the member. Of several, it is the first.
	Nodes PDSelector
}

// Apply takes the disk. That it is gone is the evidence.
func (f WipePD) Apply(_ world.Proc, t Target) (Evidence, error) {
	nodes, why := f.Nodes.resolve(t)
	if why != "" {
		return skipped("%s", why)
	}
	why, err := capability[PDWipes](t).WipePD(nodes[0])
	if why != "" {
		return skipped("%s", why)
	}
	return Evidence{TookEffect: err == nil, Text: pdNames(t, nodes[:1]) + " lost its disk"}, err
}
