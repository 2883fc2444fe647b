package nemesis

import (
	"math/rand/v2"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var diskFaults = Variant{
	Name:      "disk/device",
	About:     "fsyncs are slow, stall or fail; disks are full or unreadable; files cannot be opened",
	storesMin: 1,
	traits:    takesDisk,
	lasts:     true,
	needs:     []requirement{needDisks},
	generate:  randomDisk,
	forms: []form{
		{
			text:      "disk {Nodes:nodes} slow({Slow})",
			prototype: diskFault{},
			about:     "adds TIME to each fsync",
			step:      "adds {Slow} to each fsync of {Nodes}",
		},
		{
			text:      "disk {Nodes:nodes} stutters({Slow}) every({Every})",
			prototype: diskFault{},
			needs:     []requirement{needDelayPatterns},
			about:     "adds TIME to one in N fsyncs",
			step:      "adds {Slow} to one in {Every} fsyncs of {Nodes}",
		},
		{
			text:      "disk {Nodes:nodes} bursts({Slow}) lasting({Burst}) apart({Calm})",
			prototype: diskFault{},
			needs:     []requirement{needDelayPatterns},
			about:     "adds the first TIME to each fsync in bursts, which alternate with healthy periods",
			step:      "adds {Slow} to each fsync of {Nodes}, in bursts of {Burst} with pauses of {Calm}",
		},
		{
			text:      "disk {Nodes:nodes} degrades({Slow}) within({Ramp})",
			prototype: diskFault{},
			needs:     []requirement{needDelayPatterns},
			about:     "adds a delay to each fsync that grows to the first TIME within the second",
			step:      "adds a delay to each fsync of {Nodes} that grows to {Slow} within {Ramp}",
		},
		{
			text:      "disk {Nodes:nodes} erratic({Slow})",
			prototype: diskFault{DiskFault: world.DiskFault{HeavyTail: true}},
			needs:     []requirement{needDelayPatterns},
			about:     "adds a random delay of up to TIME to each fsync, with a heavy tail",
			step:      "adds a random delay of up to {Slow} to each fsync of {Nodes}",
		},
		{
			text:      "disk {Nodes:nodes} stalls",
			prototype: diskFault{DiskFault: world.DiskFault{Stalls: true}},
			traits:    outlastsTimeouts,
			about:     "blocks every fsync until the fault ends, including those of background tasks",
			step:      "blocks every fsync of {Nodes}",
		},
		{
			text:      "disk {Nodes:nodes} fails",
			prototype: diskFault{DiskFault: world.DiskFault{Fails: true}},
			traits:    takesStore,
			about: "the next fsync fails, and the node may exit. As on Linux, the unwritten data " +
				"stays readable until a power loss, and no later fsync writes it",
			step: "makes the next fsync of {Nodes} fail; the unwritten data stays readable until a power loss",
		},
		{
			text:      "disk {Nodes:nodes} keeps-failing",
			prototype: diskFault{DiskFault: world.DiskFault{Fails: true, KeepsFailing: true}},
			needs:     []requirement{needProcesses},
			traits:    takesStore,
			about:     "like `fails`, for every fsync until the fault ends, including those of a recovery",
			step:      "makes every fsync of {Nodes} fail; the unwritten data stays readable until a power loss",
		},
		{
			text:      "disk {Nodes:nodes} low",
			prototype: diskFault{DiskFault: world.DiskFault{Low: true}},
			needs:     []requirement{needStorage},
			about:     "fills the disk up to its reserved space; stores must reject further writes",
			step:      "fills the disk of {Nodes} up to its reserved space",
		},
		{
			text:      "disk {Nodes:nodes} full",
			prototype: diskFault{DiskFault: world.DiskFault{Full: true}},
			needs:     []requirement{needStorage},
			traits:    takesStore,
			about: "a write stores what fits into the last block of its file, and then fails. The node may " +
				"exit, and need not start until there is space",
			step: "fills the disk of {Nodes}, so that writes are cut short and fail",
		},
		{
			text:      "disk {Nodes:nodes} unreadable",
			prototype: diskFault{DiskFault: world.DiskFault{Unreadable: true}},
			needs:     []requirement{needStorage},
			traits:    takesStore,
			about:     "restarts the nodes and makes all tables unreadable: a node exits when it first reads a table",
			step:      "restarts {Nodes} with unreadable tables",
		},
		{
			text:      "disk {Nodes:nodes} exhausted",
			prototype: diskFault{DiskFault: world.DiskFault{NoDescriptors: true}},
			needs:     []requirement{needStorage},
			traits:    takesStore,
			about:     "the node has no file descriptors left, so that it cannot open files. It may exit",
			step:      "leaves {Nodes} without file descriptors, so that files cannot be opened",
		},
	},
}

type diskFault struct {
	Nodes Selector
	world.DiskFault
}

func (f diskFault) Inject(s *Scope) (Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	for _, n := range nodes {
		if f.Unreadable {
			// Restart the node, so that it has nothing cached.
			if _, err := s.PowerCycle(n); err != nil {
				return Evidence{}, err
			}
		}
		if err := s.ImpairDisk(n, f.DiskFault); err != nil {
			return Evidence{}, err
		}
	}
	return Evidence{Text: "disk fault on " + s.Names(nodes)}, nil
}

// diskStall returns the fault that blocks every fsync of some nodes.
func diskStall(nodes Selector) Fault {
	return diskFault{Nodes: nodes, DiskFault: world.DiskFault{Stalls: true}}
}

// Bounds on the extra latency of a slow fsync.
const (
	fsyncMin = time.Millisecond
	fsyncMax = 500 * time.Millisecond
)

// One in diskPDOdds generated disk faults selects PD members instead of a store.
const diskPDOdds = 4

// randomDisk returns a random disk fault. It picks one that makes the node exit only if the cluster
// has a store to spare, or has only one store.
func randomDisk(d *Dice) Fault {
	nodes := d.randomNodeSelector(diskPDOdds)
	kinds := []world.DiskFault{{Slow: fsyncMin}, {Stalls: true}, {Low: true}}
	if d.stoppedMax() != 0 {
		kinds = append(kinds,
			world.DiskFault{Fails: true},
			world.DiskFault{Full: true},
			world.DiskFault{Unreadable: true},
			world.DiskFault{NoDescriptors: true},
		)
		if d.opts.supports(needProcesses) {
			kinds = append(kinds, world.DiskFault{Fails: true, KeepsFailing: true})
		}
	}
	f := diskFault{Nodes: nodes, DiskFault: xrand.Pick(d.rng, kinds...)}
	if f.Slow > 0 {
		f.Slow = d.logUniform(fsyncMin, d.pace.scale(fsyncMax))
		if d.opts.supports(needDelayPatterns) {
			f.DiskFault = randomDelays(d.rng, f.Slow, d.pace.scale(fsyncMax))
		}
	}
	return f
}

const (
	// stutterSyncsMax is the most fsyncs of which a generated fault delays only one.
	stutterSyncsMax = 8
	// The phases of a generated pattern last for up to phaseUnitsMax units of time.
	phaseUnitsMax = 4
)

// randomDelays returns a slow disk with a random pattern of delays of up to peak. Its bursts and its growth
// last for a few units of time. The bursts cover at least a third of the time.
func randomDelays(rng *rand.Rand, peak, unit time.Duration) world.DiskFault {
	phase := xrand.Between(rng, unit, phaseUnitsMax*unit).Round(time.Millisecond)
	return xrand.Pick(rng,
		world.DiskFault{Slow: peak},
		world.DiskFault{Slow: peak, Every: xrand.Between[uint64](rng, 2, stutterSyncsMax)},
		world.DiskFault{Slow: peak, Burst: phase, Calm: xrand.Pick(rng, phase, 2*phase)},
		world.DiskFault{Slow: peak, Ramp: 2 * phase},
		world.DiskFault{Slow: peak, HeavyTail: true},
	)
}

var fileErrors = Variant{
	Name:      "disk/file-error",
	About:     "single file operations fail with EIO or ENOSPC",
	storesMin: 1,
	needs:     []requirement{needFileErrors},
	generate:  func(*Dice) Fault { return fileErrorFault{Nodes: everyStore} },
	lasts:     true,
	forms: []form{{
		text:      "file-error {Nodes:nodes}",
		prototype: fileErrorFault{},
		about: "now and then, one read, write, sync or other file operation of a node fails, and the next " +
			"one succeeds again. The node may continue or stop. If it stops, it restarts immediately. A power " +
			"loss follows some of the failed writes. Rare operations are preferred, and a server is restarted " +
			"or sent admin commands to provoke them",
		step: "makes single file operations of {Nodes} fail",
	}},
}

// fileErrorFault makes single file operations fail. Unlike the lasting faults of a disk, it reaches
// the error paths in the middle of an update, and shows whether an error is ignored.
type fileErrorFault struct {
	// Nodes selects stores or PD members, whether or not they are up.
	Nodes Selector
}

// Inject starts the errors. The evidence is collected when the fault is healed.
func (f fileErrorFault) Inject(s *Scope) (Evidence, error) {
	nodes := s.Select(f.Nodes)
	s.AddRisk(risk{nodes: nodes, causes: []target.StopCause{target.StopAtFileError}})
	if has[target.Processes](s.Target) { // a process that has survived an error may stop much later
		causes := []target.StopCause{target.StopAtFileError, target.StopOfSurvivor}
		s.AddRisk(risk{nodes: nodes, causes: causes, outlasts: true})
	}
	stop := s.Capability[target.FileErrors]().StartFileErrors(nodes)
	s.Arm(nodes, func() (_ Evidence, isUndated bool) {
		failed, last := stop()
		if failed == 0 {
			return withoutEffect("no file operation failed"), false
		}
		// A node that has survived an error may stall at any later time.
		return withEffect("%s failed, most recently with %s", phrase.Plural(failed, "file operation"), last), true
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
	isUnsuitable := g.opts.Light || hasManyRegions || g.noExits
	if !hasFewFamilies(enabled) && (isUnsuitable || !xrand.OneIn(g.rng, fileErrorOdds)) {
		return nil
	}
	nodes := everyStore
	if g.opts.supports(needProcesses) && !hasFewFamilies(enabled) {
		// Servers recover slowly. Errors on all of them would leave the other faults no quorum to disturb.
		nodes = g.store()
	}
	s := Schedule{{At: 0, For: g.end, Fault: fileErrorFault{Nodes: nodes}}}
	if g.opts.supports(needPD) && xrand.OneIn(g.rng, pdFileErrorOdds) {
		s = append(s, Entry{At: 0, For: g.end, Fault: fileErrorFault{Nodes: everyPDMember}})
	}
	return s
}
