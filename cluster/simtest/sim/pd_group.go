package sim

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/cluster"
	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/restart"
	"ordeal/pd"
	"ordeal/world"
)

// pdGroup is the component of [Sim] that creates the PD members and tracks their membership. It
// keeps Config.PDNodes equal to the current members. Replacements are in pd_replacement.go, and
// removals in pd_removal.go.
type pdGroup struct {
	sim *Sim
	// pds holds the latest incarnation of every member ever created, including removed ones. The
	// member with node ID n has the index n-cluster.PDNode.
	pds []*pd.Member
	// pdDisks holds the disk of each element of pds.
	pdDisks []*simdisk.Disk
	// fencedPDs holds the members that have lost their disks. The members themselves are not told.
	fencedPDs map[world.NodeID]bool
	// pdReplacement is the member replacement in progress, or nil.
	pdReplacement *memberReplacement
	// retired lists the removed members that have kept their disks.
	retired []world.NodeID
	// pendingPDRemovals lists the members whose removal was requested and may still take effect.
	pendingPDRemovals []world.NodeID
	// pdRebuild is the latest rebuild of PD; see LosePD.
	pdRebuild pd.Rebuild
	// rebuiltPDs lists the members that take part in pdRebuild.
	rebuiltPDs []world.NodeID
}

// addPD adds and starts a PD member, whose ID must follow that of the last member created. If join
// is true, the member joins the running members. Otherwise it is one of the initial members.
func (g *pdGroup) addPD(id world.NodeID, join bool) error {
	disk := g.sim.newDisk(id, &g.sim.cfg.PD.Events.Bus)
	g.pds = append(g.pds, nil) // set by onPDStarted
	g.pdDisks = append(g.pdDisks, disk)
	first := g.sim.cfg
	first.PD.Join = join
	return g.sim.World.AddNode(cluster.NewNode(cluster.NodeSpec{
		ID:      id,
		Disk:    disk,
		Config:  func(world.NodeID) cluster.Config { return g.memberConfig(id, first) },
		Opened:  func(inc cluster.Incarnation) { g.onPDOpened(id, inc) },
		Started: func(inc cluster.Incarnation) world.Actor { return g.onPDStarted(id, inc) },
	}))
}

// memberConfig returns the settings of a member's next incarnation, given those of its first.
func (g *pdGroup) memberConfig(id world.NodeID, cfg cluster.Config) cluster.Config {
	rebuilt := slices.Contains(g.rebuiltPDs, id)
	if rebuilt {
		cfg.PD.Rebuild = g.pdRebuild
		cfg.PD.Join = false
		cfg.PDNodes = g.sim.cfg.PDIDs()
	}
	if cfg.Store.Txn || rebuilt {
		// Locks expire by timestamp, and timestamps would stall for hours if a previous leader's
		// clock had been ahead. A rebuilt PD runs on new machines.
		cfg.PD.ClockOrigin -= g.sim.World.ClockAhead(id)
	}
	return g.sim.withChanges(id, cfg.ForNode(id))
}

// onPDOpened starts to observe the disk of a member that is starting.
func (g *pdGroup) onPDOpened(id world.NodeID, inc cluster.Incarnation) {
	cfg := inc.Config.PD
	g.sim.watchCrashStates(id, inc.Engine, &cfg.Events.Bus, func(engine.Footprint) (*restart.Twin, error) {
		return pd.LoadInert(cfg, world.Addr{Node: id}, inc.Engine)
	})
}

// onPDStarted records a member's new incarnation. If anything observes the responses of leaders, it
// returns a watchedPD.
func (g *pdGroup) onPDStarted(id world.NodeID, inc cluster.Incarnation) world.Actor {
	g.pds[id-cluster.PDNode] = inc.Member
	if !event.HasSubscribers(&inc.Config.PD.Events.LeaderReplied) {
		return inc.Actor
	}
	return &watchedPD{Member: inc.Member, c: g.sim, id: id, pending: map[world.CallID]pendingRequest{}}
}

// clusterID returns the cluster's ID, or 0 if no member knows it yet.
func (g *pdGroup) clusterID() (id uint64) {
	for _, m := range g.pds {
		id = cmp.Or(id, m.ClusterID())
	}
	return id
}

// createdPDs returns the nodes of all members ever created, in ascending order.
func (g *pdGroup) createdPDs() []world.NodeID {
	nodes := make([]world.NodeID, len(g.pds))
	for i := range nodes {
		nodes[i] = cluster.PDNode + world.NodeID(i)
	}
	return nodes
}

// pdDisk returns the disk of a PD member, or nil if n never was one.
func (g *pdGroup) pdDisk(n world.NodeID) *simdisk.Disk {
	if n < cluster.PDNode || int(n-cluster.PDNode) >= len(g.pdDisks) {
		return nil
	}
	return g.pdDisks[n-cluster.PDNode]
}

// PDs returns the PD nodes in ascending order. It first records the removals that have completed.
func (g *pdGroup) PDs() []world.NodeID {
	g.recordCompletedRemovals()
	return g.sim.cfg.PDIDs()
}

// PD returns the current PD leader, or the first member if there is no leader.
func (g *pdGroup) PD() *pd.Member {
	n := cmp.Or(g.PDLeader(), cluster.PDNode)
	return g.pds[n-cluster.PDNode]
}

// IsFenced reports whether a PD member has lost its disk and no longer participates.
func (g *pdGroup) IsFenced(n world.NodeID) bool { return g.fencedPDs[n] }

// PDMember returns the current incarnation of a PD member, or nil if it is down.
func (g *pdGroup) PDMember(n world.NodeID) *pd.Member {
	if !g.sim.World.Up(n) {
		return nil
	}
	return g.pds[n-cluster.PDNode]
}

// PDReserved returns the result of [pd.Member.Reserved] for a running member. It suspends the
// faults of the member's disk, because an observer's reads must not fail.
func (g *pdGroup) PDReserved(n world.NodeID) (id uint64, ms int64) {
	g.sim.disk(n).WithoutFaults(func() { id, ms = g.PDMember(n).Reserved() })
	return id, ms
}

// PDLeader implements target.PDMembers. It returns the running member that leads in the highest
// term, or 0 if none leads.
func (g *pdGroup) PDLeader() world.NodeID {
	var leader world.NodeID
	var term uint64
	for i, m := range g.pds {
		n := cluster.PDNode + world.NodeID(i)
		if g.sim.World.Up(n) && m.Term() > term { // a deposed leader may not know it yet
			leader = n
			term = m.Term()
		}
	}
	return leader
}

// pdMembersLeaderFirst returns the addresses of the PD members, with the leader first.
func (g *pdGroup) pdMembersLeaderFirst() []world.Addr {
	all := g.sim.cfg.PDAddrs()
	if i := slices.Index(all, world.Addr{Node: g.PDLeader()}); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	return all
}

// WipePD implements target.Losses. It refuses, with a reason, if PD's membership is changing or
// the members that keep their disks would not be a majority.
func (g *pdGroup) WipePD(n world.NodeID) (reason string, err error) {
	all := g.PDs()
	if g.pdReplacement != nil {
		return "a member replacement is in progress and needs the other members", nil
	}
	if len(g.pendingPDRemovals) > 0 {
		return "a member removal is pending", nil
	}
	left := len(all) - len(g.fencedPDs) - 1
	if g.fencedPDs[n] || left <= len(all)/2 {
		return fmt.Sprintf("too few PD members would remain: %d members, of which %d have lost their disks",
			len(all), len(g.fencedPDs)), nil
	}
	if err := g.sim.wipe(n); err != nil {
		return "", err
	}
	g.fencedPDs[n] = true
	if w := g.sim.watcher; w != nil && w.KeptDown(n) {
		return "", nil
	}
	return "", g.sim.Restart(n)
}

// LosePD powers off all PD members and wipes their disks, except for the member spared, which may
// be 0. Once restarted, the wiped members rebuild PD. The spared member keeps its data and its
// settings.
func (g *pdGroup) LosePD(spared world.NodeID) error {
	g.pdRebuild = pd.NextRebuild(g.clusterID(), g.PD().Members().GetVersion())
	members := slices.Clone(g.PDs())
	g.rebuiltPDs = slices.DeleteFunc(members, func(n world.NodeID) bool { return n == spared })
	for _, n := range g.rebuiltPDs {
		g.sim.omitFlags(n)
		delete(g.fencedPDs, n)
		if err := g.sim.wipe(n); err != nil {
			return err
		}
	}
	if spared == 0 {
		return nil
	}
	_, err := g.sim.Crash(spared)
	return err
}
