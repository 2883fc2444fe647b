package catalog

import (
	"math/rand/v2"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// DiskFaults is the variant of Disk.
var DiskFaults = fault.Variant{
	Name:      "disk/device",
	About:     "fsyncs are slow, stall or fail; disks are full or unreadable; files cannot be opened",
	StoresMin: 1,
	Traits:    fault.TakesDisk,
	Lasts:     true,
	Needs:     []fault.Requirement{needDisks},
	Generate:  randomDisk,
	Forms: []fault.Form{
		{
			Text:      "disk {Nodes:nodes} slow({Slow})",
			Prototype: Disk{},
			About:     "adds TIME to each fsync",
			Step:      "adds {Slow} to each fsync of {Nodes}",
		},
		{
			Text:      "disk {Nodes:nodes} stutters({Slow}) every({Every})",
			Prototype: Disk{},
			Needs:     []fault.Requirement{needDelayPatterns},
			About:     "adds TIME to one in EVERY fsyncs",
			Step:      "adds {Slow} to one in {Every} fsyncs of {Nodes}",
		},
		{
			Text:      "disk {Nodes:nodes} bursts({Slow}) lasting({Burst}) apart({Calm})",
			Prototype: Disk{},
			Needs:     []fault.Requirement{needDelayPatterns},
			About:     "adds the first TIME to each fsync in bursts, which alternate with healthy periods",
			Step:      "adds {Slow} to each fsync of {Nodes}, in bursts of {Burst} with pauses of {Calm}",
		},
		{
			Text:      "disk {Nodes:nodes} degrades({Slow}) within({Ramp})",
			Prototype: Disk{},
			Needs:     []fault.Requirement{needDelayPatterns},
			About:     "adds a delay to each fsync that grows to the first TIME within the second",
			Step:      "adds a delay to each fsync of {Nodes} that grows to {Slow} within {Ramp}",
		},
		{
			Text:      "disk {Nodes:nodes} erratic({Slow})",
			Prototype: Disk{DiskFault: world.DiskFault{HeavyTail: true}},
			Needs:     []fault.Requirement{needDelayPatterns},
			About:     "adds a random delay of up to TIME to each fsync, with a heavy tail",
			Step:      "adds a random delay of up to {Slow} to each fsync of {Nodes}",
		},
		{
			Text:      "disk {Nodes:nodes} stalls",
			Prototype: Disk{DiskFault: world.DiskFault{Stalls: true}},
			Traits:    fault.OutlastsTimeouts,
			About:     "blocks every fsync until the fault ends, including those of background tasks",
			Step:      "blocks every fsync of {Nodes}",
		},
		{
			Text:      "disk {Nodes:nodes} fails",
			Prototype: Disk{DiskFault: world.DiskFault{Fails: true}},
			Traits:    fault.TakesStore,
			About: "the next fsync fails, and the node may exit. As on Linux, the unwritten data " +
				"stays readable until a power loss, and no later fsync writes it",
			Step: "makes the next fsync of {Nodes} fail; the unwritten data stays readable until a power loss",
		},
		{
			Text:      "disk {Nodes:nodes} keeps-failing",
			Prototype: Disk{DiskFault: world.DiskFault{Fails: true, KeepsFailing: true}},
			Needs:     []fault.Requirement{fault.NeedProcesses},
			Traits:    fault.TakesStore,
			About:     "like `fails`, for every fsync until the fault ends, including those of a recovery",
			Step:      "makes every fsync of {Nodes} fail; the unwritten data stays readable until a power loss",
		},
		{
			Text:      "disk {Nodes:nodes} low",
			Prototype: Disk{DiskFault: world.DiskFault{Low: true}},
			Needs:     []fault.Requirement{needStorage},
			About:     "fills the disk up to its reserved space; stores must reject further writes",
			Step:      "fills the disk of {Nodes} up to its reserved space",
		},
		{
			Text:      "disk {Nodes:nodes} full",
			Prototype: Disk{DiskFault: world.DiskFault{Full: true}},
			Needs:     []fault.Requirement{needStorage},
			Traits:    fault.TakesStore,
			About: "a write stores what fits into the last block of its file, and then fails. The node may " +
				"exit, and need not start until there is space",
			Step: "fills the disk of {Nodes}, so that writes are cut short and fail",
		},
		{
			Text:      "disk {Nodes:nodes} unreadable",
			Prototype: Disk{DiskFault: world.DiskFault{Unreadable: true}},
			Needs:     []fault.Requirement{needStorage},
			Traits:    fault.TakesStore,
			About:     "restarts the nodes and makes all tables unreadable: a node exits when it first reads a table",
			Step:      "restarts {Nodes} with unreadable tables",
		},
		{
			Text:      "disk {Nodes:nodes} exhausted",
			Prototype: Disk{DiskFault: world.DiskFault{NoDescriptors: true}},
			Needs:     []fault.Requirement{needStorage},
			Traits:    fault.TakesStore,
			About:     "the node has no file descriptors left, so that it cannot open files. It may exit",
			Step:      "leaves {Nodes} without file descriptors, so that files cannot be opened",
		},
	},
}

// Disk makes the disks of some nodes slow, full or failing.
type Disk struct {
	Nodes fault.Selector
	world.DiskFault
}

// Inject implements fault.Fault.
func (f Disk) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	for _, n := range nodes {
		if f.Unreadable {
			// Restart the node, so that it has nothing cached.
			if _, err := s.PowerCycle(n); err != nil {
				return fault.Evidence{}, err
			}
		}
		if err := s.ImpairDisk(n, f.DiskFault); err != nil {
			return fault.Evidence{}, err
		}
	}
	return fault.Evidence{Text: "disk fault on " + s.Names(nodes)}, nil
}

// DiskStall returns the fault that blocks every fsync of some nodes.
func DiskStall(nodes fault.Selector) fault.Fault {
	return Disk{Nodes: nodes, DiskFault: world.DiskFault{Stalls: true}}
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
func randomDisk(d *fault.Dice) fault.Fault {
	nodes := d.RandomNodeSelector(diskPDOdds)
	kinds := []world.DiskFault{{Slow: fsyncMin}, {Stalls: true}, {Low: true}}
	if d.StoppedMax() != 0 {
		kinds = append(kinds,
			world.DiskFault{Fails: true},
			world.DiskFault{Full: true},
			world.DiskFault{Unreadable: true},
			world.DiskFault{NoDescriptors: true},
		)
		if d.Options.Supports(fault.NeedProcesses) {
			kinds = append(kinds, world.DiskFault{Fails: true, KeepsFailing: true})
		}
	}
	f := Disk{Nodes: nodes, DiskFault: xrand.Pick(d.Rand, kinds...)}
	if f.Slow > 0 {
		f.Slow = d.LogUniform(fsyncMin, d.Pace.Scale(fsyncMax))
		if d.Options.Supports(needDelayPatterns) {
			f.DiskFault = RandomDelays(d.Rand, f.Slow, d.Pace.Scale(fsyncMax))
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

// RandomDelays returns a slow disk with a random pattern of delays of up to peak. Its bursts and its growth
// last for a few units of time. The bursts cover at least a third of the time.
func RandomDelays(rng *rand.Rand, peak, unit time.Duration) world.DiskFault {
	phase := xrand.Between(rng, unit, phaseUnitsMax*unit).Round(time.Millisecond)
	return xrand.Pick(rng,
		world.DiskFault{Slow: peak},
		world.DiskFault{Slow: peak, Every: xrand.Between[uint64](rng, 2, stutterSyncsMax)},
		world.DiskFault{Slow: peak, Burst: phase, Calm: xrand.Pick(rng, phase, 2*phase)},
		world.DiskFault{Slow: peak, Ramp: 2 * phase},
		world.DiskFault{Slow: peak, HeavyTail: true},
	)
}

// FileErrors is the variant of FileError.
var FileErrors = fault.Variant{
	Name:      "disk/file-error",
	About:     "single file operations fail with EIO or ENOSPC",
	StoresMin: 1,
	Needs:     []fault.Requirement{needFileErrors},
	Generate:  func(*fault.Dice) fault.Fault { return FileError{Nodes: fault.EveryStore} },
	Lasts:     true,
	Forms: []fault.Form{{
		Text:      "file-error {Nodes:nodes}",
		Prototype: FileError{},
		About: "now and then, one read, write, sync or other file operation of a node fails, and the next " +
			"one succeeds again. The node may continue or stop. If it stops, it restarts immediately. A power " +
			"loss follows some of the failed writes. Rare operations are preferred, and a server is restarted " +
			"or sent admin commands to provoke them",
		Step: "makes single file operations of {Nodes} fail",
	}},
}

// FileError makes single file operations fail. Unlike the lasting faults of a disk, it reaches
// the error paths in the middle of an update, and shows whether an error is ignored.
type FileError struct {
	// Nodes selects stores or PD members, whether or not they are up.
	Nodes fault.Selector
}

// Inject starts the errors. The evidence is collected when the fault is healed.
func (f FileError) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)
	s.AddRisk(fault.Risk{Nodes: nodes, Causes: []target.StopCause{target.StopAtFileError}})
	if target.Has[target.Processes](s.Target) { // a process that has survived an error may stop much later
		causes := []target.StopCause{target.StopAtFileError, target.StopOfSurvivor}
		s.AddRisk(fault.Risk{Nodes: nodes, Causes: causes, Outlasts: true})
	}
	stop := s.Capability[target.FileErrors]().StartFileErrors(nodes)
	s.Arm(nodes, func() (_ fault.Evidence, isUndated bool) {
		failed, last := stop()
		if failed == 0 {
			return fault.WithoutEffect("no file operation failed"), false
		}
		// A node that has survived an error may stall at any later time.
		return fault.WithEffect("%s failed, most recently with %s", phrase.Plural(failed, "file operation"), last), true
	})
	return fault.Evidence{}, nil
}
