package nemesis

import (
	"time"

	"ordeal/world"
)

var diskFaults = Family{
	Name: "disk", About: "fsyncs take long, do not end, or fail; disks are full, or can't be read", Weight: 3,
	storesMin: 1, takes: takesDisk, heal: healDisks, needs: []Capability{needDisks}, draw: drawDisk,
	forms: []form{
		{text: "disk {Nodes} slow({Slow})", is: Disk{}, about: "each fsync takes that much longer"},
		{text: "disk {Nodes} stalls", is: Disk{DiskFault: DiskFault{Stalls: true}}, takes: waitsLong, about: "no fsync ends"},
		{text: "disk {Nodes} fails", is: Disk{DiskFault: DiskFault{Fails: true}},
			takes: takesStore, about: "the next fsync fails, and the node's process ends. As with Linux, what could not be written can be read until the power fails, and no later fsync writes it"},
		{text: "disk {Nodes} low", is: Disk{DiskFault: DiskFault{Low: true}}, needs: []Capability{needStorage},
			about: "only a reserve of room is left: stores must refuse to take more"},
		{text: "disk {Nodes} full", is: Disk{DiskFault: DiskFault{Full: true}}, needs: []Capability{needStorage},
			takes: takesStore, about: "nothing can be written: the node goes down, and can't start until there is room"},
		{text: "disk {Nodes} unreadable", is: Disk{DiskFault: DiskFault{Unreadable: true}}, needs: []Capability{needStorage},
			takes: takesStore, about: "the nodes restart, and no table can be read: a node that needs one goes down"},
	},
}

// Disk injects a fault into the disks of some nodes.
type Disk struct {
	Nodes NodeSelector
	DiskFault
}

// Apply injects the fault, which lasts until it is healed.
func (f Disk) Apply(_ world.Proc, t Target) (Evidence, error) {
	nodes, why := f.Nodes.resolve(t)
	if why != "" {
		return skipped("%s", why)
	}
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
	return Evidence{Text: "disk of " + f.Nodes.names(t, nodes)}, nil
}

// healDisks clears all disk faults and restarts every node that is down. The evidence is the number
// of affected disk operations.
func healDisks(_ Fault, _ world.Proc, t Target) (Evidence, error) {
	touched := capability[Disks](t).HealDisks()
	r := Evidence{TookEffect: touched > 0, Text: Plural(touched, "disk operation") + " slow, held or refused"}
	up, err := restartStores(t)
	pds, e := restartPDs(t)
	return r.and(up).and(pds), joinErrors(err, e)
}

// fsyncMin and fsyncMax bound the extra latency of a slow fsync.
const fsyncMin, fsyncMax = time.Millisecond, 500 * time.Millisecond

func drawDisk(d *generator) Fault {
	f := Disk{Nodes: d.victims(4)}
	kinds := []float64{3, 2, 2, 2, 1, 1}
	if d.downMax() == 0 {
		kinds = kinds[:3] // exclude the kinds that take the node down
	}
	switch d.weighted(kinds) {
	case 0:
		f.Slow = d.logUniform(fsyncMin, d.pace.of(fsyncMax))
	case 1:
		f.Stalls = true
	case 2:
		f.Low = true
	case 3:
		f.Fails = true
	case 4:
		f.Full = true
	default:
		f.Unreadable = true
	}
	return f
}
