package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/world"
)

// A node with an empty directory may be new, or may have lost its data, including its votes. It
// therefore takes part only once PD has admitted it. The procs in this file request the admission,
// and stop the node with a remedy if PD refuses it.

const (
	// joinPause is the time between two attempts to join.
	joinPause = time.Second
	// admissionLogInterval is the time between two warnings of a node that is not admitted yet.
	admissionLogInterval = 5 * time.Second
)

// join adds this node to PD's members if necessary, retrying until it succeeds or is refused. It
// runs as a proc. A build that does not support the cluster version stops the node.
func (n *node) join(p world.Proc) {
	c := n.client(p, kvclient.Options{CallTimeout: discoveryTimeout / 2, OpTimeout: discoveryTimeout})
	for {
		err := n.addSelf(c)
		if errors.Is(err, version.ErrIncompatible) {
			n.stopIncompatible(err)
			return
		}
		if err != nil {
			n.log.Warn("failed to join PD; will retry", "error", err)
			p.Sleep(joinPause)
			continue
		}
		n.log.Info("joined", "what", "added to PD as a learner; will become a voter after catching up")
		return
	}
}

// addSelf adds this node to PD's members, if its build supports the cluster version. Otherwise it
// would remain a learner that blocks all other membership changes.
func (n *node) addSelf(c *kvclient.Client) error {
	versions, err := c.Versions()
	if err != nil {
		return err
	}
	if err := checkClusterVersion(versions); err != nil {
		return err
	}
	return c.AddPDMember(uint64(n.id()), n.Advertise, n.AdvertiseClients)
}

// checkAdmitted returns an error if the PD member waits for others to register its directory.
func checkAdmitted(m *pd.Member) error {
	awaited := m.AwaitedMembers()
	if len(awaited) == 0 {
		return nil
	}
	return fmt.Errorf("the member began with an empty directory, and waits for %s to confirm that it is new: "+
		"start them. If its -pd or -rebuild has differed from theirs, correct that and empty the directory again. "+
		"If it has lost its data, remove it, and add a member with a new ID",
		xslices.Join(awaited, " and ", wire.PDMemberName))
}

// reportAdmission logs a warning periodically while this PD member waits for its admission.
func (n *node) reportAdmission(p world.Proc) {
	for {
		p.Sleep(admissionLogInterval)
		var waiting error
		err := n.inspect(context.Background(), func(_ *store.Store, m *pd.Member) { waiting = checkAdmitted(m) })
		if waiting != nil {
			n.log.Warn("not voting", "reason", waiting)
		} else if err == nil {
			return
		}
	}
}

// stopAsFenced makes Run return, because this PD member may have lost its votes.
func (n *node) stopAsFenced() {
	n.stopIncompatible(fmt.Errorf("%s cannot use %s: %w. If its former directory exists, correct -data%s%s",
		n.name(), n.Data, pd.ErrDiskRefused, RemedyIntro, n.replacement()))
}

// checkVoter returns an error unless the PD member is a voter.
func checkVoter(m *pd.Member, id world.NodeID) error {
	if m.Fenced() {
		return errors.New("PD member was removed, or has lost its data")
	}
	if err := checkAdmitted(m); err != nil {
		return err
	}
	if m.IsRejoining() {
		return errors.New("PD member waits for other nodes to confirm that its data is no older copy")
	}
	isVoter := func(one *ordealpb.PDMember) bool { return one.GetId() == uint64(id) && !one.GetLearner() }
	if slices.ContainsFunc(m.Members().GetMembers(), isVoter) {
		return nil
	}
	return errors.New("PD member has not caught up yet")
}

// checkIDUnused returns an error if PD lists this store's ID with another disk.
func (n *node) checkIDUnused(c *kvclient.Client) error {
	all, _ := c.Stores() // the caller retries
	registered := xslices.Find(all, func(s *metapb.Store) bool { return s.GetId() == n.ID })
	hasOtherDisk := func(s *store.Store) bool { return !s.HasDiskOf(registered) }
	if registered == nil || !n.storeSatisfies(hasOtherDisk) {
		return nil
	}
	if registered.GetState() == metapb.StoreState_Tombstone {
		return fmt.Errorf("store %d was removed from the cluster, and its ID cannot be used again: "+
			"start a store with an unused ID and an empty data directory instead", n.ID)
	}
	return fmt.Errorf("the cluster already has a store %d, whose data is not in %s: correct -data or -id. "+
		"If that data is lost, %s", n.ID, n.Data, n.replacement())
}

// checkSameAPI returns an error if PD lists stores with another API than that of this new store.
func (n *node) checkSameAPI(c *kvclient.Client) error {
	stores, _ := c.Stores() // after an error, the caller retries
	for _, s := range stores {
		if api := cmp.Or(region.Label(s, region.APILabel), region.APIRaw); api != n.API {
			return fmt.Errorf("the store was started with -api=%s, but the cluster serves the %s API: "+
				"start it with -api=%[2]s and an empty data directory", n.API, api)
		}
	}
	return nil
}

// awaitAdmission stops a new store if PD refuses its ID or its version. PD cannot send the refusal,
// because it learns only the addresses of registered stores. A store of another version runs until
// PD has its report, so that doctor can show the refusal.
func (n *node) awaitAdmission(p world.Proc) {
	c := n.client(p, kvclient.Options{CallTimeout: discoveryInterval, OpTimeout: discoveryTimeout})
	nextWarning := p.Now().Add(admissionLogInterval)
	reason := errors.New("PD is unreachable or empty; see `ordeal ctl doctor`")
	for ; n.instance.World.ClusterID() == 0; p.Sleep(discoveryInterval) {
		if err := n.checkIDUnused(c); err != nil {
			n.stopIncompatible(err)
			return
		}
		if p.Now() >= nextWarning {
			n.log.Warn("not admitted; will retry", "reason", reason)
			nextWarning = p.Now().Add(admissionLogInterval)
		}
		versions, err := c.Versions()
		if err != nil || !wire.ReportedVersions(versions.GetStores(), n.ID).IsValid() {
			continue
		}
		if err := errors.Join(checkClusterVersion(versions), n.checkSameAPI(c)); err != nil {
			n.stopIncompatible(err)
			return
		}
		mayRise, err := checkStoreID(n.ID, versions)
		if !mayRise {
			n.stopIncompatible(err)
			return
		}
		reason = cmp.Or(err, reason)
	}
}
