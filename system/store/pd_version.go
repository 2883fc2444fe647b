package store

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
)

// A store reports the versions that its build supports to PD, which decides the cluster version.
// Every packet from PD or from another store carries the cluster version that its sender knows, and
// the receiver records a higher version before it handles the packet. A store's disk preserves the
// order of writes, so it never holds an entry or a snapshot of a version that it has not recorded,
// even if the store has not heard from PD.

// ClusterVersion returns the highest cluster version that the store has learned, or 0 if it has not
// joined a cluster yet. The store may propose and write the formats of that version.
func (s *Store) ClusterVersion() version.Version {
	return version.Version(s.pd.ident.GetClusterVersion())
}

// checkDiskVersion returns an error if the store's build does not support the version of its disk.
func (s *pdClient) checkDiskVersion() error {
	if s.store().ClusterVersion() == 0 {
		return nil
	}
	return s.cfg.Versions.Check(fmt.Sprintf("the disk of store %d", s.cfg.StoreID), s.store().ClusterVersion())
}

// adoptVersion records the cluster version in a packet, if it is new. It stops the store if the
// store's build is too old for that version.
func (s *pdClient) adoptVersion(pkt *ordealpb.StorePacket) {
	v := version.Version(pkt.GetClusterVersion())
	// A store that was not admitted may still join another cluster. A version below the supported
	// ones may come from a sender that lags behind, so only PD can tell that this build is too new.
	if v <= s.store().ClusterVersion() || v < s.cfg.Versions.Oldest || !s.store().isAdmitted() {
		return
	}
	wire.Stop(s.cfg.Versions.Check("the cluster", v))
	event.Publish(&s.cfg.Events.VersionAdopted, event.VersionAdopted{Store: s.id(), Old: s.store().ClusterVersion(), New: v})
	id := proto.CloneOf(s.ident)
	id.ClusterVersion = uint32(v)
	s.saveIdent(id)
}

// stopIfIncompatible stops the store if PD has refused its registration because of its versions.
// A new store whose ID needs a later version tries again instead, since even a new cluster begins
// at the oldest version.
func (s *pdClient) stopIfIncompatible(refusal *pdpb.Error) {
	awaitsVersion := !s.store().isAdmitted() && wire.OldestVersionForStore(s.cfg.StoreID) > version.Oldest
	if refusal.GetType() == pdpb.ErrorType_INCOMPATIBLE_VERSION && !awaitsVersion {
		wire.Stop(version.Refusal(refusal.GetMessage()))
	}
}

// versionReport returns the store's report for PD.
//
// The report omits the versions at which other nodes cannot address this store, so that every build
// of PD refuses the store at those.
func (s *pdClient) versionReport() *ordealpb.NodeVersions {
	supported := s.cfg.Versions
	supported.Oldest = max(supported.Oldest, wire.OldestVersionForStore(s.cfg.StoreID))
	report := wire.ReportVersions(supported, s.store().ClusterVersion())
	report.ProposedSettings = s.store().proposedSettings()
	return report
}
