package nemesis

import (
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var fileErrors = Variant{
	Name:      "disk/file-error",
	About:     "single file operations fail with EIO or ENOSPC",
	weight:    1,
	storesMin: 1,
	needs:     []requirement{needFileErrors},
	generate:  func(*generator) Fault { return fileErrorFault{Nodes: everyStore} },
	lasts:     true,
	forms: []form{{
		text:      "file-error {Nodes:nodes}",
		prototype: fileErrorFault{},
		about: "now and then, one read, write, sync or other file operation of a node fails, and the next " +
			"one succeeds again. The node may continue or stop. If it stops, it restarts immediately. A power " +
			"loss follows some of the failed writes",
		step: "makes single file operations of {Nodes} fail",
	}},
}

// fileErrorFault makes single file operations fail. Unlike the lasting faults of a disk, it reaches
// the error paths in the middle of an update, and shows whether an error is ignored.
type fileErrorFault struct {
	// Nodes selects stores or PD members, whether or not they are up.
	Nodes Selector
}

// apply starts the errors. The evidence is collected when the fault is healed.
func (f fileErrorFault) apply(_ world.Proc, t target.Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	addRisk(t, risk{nodes: nodes, causes: []target.StopCause{target.StopAtFileError}})
	stop := capability[target.Internals](t).StartFileErrors(nodes)
	impair(t, world.NodeDisturbed, nodes, func() Evidence {
		failed, last := stop()
		if failed == 0 {
			return withoutEffect("no file operation failed")
		}
		return withEffect("%s failed, most recently with %s", Plural(failed, "file operation"), last)
	})
	return Evidence{}, nil
}

const (
	// One in fileErrorOdds runs has failing file operations. Most errors restart a node, which
	// hides wrong state in its memory.
	fileErrorOdds = 4
	// In one of pdFileErrorOdds of those runs, the disks of PD fail too.
	pdFileErrorOdds = 2
)

// fileErrors generates failing file operations for the whole run. Like the crashes at file
// operations, they belong to no episode.
func (g *generator) fileErrors(enabled []Variant) Schedule {
	hasManyRegions := len(g.opts.BusyRegions) > 0
	if !hasFewFamilies(enabled) && (g.opts.Light || hasManyRegions || !xrand.OneIn(g.rng, fileErrorOdds)) {
		return nil
	}
	s := Schedule{{At: 0, For: g.end, Fault: fileErrorFault{Nodes: everyStore}}}
	if g.opts.supports(needPD) && xrand.OneIn(g.rng, pdFileErrorOdds) {
		s = append(s, Entry{At: 0, For: g.end, Fault: fileErrorFault{Nodes: everyPDMember}})
	}
	return s
}
