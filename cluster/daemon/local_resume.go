package daemon

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"ordeal/cluster"
	"ordeal/internal/xslices"
	"ordeal/pd"
)

// replacementStep is the difference between the ID of a local store and that of its replacement. It
// leaves the IDs in between to the stores that users add themselves.
const replacementStep = 10

// resume adapts the topology to the cluster in o.Dir, if there is one, and to the directories that
// this cluster has lost. It returns an error if PD's data is lost and no rebuild was requested.
func (c *LocalCluster) resume(o LocalOptions) error {
	earlier, _ := ReadTopology(filepath.Join(o.Dir, TopologyFile)) // a new cluster has none
	storesLeft := xslices.Count(earlier.Stores, func(at NodeAddrs) bool { return hasData(o.Dir, Store, at.ID) })
	allLost := storesLeft == 0 && !c.hasPDMajority(o.Dir)
	if earlier.Cluster == 0 || allLost {
		// Nothing is left to resume, so a new cluster starts.
		if o.rebuilds() {
			return fmt.Errorf("-rebuild: %s has no stores of an earlier cluster", o.Dir)
		}
		return nil
	}
	c.Topology.Cluster = earlier.Cluster
	if err := c.resumePD(o, earlier); err != nil {
		return err
	}
	for i, at := range earlier.Stores[:min(len(earlier.Stores), len(c.Topology.Stores))] {
		if err := c.resumeStore(o, &c.Topology.Stores[i], at.ID); err != nil {
			return err
		}
	}
	return nil
}

// hasData reports whether a node of the local cluster in dir has its data directory. A directory
// without an identity file counts as lost.
func hasData(dir string, role Role, id uint64) bool {
	_, err := os.Stat(filepath.Join(dir, role.nodeName(id), identityFile))
	return err == nil
}

// hasPDMajority reports whether more than half of the PD members have their data directories in
// dir.
func (c *LocalCluster) hasPDMajority(dir string) bool {
	left := xslices.Count(c.Topology.PD, func(at NodeAddrs) bool { return hasData(dir, RolePD, at.ID) })
	return 2*left > len(c.Topology.PD)
}

// resumePD checks that PD can start. For a rebuild, it moves the members' directories away.
func (c *LocalCluster) resumePD(o LocalOptions, earlier Topology) error {
	var membersVersion uint64
	for _, at := range earlier.Stores {
		// The file is missing while the member list has version 0.
		cached, _ := ReadTopology(filepath.Join(o.Dir, Store.nodeName(at.ID), topologyCacheFile))
		membersVersion = max(membersVersion, cached.Version)
	}
	next := pd.NextRebuild(earlier.Cluster, membersVersion)
	switch {
	case !o.rebuilds() && c.hasPDMajority(o.Dir):
		return nil
	case !o.rebuilds():
		return fmt.Errorf("PD has lost its data in %s: rebuild it from the stores by adding -rebuild=%s", o.Dir, next)
	case o.Rebuild != next:
		return fmt.Errorf("-rebuild=%s is finished or for another cluster: omit the flag, or use -rebuild=%s if PD's "+
			"data is lost", o.Rebuild, next)
	}
	// The old directories are kept, in case the rebuild was a mistake.
	aside := ""
	for _, at := range c.Topology.PD {
		name := RolePD.nodeName(at.ID)
		if _, err := os.Stat(filepath.Join(o.Dir, name)); err != nil {
			continue
		}
		if aside == "" {
			dir, err := os.MkdirTemp(o.Dir, "before-rebuild-")
			if err != nil {
				return fmt.Errorf("move the data of %s away: %w", name, err)
			}
			aside = dir
		}
		if err := os.Rename(filepath.Join(o.Dir, name), filepath.Join(aside, name)); err != nil {
			return fmt.Errorf("move the data of %s away: %w", name, err)
		}
		fmt.Fprintf(o.Out, "moved the data of %s to %s\n", name, aside)
	}
	return nil
}

// resumeStore gives the store at the given addresses its earlier ID. If that store has lost its
// data or was removed, a new store takes its place, on other ports.
func (c *LocalCluster) resumeStore(o LocalOptions, at *NodeAddrs, id uint64) error {
	name := Store.nodeName(id)
	problem := ""
	switch {
	case !hasData(o.Dir, Store, id):
		problem = "has lost its data"
		c.degraded = true
	case IsRemoved(filepath.Join(o.Dir, name)):
		problem = "was removed"
	}
	if problem != "" {
		id += replacementStep
		if id > cluster.StoresMax {
			return fmt.Errorf("%s %s, and no ID is left for a replacement: start the nodes separately", name, problem)
		}
		fmt.Fprintf(o.Out, "%s %s; starting %s in its place\n", name, problem, Store.nodeName(id))
	}
	if id == at.ID {
		return nil
	}
	// PD still lists the usual ports for the lost store, which must not seem to respond.
	var clientsErr, peersErr error
	at.ID = id
	at.Clients, clientsErr = ReservePort(0)
	at.Peers, peersErr = ReservePort(0)
	return errors.Join(clientsErr, peersErr)
}
