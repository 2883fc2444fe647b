package catalog

import (
	"fmt"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

var wrongDisks = fault.Variant{
	Name:      "corrupt/wrong-data",
	About:     "a store is started on a wrong disk",
	Weight:    lossWeight,
	Busy:      time.Second,
	StoresMin: 2,
	Traits:    fault.TakesStore,
	Needs:     []fault.Requirement{needDiskDamage},
	Generate: func(d *fault.Dice) fault.Fault {
		return wrongDisk{Nodes: d.Store(), Older: xrand.OneIn(d.Rand, 2)}
	},
	Forms: []fault.Form{
		{
			Text:      "wrong-data {Nodes} swapped",
			Prototype: wrongDisk{},
			About:     "the store must refuse a copy of another store's disk, and then restarts with its own",
			Step:      "starts {Nodes} on the disk of another store",
		},
		{
			Text:      "wrong-data {Nodes} older",
			Prototype: wrongDisk{Older: true},
			About: "on an older copy of its disk, the store must stop at a packet from a store that knows " +
				"of later writes. It then restarts with its latest disk",
			Step: "starts {Nodes} on an older copy of its disk",
		},
	},
}

// outdatedCopyTimeout bounds the wait until the cluster can tell that a copy of a disk is outdated.
const outdatedCopyTimeout = 2 * time.Second

// wrongDisk starts a store on a disk that it must refuse, and then on its own disk again.
type wrongDisk struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes fault.Selector
	// Older selects an older copy of the store's own disk, instead of another store's disk.
	Older bool
}

// Inject copies a disk during a restart of its owner. The start on that copy counts as the effect.
func (f wrongDisk) Inject(s *fault.Scope) (fault.Evidence, error) {
	on := s.SelectInService(f.Nodes)
	requireAllReplicas(s)
	others := xslices.Without(target.StoresOf(s.Target), on)
	if len(others) == 0 {
		s.Skipf("there is no other store")
	}
	owner := others[0]
	if f.Older {
		owner = on
	}

	if _, err := s.CrashNode(owner); err != nil {
		return fault.Evidence{}, err
	}
	disk := s.Capability[target.Losses]().CopyDisk(owner)
	if err := s.BringUp(owner); err != nil {
		return fault.Evidence{}, err
	}
	isWrong := fault.WaitUntil(s, outdatedCopyTimeout, detectionPoll, func() bool { return disk.IsWrongFor(on) })
	if !isWrong || !s.Target.Up(on) {
		return fault.WithoutEffect("%s restarted, but the copy of its disk was not used", s.Name(owner)), nil
	}

	if _, err := s.CrashNode(on); err != nil {
		return fault.Evidence{}, err
	}
	outcome := "accepted it"
	if refusal := disk.Start(on); refusal != nil {
		outcome = fmt.Sprintf("refused it: %v", refusal)
	}
	evidence := fault.WithEffect("%s started on a copy of the disk of %s, and %s", s.Name(on), s.Name(owner), outcome)
	return evidence, s.BringUp(on)
}
