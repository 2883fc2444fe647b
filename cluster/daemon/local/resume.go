package local

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/cluster/daemon"
	"ordeal/internal/xslices"
	"ordeal/pd"
)

// replacementStep is the difference between the ID of a local store and that of its replacement. It
// leaves the IDs in between to the stores that users add themselves.
const replacementStep = 10

// resume adapts the topology to the cluster in its directory, if there is one, and to the
// directories that this cluster has lost. It returns an error if PD's data is lost and no rebuild
// was requested.
func (c *Cluster) resume() error {
	o := c.options
	earlier, _ := daemon.ReadTopology(filepath.Join(o.Dir, TopologyFile)) // a new cluster has none
	isLeft := func(at daemon.NodeAddrs) bool { return hasData(o.Dir, daemon.RoleStore, at.ID) }
	allLost := !slices.ContainsFunc(earlier.Stores, isLeft) && !c.hasPDMajority()
	if earlier.Cluster == 0 || allLost {
		// Nothing is left to resume, so a new cluster starts.
		if o.rebuilds() {
			return fmt.Errorf("-rebuild: %s has no stores of an earlier cluster", o.Dir)
		}
		return nil
	}
	c.Topology.Cluster = earlier.Cluster
	if err := c.resumePD(earlier); err != nil {
		return err
	}
	for i, at := range earlier.Stores[:min(len(earlier.Stores), len(c.Topology.Stores))] {
		if err := c.resumeStore(&c.Topology.Stores[i], at.ID); err != nil {
			return err
		}
	}
	return nil
}

// hasData reports whether a node of the local cluster in dir has its data directory. A directory
// without an identity file counts as lost.
func hasData(dir string, role daemon.Role, id uint64) bool {
	_, err := os.Stat(filepath.Join(dir, role.NodeName(id), daemon.IdentityFile))
	return err == nil
}

// hasPDMajority reports whether more than half of the PD members have their data directories.
func (c *Cluster) hasPDMajority() bool {
	dir := c.options.Dir
	left := xslices.Count(c.Topology.PD, func(at daemon.NodeAddrs) bool { return hasData(dir, daemon.RolePD, at.ID) })
	return 2*left > len(c.Topology.PD)
}

// hasLostData reports whether a member of a resumed PD has no data, so that the others would refuse
// it.
func (c *Cluster) hasLostData(member uint64) bool {
	return c.Topology.Cluster != 0 && !c.options.rebuilds() && !hasData(c.options.Dir, daemon.RolePD, member)
}

// resumePD checks that PD can start. For a rebuild, it moves the members' directories away.
func (c *Cluster) resumePD(earlier daemon.Topology) error {
	o := c.options
	var membersVersion uint64
	for _, at := range earlier.Stores {
		// The file is missing while the member list has version 0.
		cached, _ := daemon.ReadTopology(filepath.Join(o.Dir, daemon.RoleStore.NodeName(at.ID), daemon.TopologyCacheFile))
		membersVersion = max(membersVersion, cached.Version)
	}
	next := pd.NextRebuild(earlier.Cluster, membersVersion)
	switch {
	case !o.rebuilds() && c.hasPDMajority():
		return nil
	case !o.rebuilds():
		return fmt.Errorf("PD has lost its data in %s: rebuild it from the stores by adding -rebuild=%s", o.Dir, next)
	case o.Rebuild != next:
		return fmt.Errorf("-rebuild=%s is finished or for another cluster: omit the flag, or use -rebuild=%s if PD's "+
			"data is lost", o.Rebuild, next)
	}
	return c.movePDAside()
}

// movePDAside moves the directories of PD's members into a new one. They are kept, in case the
// rebuild was a mistake.
func (c *Cluster) movePDAside() error {
	o := c.options
	aside := ""
	for _, at := range c.Topology.PD {
		name := daemon.RolePD.NodeName(at.ID)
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
func (c *Cluster) resumeStore(at *daemon.NodeAddrs, id uint64) error {
	o := c.options
	name := daemon.RoleStore.NodeName(id)
	problem := ""
	switch {
	case !hasData(o.Dir, daemon.RoleStore, id):
		problem = "has lost its data"
		c.degraded = true
	case daemon.IsRemoved(filepath.Join(o.Dir, name)):
		problem = "was removed"
	}
	if problem != "" {
		id += replacementStep
		fmt.Fprintf(o.Out, "%s %s; starting %s in its place\n", name, problem, daemon.RoleStore.NodeName(id))
	}
	if id == at.ID {
		return nil
	}
	// PD still lists the usual ports for the lost store, which must not seem to respond.
	var err error
	*at, err = reserveNode(o.Host, 0, daemon.RoleStore, id)
	return err
}

// withLocalRemedy replaces the remedy in a message about a damaged node by the remedy for the local
// cluster in dir, whose nodes are not started one by one. It returns other messages unchanged.
func withLocalRemedy(message, dir string, role daemon.Role, id uint64) string {
	description, _, isDamage := strings.Cut(message, daemon.RemedyIntro)
	if !isDamage {
		return message
	}
	remedy := fmt.Sprintf("stop `ordeal up`, move %s away, start `ordeal up` again, wait until "+
		"`ordeal ctl -data=%[2]s stores` lists the new store, and run `ordeal ctl -data=%[2]s decommission %[3]d`",
		filepath.Join(dir, role.NodeName(id)), dir, id)
	if role == daemon.RolePD {
		remedy = fmt.Sprintf("stop `ordeal up`, move the directories of all PD members out of %s, and start "+
			"`ordeal up` again, which prints the flag that rebuilds PD from the stores", dir)
	}
	return description + daemon.RemedyIntro + remedy
}
