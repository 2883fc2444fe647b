package daemon

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"ordeal/internal/kv/proto/region"
	"ordeal/pd"
)

// diagnoseLostPD describes a PD that has a leader but lacks the cluster's state, or returns "". v
// is that leader's view.
func (c *StatusClient) diagnoseLostPD(ctx context.Context, nodes Topology, v *View) string {
	otherCluster := isFullClusterID(nodes.Cluster) && nodes.Cluster != v.Cluster
	if len(v.Regions) > 0 && otherCluster {
		next := c.nextRebuild(ctx, nodes)
		return fmt.Sprintf("PD belongs to cluster %d, not to cluster %d. Check -data, -at and the nodes' -pd. "+
			"If nodes that lost their data have formed a new cluster, stop its stores, and %s",
			v.Cluster, nodes.Cluster, adviseRebuild(next))
	}
	if v.Outdated {
		next := c.nextRebuild(ctx, nodes)
		return "PD refuses requests, because the stores have seen data that it has lost. Members were started with " +
			"empty or old data directories, or with a value of -rebuild that was used before. " +
			"If the right directories are lost, " + adviseRebuild(next)
	}
	if len(v.Regions) > 0 {
		return ""
	}
	if len(v.AwaitedStores) > 0 {
		return fmt.Sprintf("PD is being rebuilt, and waits for the stores %s. Start them. "+
			"If they are lost permanently, %s", formatIDs(v.AwaitedStores), adviseRemoval(v.AwaitedStores))
	}
	next := c.nextRebuild(ctx, nodes)
	if next.ClusterID != 0 && next.ClusterID != v.Cluster {
		return fmt.Sprintf("The stores belong to cluster %d, but PD is empty and belongs to cluster %d. "+
			"Check the members' data directories. If PD's data is lost, %s",
			next.ClusterID, v.Cluster, adviseRebuild(next))
	}
	if v.OtherCluster != 0 && !v.Rebuilding {
		return fmt.Sprintf("PD is empty, but nodes of cluster %d are calling it, so it admits no stores. "+
			"Check the members' data directories. If PD's data is lost, rebuild PD from the stores: for the value "+
			"of -rebuild, %s To abandon that cluster instead, stop its nodes and wait %v.",
			v.OtherCluster, adviseRebuild(pd.Rebuild{}), callersFor)
	}
	if len(v.FirstStores) > 0 {
		return fmt.Sprintf("PD is empty, and creates a cluster only once the stores %s have started with empty "+
			"directories. To create one with other stores, list those in -stores of each member. If PD has lost "+
			"its data, start the old stores instead, and %s", formatIDs(v.FirstStores), adviseRebuild(pd.Rebuild{}))
	}
	if v.Rebuilding {
		return "PD is being rebuilt, but no store has reported yet. Start the stores with PD's addresses in -pd. " +
			"If they are running, check the value of -rebuild with `ordeal ctl -at=STORE doctor`."
	}
	return ""
}

// diagnoseGaps describes the keys for which PD knows no region, or returns "". A rebuilt PD learns
// regions only from their leaders, so it never hears of a region that has no quorum. down lists the
// unreachable stores.
func diagnoseGaps(v *View, down []uint64) string {
	start, found := firstGap(v.Regions)
	if !found {
		return ""
	}
	problem := "PD knows no region for the first keys."
	if len(start) > 0 {
		problem = fmt.Sprintf("PD knows no region for the keys from %s.", region.FormatKey(start))
	}
	switch {
	case len(down) > 0:
		return problem + " Start the stores that are down. If they are lost permanently, " + adviseRemoval(down)
	case len(v.Regions) == 0:
		return "PD has no regions. If the cluster had data, PD has lost its own, and must be rebuilt: add no store, " +
			"keep the existing ones running, and " + adviseRebuild(pd.Rebuild{}) +
			" Only a new cluster needs its first store; check the log of that store if it is running." +
			" A new cluster also waits for the setting pd.bootstrap-delay."
	}
	return "" // after a split, the parts report one after the other
}

// firstGap returns the first key that none of the regions contains. They must be in key order.
// found is false if they cover the whole key space. An empty start with found set means that the
// first keys are missing.
func firstGap(regions []RegionView) (start []byte, found bool) {
	for _, r := range regions {
		if !bytes.Equal(r.Start, start) {
			break
		}
		if len(r.End) == 0 {
			return nil, false
		}
		start = r.End
	}
	return start, true
}

// nextRebuild returns the value with which PD would have to be rebuilt, according to the stores
// that respond, or else according to nodes. Its cluster ID is 0 if that is unknown. Stores that
// have lost their data may have joined another cluster, so that of nodes wins if any store belongs
// to it.
func (c *StatusClient) nextRebuild(ctx context.Context, nodes Topology) pd.Rebuild {
	var clusterID uint64
	membersVersions := map[uint64]uint64{} // by cluster
	for _, at := range nodes.Stores {
		if at.Clients == "" {
			continue
		}
		var reported Topology
		if err := c.GetJSON(ctx, at.Clients, TopologyPath, &reported); err != nil {
			continue
		}
		clusterID = cmp.Or(clusterID, reported.Cluster)
		membersVersions[reported.Cluster] = max(membersVersions[reported.Cluster], reported.Version)
	}

	_, reported := membersVersions[nodes.Cluster]
	confirmed := reported && nodes.Cluster != 0
	if clusterID == 0 || confirmed {
		clusterID = nodes.Cluster
	}
	if !isFullClusterID(clusterID) {
		return pd.Rebuild{}
	}
	return pd.NextRebuild(clusterID, max(membersVersions[clusterID], nodes.Version))
}

// adviseRebuild completes a sentence with the steps that rebuild PD.
func adviseRebuild(next pd.Rebuild) string {
	if next.ClusterID == 0 {
		return "run `ordeal ctl -at=STORE doctor` with the client address of a store."
	}
	return fmt.Sprintf("rebuild PD from the stores: stop all members, and start each with an empty data directory as "+
		"`ordeal pd -rebuild=%[1]s …`, or restart a local cluster with `ordeal up -rebuild=%[1]s`.", next)
}
