package ctl

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/cluster/daemon"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/pd/core"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/system/recovery"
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
		if err := inv.c.RemoveStore(id, false /* cancel */); err != nil {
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
	err = inv.c.RemoveStore(id, true /* cancel */)
	return inv.confirm(err)
}

// storeState returns the state that PD has persisted for a store.
func (inv *invocation) storeState(id uint64) (metapb.StoreState, error) {
	all, err := inv.c.Stores()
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

	for ; ; inv.p.Sleep(drainPollInterval) {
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

// blockedTimeout is how long a long-running command goes without progress before it fails for a
// known reason, such as a region without a quorum. It allows for a restart and an election.
const blockedTimeout = 15 * time.Second

// doctorHint ends the errors of commands that the state of the cluster has stopped.
const doctorHint = "run `ordeal ctl doctor`, and repeat this command once the cluster is repaired"

// findStore returns the store with the given ID, and reports whether it exists and is no tombstone.
func findStore(v *daemon.View, id uint64) (daemon.StoreView, bool) {
	i := slices.IndexFunc(v.Stores, func(s daemon.StoreView) bool { return s.ID == id })
	if i < 0 {
		return daemon.StoreView{}, false
	}
	return v.Stores[i], true
}

// downVoters returns the stores of r's voters from which PD receives no heartbeats, in order.
func downVoters(v *daemon.View, r daemon.RegionView) []uint64 {
	down := xslices.Filter(r.Voters, func(id uint64) bool {
		s, _ := findStore(v, id)
		return !s.Alive
	})
	return slices.Sorted(slices.Values(down))
}

// explainLostQuorum describes the first region in [from, to) that has no majority of its voters on
// live stores, or returns "" if there is none. An empty to means no upper bound. The keys are
// compared with region boundaries, so those of a transactional cluster must be encoded.
func explainLostQuorum(v *daemon.View, from, to []byte) string {
	lost := xslices.Filter(v.Regions, func(r daemon.RegionView) bool {
		startsBefore := len(to) == 0 || bytes.Compare(r.Start, to) < 0
		endsAfter := len(r.End) == 0 || bytes.Compare(from, r.End) < 0
		noQuorum := 2*len(downVoters(v, r)) >= len(r.Voters)
		return startsBefore && endsAfter && noQuorum
	})
	if len(lost) == 0 {
		return ""
	}

	first := lost[0]
	down := downVoters(v, first)
	cause := "store " + formatStoreList(down) + " is down"
	if len(down) > 1 {
		cause = "stores " + formatStoreList(down) + " are down"
	}
	text := fmt.Sprintf("%s has no quorum: %s (%d of %d voters)",
		formatRegion(first), cause, len(down), len(first.Voters))
	if len(lost) > 1 {
		text += fmt.Sprintf("; %d regions are affected", len(lost))
	}
	return text
}

// formatRegion formats a region's ID and range for messages.
func formatRegion(r daemon.RegionView) string {
	return fmt.Sprintf("region %d (%s)", r.ID, formatRange(r.Start, r.End))
}

// formatRange formats the bounds of a region for messages.
func formatRange(start, end []byte) string {
	from, to := formatBounds(start, end)
	return fmt.Sprintf("from %s to %s", from, to)
}

// formatBounds formats the start and end keys of a region. An empty key means no bound.
func formatBounds(start, end []byte) (from, to string) {
	from = "the beginning"
	if len(start) > 0 {
		from = formatBytes(start)
	}
	to = "the end"
	if len(end) > 0 {
		to = formatBytes(end)
	}
	return from, to
}

// formatStoreList formats store IDs for use in a sentence.
func formatStoreList(stores []uint64) string {
	return xslices.Join(stores, ", ", func(id uint64) string { return fmt.Sprint(id) })
}

// RemoveFailedCommand is the name of the subcommand that removes failed stores.
const RemoveFailedCommand = "remove-failed-stores"

// removalCallTimeout is the timeout of one request of a removal. A report may hold thousands of
// replicas.
const removalCallTimeout = 2 * time.Second

// removalResult is the JSON representation of a removal.
type removalResult struct {
	*recovery.Plan
	// Executed is false if the plan was only printed.
	Executed bool `json:"executed"`
}

// removeFailedStores prints the plan for removing the stores, or executes it if Options.Yes is set.
func removeFailedStores(inv *invocation, args []string) error {
	removal := &recovery.Removal{
		Proc:   inv.p,
		Client: inv.client(kvclient.Options{CallTimeout: min(removalCallTimeout, inv.Timeout), OpTimeout: inv.Timeout}),
	}
	for _, arg := range args {
		id, err := parseID("store", arg)
		if err != nil {
			return err
		}
		removal.Failed = append(removal.Failed, id)
	}

	run := removal.Preview
	if inv.Yes {
		run = removal.Run
	}
	plan, err := run()
	// After an error, a plan that is not empty is still printed.
	if err != nil && (plan == nil || plan.IsEmpty()) {
		return err
	}

	// The plan's bounds are region boundaries, which a transactional cluster encodes.
	txn, _ := inv.isTransactional() // without PD, the encoded keys are printed
	if txn {
		for i, r := range plan.Ranges {
			plan.Ranges[i].Start = userKey(r.Start)
			plan.Ranges[i].End = userKey(r.End)
		}
	}
	printErr := inv.print(removalResult{Plan: plan, Executed: inv.Yes}, func() { inv.printRemoval(plan) })
	return errors.Join(printErr, err)
}

// userKey decodes a region boundary of a transactional cluster.
func userKey(boundary []byte) []byte {
	if !mvcc.IsEncodedKey(boundary) {
		return boundary // the beginning or the end of the key space
	}
	return mvcc.Decode(boundary)
}

// printRemoval describes what a plan would do or, with Options.Yes, has done.
func (inv *invocation) printRemoval(plan *recovery.Plan) {
	if plan.IsEmpty() {
		fmt.Fprintln(inv.Out, "nothing to do: the stores are already removed, and every region has a quorum")
		return
	}

	surviving := xslices.Filter(plan.Ranges, func(r recovery.Range) bool { return r.SourceRegion != 0 })
	lost := xslices.Filter(plan.Ranges, func(r recovery.Range) bool { return r.SourceRegion == 0 })
	inv.printRanges("These ranges may lose recent writes:", surviving)
	inv.printRanges("These ranges have no replica left, and lose all their keys:", lost)
	if len(plan.Ranges) == 0 {
		fmt.Fprintln(inv.Out, "Every region has a quorum, so no write is lost.")
	}

	switch {
	case !inv.Yes:
		fmt.Fprintln(inv.Out, "Nothing was changed. Add -yes to do this; the stores can then never rejoin.")
	case len(plan.Stores) > 0:
		fmt.Fprintf(inv.Out, "Removed stores: %s. Add stores with new IDs to restore the replicas.\n",
			formatStoreList(plan.Stores))
	}
}

// printRanges prints the ranges under a heading, unless there are none.
func (inv *invocation) printRanges(heading string, ranges []recovery.Range) {
	if len(ranges) > 0 {
		fmt.Fprintln(inv.Out, heading)
	}
	for _, r := range ranges {
		source := fmt.Sprintf("the replica of region %d on store %d", r.SourceRegion, r.Store)
		if r.SourceRegion == 0 {
			source = fmt.Sprintf("an empty region on store %d", r.Store)
		}
		if len(r.CorruptOn) > 0 {
			source += fmt.Sprintf("; corrupt replicas are deleted (stores: %s)", formatStoreList(r.CorruptOn))
		}
		fmt.Fprintf(inv.Out, "  %s: served by %s\n", formatRange(r.Start, r.End), source)
	}
}
