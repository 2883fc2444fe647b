package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"ordeal/internal/xslices"
)

// ErrNotProbed is the probe result for a region that was not read.
var ErrNotProbed = errors.New("not probed")

// Diagnose returns the problems of a cluster, most severe first, and PD's view, which is nil if PD
// has no leader. The view can be several seconds old, so Diagnose also queries each node. If probe
// is not nil, it must read from each region and return the errors by region ID.
// Each problem is a text for the user that includes the remedy. A healthy cluster has none.
func (c *StatusClient) Diagnose(
	ctx context.Context, nodes Topology, probe func([]RegionView) map[uint64]error,
) ([]string, *View) {
	v, err := c.View(ctx, nodes.PD, "")
	if err != nil {
		problem := "PD has no reachable leader, so clients cannot locate uncached regions. " +
			"PD needs a majority of its members: start the members that are down, " +
			"or correct -pd-clients if they run. " +
			"If the data of half of them or more is lost, " + adviseRebuild(c.nextRebuild(ctx, nodes))
		return append(c.checkNodes(ctx, nodes).down, problem), nil
	}
	if problem := c.diagnoseLostPD(ctx, nodes, v); problem != "" {
		return []string{problem}, v
	}
	// Stores may have joined, left or moved.
	nodes.Stores = xslices.Map(v.Stores, func(s StoreView) NodeAddrs { return NodeAddrs{ID: s.ID, Clients: s.Clients} })
	seen := c.checkNodes(ctx, nodes)
	if probe != nil {
		seen.readErrors = probe(v.Regions)
	}
	return diagnose(v, seen), v
}

// findings holds the results of Diagnose's own checks.
type findings struct {
	// down has one description for each unreachable node.
	down []string
	// downStores holds the IDs of the unreachable stores.
	downStores []uint64
	// readErrors holds the read errors by region ID. It is nil if no region was probed.
	readErrors map[uint64]error
}

// checkNodes returns the nodes that fail their health check. It checks them concurrently because
// each check may take requestTimeout.
func (c *StatusClient) checkNodes(ctx context.Context, nodes Topology) (seen findings) {
	all := slices.Concat(nodes.PD, nodes.Stores)
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, at := range all {
		wg.Go(func() { _, errs[i] = c.get(ctx, at.Clients, "/healthz") })
	}
	wg.Wait()
	for i, at := range all {
		if errs[i] == nil {
			continue
		}
		role := "Member pd"
		if i >= len(nodes.PD) {
			role = "Store "
			seen.downStores = append(seen.downStores, at.ID)
		}
		seen.down = append(seen.down,
			fmt.Sprintf("%s%d is unreachable at %s: %v. Start it, or check its log.", role, at.ID, at.Clients, errs[i]))
	}
	return seen
}

// examplesMax is the maximum number of region IDs listed in a finding.
const examplesMax = 5

// diagnose describes the problems of the regions and stores in v. Each region is reported under the
// most severe problem of its availability, and separately if it lacks replicas. A region counts as
// lost only if at least half of its voters have failed; an unreadable region with a healthy
// majority points to another cause, which the removal of stores would not fix.
func diagnose(v *View, seen findings) (found []string) {
	var lost, stuck, unknown, few, lags, missing []uint64
	// A store that has lost its data may be running, but PD accepts no heartbeats from it.
	failed := slices.Clone(seen.downStores)
	for _, s := range v.Stores {
		if !s.Alive && !slices.Contains(failed, s.ID) {
			failed = append(failed, s.ID)
		}
	}
	for _, r := range v.Regions {
		alive := xslices.Count(r.Voters, func(id uint64) bool { return !slices.Contains(seen.downStores, id) })
		failedVoters := xslices.Count(r.Voters, func(id uint64) bool { return slices.Contains(failed, id) })
		switch err := seen.readErrors[r.ID]; {
		case err != nil && 2*failedVoters >= len(r.Voters), seen.readErrors == nil && 2*alive <= len(r.Voters):
			lost = append(lost, r.ID)
		case errors.Is(err, ErrNotProbed):
			unknown = append(unknown, r.ID)
		case err != nil:
			stuck = append(stuck, r.ID)
		case alive < len(r.Voters):
			few = append(few, r.ID)
		case len(r.Pending)+len(r.Down) > 0:
			lags = append(lags, r.ID)
		}
		if len(r.Voters) < v.Replicas {
			missing = append(missing, r.ID)
		}
	}
	add := func(regions []uint64, problem string) {
		if len(regions) > 0 {
			found = append(found, fmt.Sprintf("%s: %s", formatRegions(regions), problem))
		}
	}
	add(lost, "unavailable because at least half of the replicas are on stores that are down. Start those stores. "+
		"If they are lost permanently, "+adviseRemoval(failed))
	if len(stuck) > 0 {
		add(stuck, fmt.Sprintf("unreadable although a majority of the replicas are on stores that are up. "+
			"Check the stores' logs and the network between them. First error: %v", seen.readErrors[stuck[0]]))
	}
	add(unknown, "not checked because too many other regions are unreadable.")
	if problem := diagnoseGaps(v, seen.downStores); problem != "" {
		found = append(found, problem)
	}
	found = append(found, seen.down...)
	found = append(found, v.Versions.problems()...)
	add(few, "available, with a replica on a store that is down. If the store stays down, the replica is replaced.")
	add(missing, fmt.Sprintf("fewer than %d replicas. Check that a store without a replica is available to host one.",
		v.Replicas))
	add(lags, "available, with a replica that lags far behind. If this persists, its store is too slow "+
		"or unreachable from the leader.")
	for _, s := range v.Stores {
		if !s.Alive && !slices.Contains(seen.downStores, s.ID) {
			found = append(found, fmt.Sprintf("Store %d is up, but PD has received no recent heartbeat from it. "+
				"If this persists, check its log and its connection to PD.", s.ID))
		}
		if s.LowSpace {
			found = append(found, fmt.Sprintf("Store %d is low on space and receives no new regions. "+
				"Free some space, or add a store.", s.ID))
		}
	}
	return found
}

// formatRegions formats the number of regions and up to examplesMax of their IDs.
func formatRegions(regions []uint64) string {
	text := "1 region"
	if len(regions) > 1 {
		text = fmt.Sprintf("%d regions", len(regions))
	}
	more := ""
	if len(regions) > examplesMax {
		regions = regions[:examplesMax]
		more = " …"
	}
	return fmt.Sprintf("%s (%s%s)", text, strings.Trim(fmt.Sprint(regions), "[]"), more)
}
