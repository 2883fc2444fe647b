package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// repairAllTimeout replaces healAllTimeout for the consistency checks that make stores detect and
// repair corruption.
const repairAllTimeout = 20 * time.Second

// healBitRot runs consistency checks on stores with undetected corruption and waits briefly for the
// repair. It also reports lost stores to PD.
func healBitRot(p world.Proc, t target.Target) (Evidence, error) {
	reported, err := decommissionLost(p, t, healTimeout)
	return repair(p, t, healTimeout).merge(reported), err
}

// unrepairedDamages returns the corruptions that have not been repaired.
func unrepairedDamages(t target.Target) []target.Damage {
	return slices.DeleteFunc(damagesOf(t), func(d target.Damage) bool { return d.Repaired })
}

// repair makes stores detect their corruption, and returns the status of the most recent
// corruption. The store and PD do the actual repair. A block may hold the data of a hundred
// regions, all of which may be unresponsive during faults, so no new check is started after the
// timeout.
func repair(p world.Proc, t target.Target, within time.Duration) Evidence {
	for end := p.Now().Add(within); ; p.Sleep(healPause) {
		// Hidden corruption cannot be read, and lost stores need no check.
		left := slices.DeleteFunc(unrepairedDamages(t), func(d target.Damage) bool {
			return d.Hidden || d.Lost && len(d.Undetected) == 0
		})
		if len(left) == 0 || p.Now() >= end {
			break
		}
		for _, d := range left {
			for _, region := range d.Undetected {
				if p.Now() < end {
					// failures are retried in the next round
					_ = capability[target.Losses](t).Check(p, region)
				}
			}
		}
	}
	all := damagesOf(t)
	if len(all) == 0 {
		return Evidence{}
	}
	return Evidence{Text: damageStatus(all[len(all)-1], t)}
}

// damageStatus describes the current state of the corruption.
func damageStatus(d target.Damage, t target.Target) string {
	switch {
	case d.Lost && d.Repaired:
		return fmt.Sprintf("%s was lost, and all of its replicas have been replaced", NameOf(t, d.Store))
	case d.Lost && len(d.Undetected) == 0:
		return fmt.Sprintf("%s was lost, and some of its replicas have not been replaced yet", NameOf(t, d.Store))
	}
	text := fmt.Sprintf("%s quarantined %s", NameOf(t, d.Store), Plural(uint64(d.Quarantined), "replica"))
	switch {
	case len(d.Undetected) > 0:
		return text + fmt.Sprintf(", and has not detected the corruption of regions %d", d.Undetected)
	case d.Hidden:
		return text + ": the corrupted data was deleted, and the block has not been read yet"
	case d.Repaired && d.Quarantined == 0:
		return text + ": the corrupted data was removed before it was read"
	case d.Repaired:
		return text + ", and has been repaired"
	default:
		return text + ", and has not been repaired yet"
	}
}

// Repair makes stores detect corruption that has become reachable by reads since HealAll. That
// happens if the data that hid a corrupted block was removed, or if new keys were written next to
// the block. A store detects corruption only by reading the block. Repair returns an error if any
// corruption remains undetected.
func Repair(p world.Proc, t target.Target) error {
	repair(p, t, repairAllTimeout)
	return undetectedCorruption(t)
}

// undetectedCorruption returns an error for each corruption that is still undetected after all
// replicas were checked.
func undetectedCorruption(t target.Target) (err error) {
	for _, d := range unrepairedDamages(t) {
		if len(d.Undetected) > 0 && !d.AwaitingSnapshot {
			err = joinErrors(err, fmt.Errorf("%s has not detected the corruption of regions %d (%s)",
				NameOf(t, d.Store),
				d.Undetected, d.Description))
		}
	}
	return err
}
