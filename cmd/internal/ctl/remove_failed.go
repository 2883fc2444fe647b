package ctl

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/system/recovery"
)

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
		Proc:   inv.proc,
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

// rangeLinesMax is the number of lines after which printRanges sums up the remaining ranges.
const rangeLinesMax = 10

// printRanges prints the ranges under a heading, unless there are none. Adjacent ranges share a
// line.
func (inv *invocation) printRanges(heading string, ranges []recovery.Range) {
	if len(ranges) > 0 {
		fmt.Fprintln(inv.Out, heading)
	}
	for lines := 0; len(ranges) > 0; lines++ {
		if lines == rangeLinesMax && len(ranges) > 1 {
			keys := formatRange(ranges[0].Start, ranges[len(ranges)-1].End)
			fmt.Fprintf(inv.Out, "  %d more, scattered %s; -json lists them\n", len(ranges), keys)
			return
		}
		n := 1
		for n < len(ranges) && continues(ranges[n-1], ranges[n]) {
			n++
		}
		keys := formatRange(ranges[0].Start, ranges[n-1].End)
		fmt.Fprintf(inv.Out, "  %s: served by %s\n", keys, formatSource(ranges[:n]))
		ranges = ranges[n:]
	}
}

// continues reports whether next begins where r ends, and has its corrupt replicas on the same
// stores.
func continues(r, next recovery.Range) bool {
	return bytes.Equal(r.End, next.Start) && slices.Equal(r.CorruptOn, next.CorruptOn)
}

// formatSource describes the replicas that will serve adjacent ranges. Either all of them have a
// source region, or none.
func formatSource(ranges []recovery.Range) string {
	first := ranges[0]
	stores := xslices.Map(ranges, func(r recovery.Range) uint64 { return r.Store })
	storeList := formatStoreList(xslices.SortedSet(stores))

	var source string
	switch isEmpty := first.SourceRegion == 0; {
	case len(ranges) == 1 && isEmpty:
		source = fmt.Sprintf("an empty region on store %d", first.Store)
	case len(ranges) == 1:
		source = fmt.Sprintf("the replica of region %d on store %d", first.SourceRegion, first.Store)
	case isEmpty:
		source = fmt.Sprintf("%d empty regions (stores: %s)", len(ranges), storeList)
	default:
		source = fmt.Sprintf("the replicas of %d regions (stores: %s)", len(ranges), storeList)
	}
	if len(first.CorruptOn) > 0 {
		source += fmt.Sprintf("; corrupt replicas are deleted (stores: %s)", formatStoreList(first.CorruptOn))
	}
	return source
}
