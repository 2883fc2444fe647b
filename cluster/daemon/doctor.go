package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ordeal/internal/xslices"
	"ordeal/pd"
)

// ErrNotProbed is the probe result for a region that was not read.
var ErrNotProbed = errors.New("not probed")

// Diagnose returns the problems of a cluster, most severe first, and PD's view, which is nil if PD
// has no leader. The view can be several seconds old, so Diagnose also queries each node. If probe
// is not nil, it must read from each of the given regions, in order, and return the errors by
// region ID. It is not called for most regions that hibernate; see replicaStates.readRegions. Each
// problem is a text for the user that includes the remedy. A healthy cluster has none.
func (c *StatusClient) Diagnose(
	ctx context.Context, nodes Topology, probe func([]RegionView) map[uint64]error,
) ([]string, *View) {
	v, err := c.View(ctx, nodes.PD, "")
	if err != nil {
		next := c.nextRebuild(ctx, nodes)
		problem := "PD has no reachable leader, so clients cannot locate uncached regions. " +
			"PD needs a majority of its members: start the members that are down, " +
			"or correct -pd-clients if they run. " +
			"If the data of half of them or more is lost, " + adviseRebuild(next)
		seen := c.checkNodes(ctx, nodes)
		return slices.Concat(c.divergenceNotes(ctx, seen.runningMembers), seen.down, []string{problem}), nil
	}
	v = c.preferOwnCluster(ctx, nodes, v)
	if problem := c.diagnoseLostPD(ctx, nodes, v); problem != "" {
		return []string{problem}, v
	}
	// Stores may have joined, left or moved.
	nodes.Stores = xslices.Map(v.Stores, func(s StoreView) NodeAddrs { return NodeAddrs{ID: s.ID, Clients: s.Clients} })
	seen := c.checkNodes(ctx, nodes)
	seen.down = append(seen.down, c.unreadyMembers(ctx, seen.runningMembers, v.Cluster)...)
	isDown := func(at NodeAddrs) bool { return slices.Contains(seen.downStores, at.ID) }
	reachable := slices.DeleteFunc(nodes.Stores, isDown)
	seen.splitBytes = c.splitSizes(ctx, reachable)
	seen.now = time.Now()
	if probe != nil {
		replicas := c.replicaStates(ctx, reachable)
		replicas.dropCaughtUp(v.Regions)
		seen.readErrors = replicas.readRegions(v.Regions, probe)
	}
	seen.brokenKeys = c.brokenKeys(ctx, reachable)
	return append(c.divergenceNotes(ctx, slices.Concat(seen.runningMembers, reachable)), diagnose(v, seen)...), v
}

// preferOwnCluster returns a view of nodes.Cluster if any member has one, and otherwise v. A member
// that has lost its data may lead an empty PD, although the others are a healthy majority.
func (c *StatusClient) preferOwnCluster(ctx context.Context, nodes Topology, v *View) *View {
	if nodes.Cluster == 0 || v.Cluster == nodes.Cluster {
		return v
	}
	for _, at := range nodes.PD {
		if other, err := c.View(ctx, []NodeAddrs{at}, noForwardQuery); err == nil && other.Cluster == nodes.Cluster {
			return other
		}
	}
	return v
}

// findings holds the results of Diagnose's own checks.
type findings struct {
	// down has one description for each unreachable node.
	down []string
	// downStores holds the IDs of the unreachable stores.
	downStores []uint64
	// runningMembers holds the PD members that pass their health check.
	runningMembers []NodeAddrs
	// readErrors holds the read errors by region ID. It is nil if no region was probed.
	readErrors map[uint64]error
	// splitBytes holds the size at which each reachable store splits regions, or 0, by store ID.
	splitBytes map[uint64]uint64
	// brokenKeys holds the broken keys that the reachable stores have found.
	brokenKeys []brokenKey
	// now is the time of the checks.
	now time.Time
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
			if i < len(nodes.PD) {
				seen.runningMembers = append(seen.runningMembers, at)
			}
			continue
		}
		role := "Member pd"
		if i >= len(nodes.PD) {
			role = "Store "
			seen.downStores = append(seen.downStores, at.ID)
		}
		format := "%s%d is unreachable at %s: %v. Start it, or check its log. If its data is lost, see " +
			"docs/store/recovery.md."
		if _, responded := errors.AsType[statusError](errs[i]); responded {
			format = "%s%d is unhealthy at %s: %v. Check its disk and its log."
		}
		seen.down = append(seen.down, fmt.Sprintf(format, role, at.ID, at.Clients, errs[i]))
	}
	return seen
}

// unreadyMembers describes the running members that do not count toward the quorum of PD, which
// must have a leader.
func (c *StatusClient) unreadyMembers(ctx context.Context, members []NodeAddrs, cluster uint64) (problems []string) {
	for _, at := range members {
		var reported Topology
		_ = c.GetJSON(ctx, at.Clients, TopologyPath, &reported) // the next request would fail too
		if isFullClusterID(reported.Cluster) && reported.Cluster != cluster {
			problems = append(problems, fmt.Sprintf("The process at %s, the address of member pd%d, belongs to "+
				"cluster %d. Correct its -data, or stop it and replace the member.", at.Clients, at.ID, reported.Cluster))
			continue
		}
		if _, err := c.get(ctx, at.Clients, "/readyz"); err != nil {
			problems = append(problems, fmt.Sprintf("Member pd%d is running at %s, but is not ready: %v.",
				at.ID, at.Clients, err))
		}
	}
	return problems
}

// examplesMax is the maximum number of region IDs listed in a finding.
const examplesMax = 5

// regionProblems holds the IDs of the regions that have each problem. A region is listed under the
// most severe problem of its availability, and separately if it lacks replicas.
type regionProblems struct {
	// lost lists the unavailable regions of which at least half of the voters have failed.
	lost []uint64
	// unreadable lists the unavailable regions with a healthy majority. They point to another
	// cause, which the removal of stores would not fix.
	unreadable []uint64
	// unprobed lists the regions that the probe has skipped.
	unprobed []uint64
	// degraded lists the available regions with a voter on an unreachable store.
	degraded []uint64
	// lagging lists the available regions with a replica that the leader reports as pending or
	// down.
	lagging []uint64
	// underReplicated lists the regions with too few voters.
	underReplicated []uint64
}

// failedStores returns the stores that are unreachable, or that PD does not consider alive. A store
// that has lost its data may be running, but PD accepts no heartbeats from it.
func failedStores(v *View, seen findings) []uint64 {
	failed := slices.Clone(seen.downStores)
	for _, s := range v.Stores {
		if !s.Alive && !slices.Contains(failed, s.ID) {
			failed = append(failed, s.ID)
		}
	}
	return failed
}

// classifyRegions sorts the regions of v by their problems. failed is the result of failedStores.
func classifyRegions(v *View, seen findings, failed []uint64) (p regionProblems) {
	moving := map[uint64]bool{}
	for _, o := range v.Operators {
		moving[o.Region] = true
	}
	for _, r := range v.Regions {
		reachableVoters := xslices.Count(r.Voters, func(id uint64) bool {
			return !slices.Contains(seen.downStores, id)
		})
		failedVoters := xslices.Count(r.Voters, func(id uint64) bool { return slices.Contains(failed, id) })
		err := seen.readErrors[r.ID]
		lost := err != nil && 2*failedVoters >= len(r.Voters)
		if seen.readErrors == nil {
			// Without a probe, the health checks of the stores are the only evidence.
			lost = 2*reachableVoters <= len(r.Voters)
		}

		switch {
		case lost:
			p.lost = append(p.lost, r.ID)
		case errors.Is(err, ErrNotProbed):
			p.unprobed = append(p.unprobed, r.ID)
		case err != nil:
			p.unreadable = append(p.unreadable, r.ID)
		case reachableVoters < len(r.Voters):
			p.degraded = append(p.degraded, r.ID)
		case hasLaggingReplica(r, moving[r.ID]):
			p.lagging = append(p.lagging, r.ID)
		}
		if len(r.Voters) < v.Replicas {
			p.underReplicated = append(p.underReplicated, r.ID)
		}
	}
	return p
}

// hasLaggingReplica reports whether r has a replica that is pending or down. It ignores the
// learners of a region that is being moved, which start empty; diagnoseStalls covers those.
func hasLaggingReplica(r RegionView, isMoving bool) bool {
	return slices.ContainsFunc(slices.Concat(r.Pending, r.Down), func(store uint64) bool {
		return !isMoving || !slices.Contains(r.Learners, store)
	})
}

// lowSpaceAdvice ends the finding about a store that is low on space, or full.
const lowSpaceAdvice = "Unless balance-region is paused, PD moves its replicas to any store that has ample space " +
	"and keeps them as well isolated. If this persists, delete data, free some space, or add such a store."

// diagnose describes the problems of the regions and stores in v, most severe first.
func diagnose(v *View, seen findings) (found []string) {
	failed := failedStores(v, seen)
	p := classifyRegions(v, seen, failed)
	add := func(regions []uint64, problem string) {
		if len(regions) > 0 {
			found = append(found, fmt.Sprintf("%s: %s", formatRegions(regions), problem))
		}
	}

	add(p.lost, "unavailable because at least half of the replicas are on stores that are down. Start those stores. "+
		"If they are lost permanently, "+adviseRemoval(failed))
	// Unreachable nodes come before unreadable regions, which a PD without a quorum also causes.
	found = append(found, seen.down...)
	if len(p.unreadable) > 0 {
		firstErr := seen.readErrors[p.unreadable[0]]
		add(p.unreadable, fmt.Sprintf("unreadable although a majority of the replicas are on stores that are up. "+
			"Check that PD has a leader, and then the stores' logs and the network between them. First error: %v", firstErr))
	}
	add(p.unprobed, "not checked because too many other regions are unreadable.")
	if problem := diagnoseGaps(v, seen.downStores); problem != "" {
		found = append(found, problem)
	}
	if v.OtherCluster != 0 {
		found = append(found, fmt.Sprintf("Nodes of cluster %d are calling PD, which belongs to cluster %d. "+
			"Correct their -pd, or stop them. A store that has never held data can start again with an empty "+
			"directory. If PD was started without their cluster's data, stop all writes, "+
			"because a rebuild of PD discards them, and %s", v.OtherCluster, v.Cluster, adviseRebuild(pd.Rebuild{})))
	}
	found = append(found, xslices.Map(seen.brokenKeys, brokenKey.problem)...)
	found = append(found, v.Versions.problems()...)

	add(p.degraded, "available, with a replica on a store that is down. "+
		"If the store stays down, the replica is replaced.")
	add(p.underReplicated, fmt.Sprintf("fewer than %d replicas. "+
		"Check that a store without a replica is available to host one.", v.Replicas))
	add(p.lagging, "available, with a replica that lags far behind. If this persists, its store is too slow "+
		"or unreachable from the leader.")
	found = append(found, diagnosePlacement(v, seen)...)

	for _, name := range v.SlowMembers {
		found = append(found, describeSlowDisk("Member "+name))
	}
	for _, s := range v.Stores {
		if !s.Alive && !slices.Contains(seen.downStores, s.ID) {
			found = append(found, fmt.Sprintf("Store %d is up, but PD has received no recent heartbeat from it. "+
				"If this persists, it hands its leaders to stores that reach PD; check its log and its connection to PD.",
				s.ID))
		}
		if s.SlowDisk {
			found = append(found, describeSlowDisk(fmt.Sprintf("Store %d", s.ID)))
		}
		switch {
		case s.Capacity > 0 && s.Used >= s.Capacity:
			found = append(found, fmt.Sprintf("Store %d exceeds its -capacity. It receives no new regions, but "+
				"accepts writes until its disk is full. %s", s.ID, lowSpaceAdvice))
		case s.Capacity > 0 && s.Available == 0:
			found = append(found, fmt.Sprintf("Store %d is full. It serves reads and deletes, but its regions accept "+
				"new data only while a majority of their stores have space. %s", s.ID, lowSpaceAdvice))
		case s.LowSpace:
			found = append(found, fmt.Sprintf("Store %d is low on space and receives no new regions. %s",
				s.ID, lowSpaceAdvice))
		}
	}
	return found
}

// describeSlowDisk returns the finding for a store or a member of PD whose disk is slow.
func describeSlowDisk(node string) string {
	return node + " has a slow disk: its syncs or reads take much longer than those of its peers, so it lets " +
		"them lead. Check the disk, and what else uses it."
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

// adviseRemoval completes a sentence with the command that removes failed stores.
func adviseRemoval(stores []uint64) string {
	return fmt.Sprintf("`ordeal ctl remove-failed-stores %s` shows what a recovery would lose, and -yes executes it.",
		formatIDs(stores))
}

// formatIDs formats IDs in ascending order, separated by spaces.
func formatIDs(ids []uint64) string {
	sorted := slices.Sorted(slices.Values(ids))
	return xslices.Join(sorted, " ", func(id uint64) string { return fmt.Sprint(id) })
}

// StoreConditions returns a word for each store in v that is not healthy: down, disconnected (from PD),
// full or low-space. It asks the stores, since PD notices a failure only after seconds.
func (c *StatusClient) StoreConditions(ctx context.Context, v *View) map[uint64]string {
	stores := xslices.Map(v.Stores, func(s StoreView) NodeAddrs { return NodeAddrs{ID: s.ID, Clients: s.Clients} })
	down := c.checkNodes(ctx, Topology{Stores: stores}).downStores
	conditions := map[uint64]string{}
	for _, s := range v.Stores {
		switch {
		case slices.Contains(down, s.ID):
			conditions[s.ID] = "down"
		case !s.Alive:
			conditions[s.ID] = "disconnected"
		case s.Capacity > 0 && s.Available == 0:
			conditions[s.ID] = "full"
		case s.LowSpace:
			conditions[s.ID] = "low-space"
		}
	}
	return conditions
}
