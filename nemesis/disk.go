package nemesis

import (
	"time"

	"ordeal/world"
)

var diskFaults = Family{
	Name:      "disk",
	About:     "fsyncs are slow, stall or fail; disks are full or unreadable",
	Weight:    3,
	storesMin: 1,
	traits:    takesDisk,
	heal:      healDisks,
	needs:     []Capability{needDisks},
	generate:  randomDisk,
	forms: []form{
		{
			text:      "disk {Nodes} slow({Slow})",
			prototype: Disk{},
			about:     "adds TIME to each fsync",
		},
		{
			text:      "disk {Nodes} stalls",
			prototype: Disk{DiskFault: DiskFault{Stalls: true}},
			traits:    outlastsTimeouts,
			about:     "blocks every fsync until the fault ends",
		},
		{
			text:      "disk {Nodes} fails",
			prototype: Disk{DiskFault: DiskFault{Fails: true}},
			traits:    takesStore,
			about: "the next fsync fails and the node's process exits. As on Linux, the unwritten data " +
				"stays readable until a power loss, and no later fsync writes it",
		},
		{
			text:      "disk {Nodes} low",
			prototype: Disk{DiskFault: DiskFault{Low: true}},
			needs:     []Capability{needStorage},
			about:     "fills the disk up to its reserved space; stores must reject further writes",
		},
		{
			text:      "disk {Nodes} full",
			prototype: Disk{DiskFault: DiskFault{Full: true}},
			needs:     []Capability{needStorage},
			traits:    takesStore,
			about:     "all writes fail: the node exits, and cannot start until there is space",
		},
		{
			text:      "disk {Nodes} unreadable",
			prototype: Disk{DiskFault: DiskFault{Unreadable: true}},
			needs:     []Capability{needStorage},
			traits:    takesStore,
			about:     "restarts the nodes and makes all tables unreadable: a node exits when it first reads a table",
		},
	},
}

// Disk injects a fault into the disks of some nodes.
type Disk struct {
	Nodes NodeSelector
	DiskFault
}

// apply injects the fault, which lasts until it is healed.
func (f Disk) apply(_ world.Proc, t Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	for _, n := range nodes {
		if f.Unreadable { // restart the node, so that it has nothing cached
			if _, err := t.Crash(n); err != nil {
				return Evidence{}, err
			}
			if err := t.Restart(n); err != nil {
				return Evidence{}, err
			}
		}
		if err := capability[Disks](t).InjectDiskFault(n, f.DiskFault); err != nil {
			return Evidence{}, err
		}
	}
	return Evidence{Text: "disk fault on " + f.Nodes.names(t, nodes)}, nil
}

// healDisks clears all disk faults and restarts every node that is down. The evidence is the number
// of affected disk operations.
func healDisks(_ Fault, _ world.Proc, t Target) (Evidence, error) {
	touched := capability[Disks](t).HealDisks()
	r := Evidence{TookEffect: touched > 0, Text: Plural(touched, "disk operation") + " delayed, stalled or failed"}
	up, err := restartStores(t)
	pds, e := restartPDs(t)
	return r.merge(up).merge(pds), joinErrors(err, e)
}

// fsyncMin and fsyncMax bound the extra latency of a slow fsync.
const fsyncMin, fsyncMax = time.Millisecond, 500 * time.Millisecond

func randomDisk(d *generator) Fault {
	f := Disk{Nodes: d.randomNodeSelector(4)}
	// The zero value stands for a slow disk.
	kinds := []DiskFault{{}, {Stalls: true}, {Low: true}, {Fails: true}, {Full: true}, {Unreadable: true}}
	weights := []float64{3, 2, 2, 2, 1, 1}
	if d.downMax() == 0 {
		weights = weights[:3] // exclude the kinds that take the node down
	}
	f.DiskFault = kinds[d.weightedIndex(weights)]
	if f.DiskFault == (DiskFault{}) {
		f.Slow = d.logUniform(fsyncMin, d.pace.scale(fsyncMax))
	}
	return f
}
