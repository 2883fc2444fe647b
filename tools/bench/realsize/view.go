package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// regionLimitBytes is the documented size at which a region splits.
	regionLimitBytes = 96 << 20
	// settleTime is how long the replicas must stay in place before the moves count as finished.
	settleTime = 10 * time.Second
)

// view holds the parts of /cluster.json that all supported builds report.
type view struct {
	Regions   []regionView `json:"regions"`
	Operators []struct {
		Region uint64 `json:"region"`
	} `json:"operators"`
}

// regionView describes a region. Replicas are identified by their store IDs.
type regionView struct {
	ID       uint64   `json:"id"`
	Start    []byte   `json:"start"`
	End      []byte   `json:"end"`
	Bytes    float64  `json:"size"`
	Leader   uint64   `json:"leader"`
	Voters   []uint64 `json:"voters"`
	Learners []uint64 `json:"learners"`
	Down     []uint64 `json:"down"`
}

// checkReplicated returns an error unless the regions cover all keys, and each has a leader and
// exactly its voters.
func (v view) checkReplicated() error {
	var end []byte
	for _, r := range v.Regions {
		if string(r.Start) != string(end) {
			return fmt.Errorf("PD knows no region at key %x", end)
		}
		if r.Leader == 0 || len(r.Voters) != replicas || len(r.Learners)+len(r.Down) > 0 {
			return fmt.Errorf("region %d has leader %d, voters %d, learners %d, and down replicas %d",
				r.ID, r.Leader, r.Voters, r.Learners, r.Down)
		}
		end = r.End
	}
	if len(v.Regions) == 0 || len(end) > 0 {
		return errors.New("PD does not know the last region")
	}
	return nil
}

// placement returns a text that changes when a region splits or a replica moves.
func (v view) placement() string {
	var text strings.Builder
	for _, r := range v.Regions {
		fmt.Fprintln(&text, r.ID, slices.Sorted(slices.Values(r.Voters)), r.Learners)
	}
	return text.String()
}

// heldBytes returns the size of the data in the voters on the given stores.
func (v view) heldBytes(sizes *histogram, stores ...*node) (total float64) {
	for _, r := range v.Regions {
		for _, n := range stores {
			if slices.Contains(r.Voters, n.ID) {
				total += sizes.bytesIn(r.Start, r.End)
			}
		}
	}
	return total
}

// largestRegion returns the ID and the size in bytes of the largest region.
func (v view) largestRegion(sizes *histogram) (id uint64, bytes float64) {
	for _, r := range v.Regions {
		if size := sizes.bytesIn(r.Start, r.End); size > bytes {
			id, bytes = r.ID, size
		}
	}
	return id, bytes
}

// checkZones returns an error if two voters of a region share a zone. stores is indexed by ID - 1.
func (v view) checkZones(stores []*node) error {
	for _, r := range v.Regions {
		zones := map[string]bool{}
		for _, id := range r.Voters {
			zone := stores[id-1].zone
			if zones[zone] {
				return fmt.Errorf("region %d on stores %d has two replicas in zone %s", r.ID, r.Voters, zone)
			}
			zones[zone] = true
		}
	}
	return nil
}

// awaitBalance waits until each of the given stores holds at least half of its share of the data,
// and no region has split or moved for settleTime. It returns the last view, even after an error,
// and the time of the last change. The timeout applies to that change.
func (e *experiment) awaitBalance(
	ctx context.Context, stores []*node, timeout time.Duration,
) (view, time.Time, error) {
	var last view
	changed := time.Now()
	err := poll(ctx, timeout+settleTime, "balance", func() error {
		v, err := e.view(ctx)
		if err != nil {
			return err
		}
		if v.placement() != last.placement() {
			changed = time.Now()
		}
		last = v

		if err := v.checkBalanced(e.ledger.sizes(), stores); err != nil {
			return fmt.Errorf("%d regions, %d operators: %w", len(v.Regions), len(v.Operators), err)
		}
		if time.Since(changed) < settleTime {
			return errors.New("regions have just changed")
		}
		return nil
	})
	return last, changed, err
}

// checkBalanced returns an error unless all regions are replicated, and each store holds at least
// half of its share of the data. A mebibyte is tolerated, which matters only with very little data.
func (v view) checkBalanced(sizes *histogram, stores []*node) error {
	share := sizes.total() * replicas / float64(len(stores))
	for _, n := range stores {
		if held := v.heldBytes(sizes, n); held+mib < share/2 {
			return fmt.Errorf("a store holds %.0f MiB, less than half of its share of %.0f MiB", held/mib, share/mib)
		}
	}
	return v.checkReplicated()
}

// awaitSplits waits until the regions have split after a load, and have then stayed unchanged.
func (e *experiment) awaitSplits(ctx context.Context) error {
	err := poll(ctx, e.deadline, "split", func() error {
		v, err := e.view(ctx)
		if err != nil {
			return err
		}
		// A store may accept a region that is somewhat above the limit.
		if id, size := v.largestRegion(e.ledger.sizes()); size > regionLimitBytes*3/2 {
			return fmt.Errorf("region %d has %.0f MiB", id, size/mib)
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, _, err = e.awaitBalance(ctx, e.stores, e.deadline)
	return err
}
