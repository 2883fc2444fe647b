package ctl

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"ordeal/cluster/daemon"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/xslices"
)

// compactionView is the result of compacting one store.
type compactionView struct {
	// Store is the store's ID.
	Store uint64 `json:"store"`
	daemon.Compaction
}

// compact compacts the given stores, or all of them. It takes one store at a time, so that at most
// one replica of a region is slowed down. A failure does not stop the other stores.
func compact(inv *invocation, args []string) error {
	chosen, err := inv.selectStores(args)
	if err != nil {
		return err
	}

	views := []compactionView{} // JSON shows [] rather than null
	var failures []error
	for _, st := range chosen {
		at := daemon.StoreAddrs(st)
		fmt.Fprintf(inv.Progress, "compacting store %d\n", at.ID)
		result, err := inv.status.Compact(inv.ctx, at.Clients)
		if err != nil {
			failures = append(failures, fmt.Errorf("compact store %d at %s: %w", at.ID, at.Clients, err))
			continue
		}
		views = append(views, compactionView{Store: at.ID, Compaction: result})
	}

	err = printTable(inv, views, []any{"store", "before", "after"}, func(v compactionView) []any {
		return []any{v.Store, humanize.IBytes(v.BeforeBytes), humanize.IBytes(v.AfterBytes)}
	})
	return errors.Join(append(failures, err)...)
}

// selectStores returns the stores with the given IDs, or without IDs, all that were not removed.
// The result is negative if an ID is unknown or belongs to a removed store.
func (inv *invocation) selectStores(ids []string) ([]*metapb.Store, error) {
	all, err := inv.kv.Stores()
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(st *metapb.Store) bool { return st.GetState() == metapb.StoreState_Tombstone })
	if len(ids) == 0 {
		return all, nil
	}

	var chosen []*metapb.Store
	for _, text := range ids {
		id, err := parseID("store", text)
		if err != nil {
			return nil, err
		}
		st := xslices.Find(all, func(st *metapb.Store) bool { return st.GetId() == id })
		if st == nil {
			return nil, negativef("store %d does not exist or was removed", id)
		}
		chosen = append(chosen, st)
	}
	return chosen, nil
}
