package nemesis

import (
	"errors"
	"fmt"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// FinishUpgrade upgrades the remaining nodes of a healed target that implements [target.Upgrades], one at
// a time. Before and after each upgrade, it waits until all nodes serve, and returns an error if
// that takes longer than timeout. While versions are mixed, it also switches the leaders there and
// back. It records its faults as entries from firstIndex on, and calls injected after each. The
// caller must restart nodes that exit.
func (r *Runner) FinishUpgrade(p world.Proc, timeout time.Duration, firstIndex int, injected func()) error {
	t := r.t
	u := target.Capability[target.Upgrades](t)
	index := firstIndex
	inject := func(f fault.Fault) {
		row := r.table.Add(t, fault.Entry{Fault: f}, r.Step, index, 0 /* action */)
		_, _, _ = row.Inject(&fault.Scope{Proc: p, Target: t}, fault.WithoutEffect("after healing"),
			p.Now().Add(untimedLimit))
		index++
		injected()
	}

	// A node needs a second attempt only if another one has exited in the meantime.
	for attempt := range 2*len(u.Versions()) + 1 {
		if err := awaitUpgradable(p, t, timeout); err != nil {
			return err
		}
		old := xslices.Filter(u.Versions(), func(v target.NodeVersion) bool { return !v.New })
		if len(old) == 0 {
			return nil
		}

		// Leaders are switched only while some nodes are new.
		for i := 0; i < finishSwitches && len(old) < len(u.Versions()); i++ {
			f := catalog.SwitchLeaders{To: uint64(attempt)}
			if fault.Missing(f, t) == "" {
				inject(f)
			}
			p.Sleep(target.TimeScaleOf(t).Scale(finishPause))
		}
		if err := awaitUpgradable(p, t, timeout); err != nil {
			return err
		}
		inject(catalog.Upgrade{Nodes: catalog.SelectorOf(t, old[0].ID)})
	}
	return errors.New("nodes keep exiting")
}

const (
	// finishSwitches is how often FinishUpgrade switches the leaders between two upgrades.
	finishSwitches = 2
	// finishPause is how long clients work after each switch, at the pace of a simulated system.
	finishPause = target.SimElectionTime / 4
)

func awaitUpgradable(p world.Proc, t target.Target, timeout time.Duration) (err error) {
	u := target.Capability[target.Upgrades](t)
	fault.WaitUntil(p, timeout, catalog.ServingPoll, func() bool {
		err = nil
		for _, v := range u.Versions() {
			if !t.Up(v.ID) || !u.Serves(p, v.ID) {
				err = fmt.Errorf("%s is not serving after %v", target.NameOf(t, v.ID), timeout)
				return false
			}
		}
		return true
	})
	return err
}
