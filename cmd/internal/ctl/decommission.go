package ctl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/cluster/daemon"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
)

const (
	// drainPollInterval is the interval at which decommission fetches PD's view.
	drainPollInterval = time.Second
	// drainTimeout is how long decommission waits for progress if it knows of no obstacle. It
	// allows for slow snapshots, and for PD to retry an operator several times.
	drainTimeout = 5 * time.Minute
)

// decommission takes a store offline and waits until it is a tombstone. PD does the work and
// persists the store's state, so the command can be interrupted and repeated at any time.
func decommission(inv *invocation, args []string) error {
	id, err := parseID("store", args[0])
	if err != nil {
		return err
	}
	state, err := inv.storeState(id)
	if err != nil {
		return err
	}

	// A repeated command finds the store offline or a tombstone, and skips the steps that are done.
	if state == metapb.StoreState_Up {
		if err := inv.kv.RemoveStore(id, false /* cancel */); err != nil {
			return inv.withLostQuorum(err)
		}
	}
	if state != metapb.StoreState_Tombstone {
		if err := inv.awaitTombstone(id); err != nil {
			return err
		}
	}
	return inv.confirm(nil)
}

// recommission cancels the decommissioning of a store that is not yet a tombstone.
func recommission(inv *invocation, args []string) error {
	id, err := parseID("store", args[0])
	if err != nil {
		return err
	}
	err = inv.kv.RemoveStore(id, true /* cancel */)
	return inv.confirm(err)
}

// storeState returns the state that PD has persisted for a store.
func (inv *invocation) storeState(id uint64) (metapb.StoreState, error) {
	all, err := inv.kv.Stores()
	if err != nil {
		return 0, err
	}
	found := xslices.Find(all, func(st *metapb.Store) bool { return st.GetId() == id })
	if found == nil {
		return 0, fmt.Errorf("store %d not found; `ordeal ctl stores` lists the stores", id)
	}
	return found.GetState(), nil
}

// withLostQuorum returns err, extended with an explanation if a region has lost its quorum.
func (inv *invocation) withLostQuorum(err error) error {
	v, viewErr := inv.status.View(inv.ctx, inv.Topology.PD, "")
	if viewErr != nil {
		return err
	}
	if reason := explainLostQuorum(v, nil /* from */, nil /* to */); reason != "" {
		return fmt.Errorf("%w\nalso, %s; %s", err, reason, doctorHint)
	}
	return err
}

// awaitTombstone waits until an offline store is a tombstone, and shows the replicas that remain.
// It fails if the decommissioning is canceled, or makes no progress for too long; see
// drain.checkTimeouts. PD keeps draining the store after a timeout or an interrupt.
func (inv *invocation) awaitTombstone(id uint64) error {
	report := newProgress(inv.Progress)
	defer report.erase()
	hint := fmt.Sprintf("PD continues to drain the store: repeat this command to wait, or cancel with "+
		"`ordeal ctl recommission %d`", id)
	d := drain{store: id, lastProgress: time.Now(), lastUnblocked: time.Now()}

	for ; ; inv.proc.Sleep(drainPollInterval) {
		v, err := inv.status.View(inv.ctx, inv.Topology.PD, "")
		if inv.ctx.Err() != nil {
			return errors.New("interrupted; " + hint)
		}
		if err != nil {
			d.obstacle = err.Error()
		} else {
			st, exists := findStore(v, id)
			if !exists {
				report.note(fmt.Sprintf("store %d is a tombstone and can be stopped", id))
				return nil
			}
			if st.State != core.StoreOffline.String() {
				return fmt.Errorf("store %d is %s: its decommissioning was canceled", id, st.State)
			}
			d.observe(v, time.Now())
		}

		if err := d.checkTimeouts(time.Now()); err != nil {
			return fmt.Errorf("%w\n%s", err, hint)
		}
		if d.obstacle != "" {
			report.note(d.String() + ", waiting: " + d.obstacle)
			continue
		}
		report.update(d.String())
	}
}

// drain tracks the progress of a store's decommissioning.
type drain struct {
	// store is the ID of the offline store.
	store uint64
	// replicas is the number of replicas on the store.
	replicas int
	// obstacle is the reason why the drain cannot finish, or "" if none is known.
	obstacle string
	// lastProgress is when the number of replicas last changed.
	lastProgress time.Time
	// lastUnblocked is the last time at which there was progress or no obstacle.
	lastUnblocked time.Time
}

// String describes the work that remains.
func (d *drain) String() string {
	if d.replicas == 0 {
		return fmt.Sprintf("store %d is empty; PD confirms this with all regions", d.store)
	}
	return fmt.Sprintf("replicas left on store %d: %d", d.store, d.replicas)
}

// observe updates d from PD's view.
func (d *drain) observe(v *daemon.View, now time.Time) {
	held := xslices.Filter(v.Regions, func(r daemon.RegionView) bool { return hasReplica(r, d.store) })
	if len(held) != d.replicas {
		d.replicas = len(held)
		d.lastProgress = now
		d.lastUnblocked = now
	}

	// PD makes a store a tombstone only after all regions have reported, even those on other
	// stores.
	d.obstacle = explainLostQuorum(v, nil /* from */, nil /* to */)
	if d.obstacle != "" {
		return
	}
	for _, r := range held {
		d.obstacle = explainNoTarget(v, r)
		if d.obstacle != "" {
			return
		}
	}
	d.lastUnblocked = now
}

// checkTimeouts returns an error if the drain has been without progress for too long.
func (d *drain) checkTimeouts(now time.Time) error {
	switch {
	case d.obstacle != "" && now.Sub(d.lastUnblocked) >= blockedTimeout:
		return fmt.Errorf("%v, and no progress for %v: %s; run `ordeal ctl doctor`", d, blockedTimeout, d.obstacle)
	case now.Sub(d.lastProgress) >= drainTimeout:
		return fmt.Errorf("%v, and no progress for %v; run `ordeal ctl doctor` and `ordeal ctl operators`",
			d, drainTimeout)
	}
	return nil
}

// hasReplica reports whether the store holds a voter or a learner of r.
func hasReplica(r daemon.RegionView, store uint64) bool {
	return slices.Contains(r.Voters, store) || slices.Contains(r.Learners, store)
}

// explainNoTarget describes why no store can take a replica of r. It returns "" if a store can, or
// if r has an extra replica and needs no other.
func explainNoTarget(v *daemon.View, r daemon.RegionView) string {
	if len(r.Voters)+len(r.Learners) > v.Replicas {
		return ""
	}
	holders := slices.Concat(r.Voters, r.Learners)
	slices.Sort(holders)
	reasons := []string{"it already has replicas on " + formatStoreList(holders)}
	for _, s := range v.Stores {
		switch {
		case hasReplica(r, s.ID):
			// The first reason covers this store.
		case s.State != core.StoreUp.String():
			reasons = append(reasons, fmt.Sprintf("store %d is %s", s.ID, s.State))
		case s.LowSpace:
			reasons = append(reasons, fmt.Sprintf("store %d is low on space", s.ID))
		default:
			return ""
		}
	}
	return fmt.Sprintf("no store can take a replica of %s: %s; start or add a store, or free space",
		formatRegion(r), strings.Join(reasons, "; "))
}
