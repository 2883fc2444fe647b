package nemesis

import (
	"fmt"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
)

var wrongDisks = Variant{
	Name:      "corrupt/wrong-data",
	About:     "a store is started on a wrong disk",
	weight:    lossWeight,
	busy:      time.Second,
	storesMin: 2,
	traits:    takesStore,
	needs:     []requirement{needDiskDamage},
	generate: func(d *Dice) Fault {
		return wrongDisk{Nodes: d.store(), Older: xrand.OneIn(d.rng, 2)}
	},
	forms: []form{
		{
			text:      "wrong-data {Nodes} swapped",
			prototype: wrongDisk{},
			about:     "the store must refuse a copy of another store's disk, and then restarts with its own",
			step:      "starts {Nodes} on the disk of another store",
		},
		{
			text:      "wrong-data {Nodes} older",
			prototype: wrongDisk{Older: true},
			about: "on an older copy of its disk, the store must stop at a packet from a store that knows " +
				"of later writes. It then restarts with its latest disk",
			step: "starts {Nodes} on an older copy of its disk",
		},
	},
}

// outdatedCopyTimeout bounds the wait until the cluster can tell that a copy of a disk is outdated.
const outdatedCopyTimeout = 2 * time.Second

// wrongDisk starts a store on a disk that it must refuse, and then on its own disk again.
type wrongDisk struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes Selector
	// Older selects an older copy of the store's own disk, instead of another store's disk.
	Older bool
}

// Inject copies a disk during a restart of its owner. The start on that copy counts as the effect.
func (f wrongDisk) Inject(s *Scope) (Evidence, error) {
	on := s.SelectInService(f.Nodes)
	requireAllReplicas(s)
	others := xslices.Without(storesOf(s.Target), on)
	if len(others) == 0 {
		s.Skipf("there is no other store")
	}
	owner := others[0]
	if f.Older {
		owner = on
	}

	if _, err := s.CrashNode(owner); err != nil {
		return Evidence{}, err
	}
	disk := s.Capability[target.Losses]().CopyDisk(owner)
	if err := s.BringUp(owner); err != nil {
		return Evidence{}, err
	}
	isWrong := waitUntil(s, outdatedCopyTimeout, detectionPoll, func() bool { return disk.IsWrongFor(on) })
	if !isWrong || !s.Target.Up(on) {
		return withoutEffect("%s restarted, but the copy of its disk was not used", s.Name(owner)), nil
	}

	if _, err := s.CrashNode(on); err != nil {
		return Evidence{}, err
	}
	outcome := "accepted it"
	if refusal := disk.Start(on); refusal != nil {
		outcome = fmt.Sprintf("refused it: %v", refusal)
	}
	evidence := withEffect("%s started on a copy of the disk of %s, and %s", s.Name(on), s.Name(owner), outcome)
	return evidence, s.BringUp(on)
}
