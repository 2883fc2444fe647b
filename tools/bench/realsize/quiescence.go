package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"ordeal/internal/xslices"
)

const (
	// watchIntervalPerRegion stretches the time between two polls of a large cluster, because the
	// cost of a poll grows with the regions. 10,000 regions are polled once per second.
	watchIntervalPerRegion = 100 * time.Microsecond
	// tolerancePercent is the accepted difference between a store's count and its share.
	tolerancePercent = 10
	// toleranceMin is the least such difference. PD does not even out smaller ones.
	toleranceMin = 2
	// awakeNoisePercent is the share of all replicas that may be awake in a quiescent cluster. The
	// consistency checks wake each changed region once per hour, so with thousands of regions, a few
	// are always awake.
	awakeNoisePercent = 1
)

// replicaCounts holds the numbers of replicas on a store.
type replicaCounts struct{ all, leaders, hibernating int }

// replicaCounts reads the metrics of a store, which wakes no region.
func (n *node) replicaCounts(ctx context.Context) (c replicaCounts, err error) {
	body, err := n.get(ctx, "/metrics")
	if err != nil {
		return c, err
	}
	gauge := func(name string) int {
		_, rest, _ := strings.Cut(string(body), "\n"+name+" ")
		text, _, _ := strings.Cut(rest, "\n")
		value, parseErr := strconv.ParseFloat(text, 64)
		if parseErr != nil {
			// A store omits its gauges while its event loop does not respond.
			err = fmt.Errorf("%s does not report %s", n.Name, name)
		}
		return int(value)
	}
	c.all = gauge("ordeal_store_regions")
	c.leaders = gauge("ordeal_store_leaders")
	c.hibernating = gauge("ordeal_store_regions_hibernating")
	return c, err
}

// countAwake returns the number of replicas that do not hibernate. After an error, the number
// covers only the stores that have responded.
func (r *regionsRun) countAwake(ctx context.Context) (awake int, err error) {
	for _, n := range r.liveStores() {
		counts, storeErr := n.replicaCounts(ctx)
		awake += counts.all - counts.hibernating
		err = errors.Join(err, storeErr)
	}
	return awake, err
}

// await is like poll, at an interval that suits the number of regions. The error for a missed
// timeout includes the number of awake replicas.
func (r *regionsRun) await(ctx context.Context, timeout time.Duration, step string, check func() error) error {
	interval := max(pollInterval, time.Duration(r.regions)*watchIntervalPerRegion)
	err := pollEvery(ctx, interval, timeout, step, check)
	if !errors.Is(err, errNotFinished) {
		return err
	}
	awake, countErr := r.countAwake(ctx)
	return errors.Join(fmt.Errorf("%w (%d replicas are awake)", err, awake), countErr)
}

// awakeNoise returns the number of replicas that may be awake in a quiescent cluster.
func (r *regionsRun) awakeNoise() int { return r.regions * replicas * awakeNoisePercent / 100 }

// tolerance returns the accepted difference between a store's count and the given share.
func tolerance(share int) int { return max(toleranceMin, share*tolerancePercent/100) }

// checkSpread fetches PD's view, and calls view.checkSpread.
func (r *regionsRun) checkSpread(ctx context.Context, regions int) error {
	v, err := r.view(ctx)
	if err != nil {
		return err
	}
	return v.checkSpread(regions, regionsStores)
}

// checkSpread returns an error unless there are exactly the given regions, all are replicated, each
// of the stores has its share of the replicas and of the leaders, and no operator runs. The IDs of
// the stores start at 1.
func (v view) checkSpread(regions, stores int) error {
	if len(v.Regions) != regions {
		return fmt.Errorf("PD knows %d regions, want %d", len(v.Regions), regions)
	}
	voters, leaders := map[uint64]int{}, map[uint64]int{}
	for _, r := range v.Regions {
		leaders[r.Leader]++
		for _, id := range r.Voters {
			voters[id]++
		}
	}
	isNear := func(count, share int) bool { return max(count-share, share-count) <= tolerance(share) }
	voterShare, leaderShare := regions*replicas/stores, regions/stores
	for id := uint64(1); id <= uint64(stores); id++ {
		if !isNear(voters[id], voterShare) || !isNear(leaders[id], leaderShare) {
			return fmt.Errorf("store %d has %d replicas and %d leaders, want about %d and %d",
				id, voters[id], leaders[id], voterShare, leaderShare)
		}
	}
	if len(v.Operators) > 0 {
		return fmt.Errorf("%d operators run", len(v.Operators))
	}
	return v.checkReplicated()
}

// orphans returns the regions whose leader is unknown or on the given store.
func (v view) orphans(store uint64) []regionView {
	return xslices.Filter(v.Regions, func(r regionView) bool { return r.Leader == 0 || r.Leader == store })
}

// awaitQuiescence waits until the cluster is balanced and asleep at every poll for settleTime. It
// records the time from begin until the first of those polls, and the awake replicas at the last.
func (r *regionsRun) awaitQuiescence(ctx context.Context, phase string, begin time.Time) error {
	var awake int
	check := func() (err error) {
		awake, err = r.countAwake(ctx)
		if err != nil {
			return err
		}
		if awake > r.awakeNoise() {
			return fmt.Errorf("%d replicas are awake", awake)
		}
		return r.checkSpread(ctx, r.regions)
	}
	var since time.Time
	err := r.await(ctx, r.deadline+settleTime, "balance and hibernate", func() error {
		if err := check(); err != nil {
			since = time.Time{}
			return err
		}
		if since.IsZero() {
			since = time.Now()
		}
		if time.Since(since) < settleTime {
			return errors.New("the cluster has just become quiescent")
		}
		return nil
	})
	if err == nil {
		r.note(phase+": time until balanced and asleep, s", since.Sub(begin).Seconds())
		r.note(phase+": awake replicas at the end", float64(awake))
	}
	return err
}

// awaitSteadyState waits until, for settleTime, no operator has run and the number of awake
// replicas has not fallen by more than the noise. Any number of replicas may stay awake.
func (r *regionsRun) awaitSteadyState(ctx context.Context) error {
	fewest, changed := math.MaxInt, time.Now()
	return r.await(ctx, failoverTimeout, "settle", func() error {
		awake, countErr := r.countAwake(ctx)
		v, viewErr := r.view(ctx)
		if err := errors.Join(countErr, viewErr); err != nil {
			return err
		}
		if awake < fewest-r.awakeNoise() {
			fewest, changed = awake, time.Now()
		}
		if len(v.Operators) > 0 {
			changed = time.Now()
		}
		if time.Since(changed) < settleTime {
			return fmt.Errorf("%d replicas are awake, and %d operators run", awake, len(v.Operators))
		}
		return nil
	})
}
