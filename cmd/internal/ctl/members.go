package ctl

import (
	"slices"
	"strings"

	"ordeal/cluster/daemon"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
)

// memberView is the JSON representation of a PD member.
type memberView struct {
	// ID is the number in the member's name, such as 3 for pd3.
	ID uint64 `json:"id"`
	// Leader is true for PD's current leader.
	Leader bool `json:"leader"`
	// Learner is true while the member is catching up and cannot vote.
	Learner bool `json:"learner"`
	// Peers is the address at which other nodes reach the member.
	Peers string `json:"peers"`
	// Clients is the address at which clients reach the member.
	Clients string `json:"clients"`
	// Versions are the cluster versions that the member supports, or zero if they are unknown.
	Versions version.Range `json:"versions"`
}

// role returns the text of the column "role", which shows a learner as "joining".
func (v memberView) role() string {
	switch {
	case v.Leader:
		return "leader"
	case v.Learner:
		return "joining"
	}
	return "follower"
}

// members prints PD's members. It works even if PD has no leader, but then omits their versions.
func members(inv *invocation, _ []string) error {
	all, leader, err := inv.kv.PDMembers()
	if err != nil {
		return err
	}
	var versions *ordealpb.VersionsResponse
	if leader != 0 {
		// Only the leader knows the versions, but the list is most needed when PD has no quorum.
		versions, _ = inv.kv.Versions()
	}

	views := make([]memberView, len(all))
	for i, node := range all {
		id := daemon.PDMemberID(node)
		at := xslices.Find(inv.Topology.PD, func(at daemon.NodeAddrs) bool { return at.ID == id })
		isNode := func(m *ordealpb.PDMember) bool { return m.GetId() == node }
		member := xslices.Find(inv.kv.LatestPDMembers().GetMembers(), isNode)
		views[i] = memberView{
			ID:       id,
			Leader:   node == leader,
			Learner:  member.GetLearner(),
			Peers:    at.Peers,
			Clients:  at.Clients,
			Versions: wire.ReportedVersions(versions.GetMembers(), node),
		}
	}
	return printTable(inv, views, []any{"member", "role", "clients", "nodes", "versions"},
		func(v memberView) []any {
			return []any{daemon.RolePD.NodeName(v.ID), v.role(), v.Clients, v.Peers, v.Versions}
		})
}

// removeMember removes the PD member with the given name (such as pd3) or number.
func removeMember(inv *invocation, args []string) error {
	id, err := parseID("member", strings.TrimPrefix(args[0], string(daemon.RolePD)))
	if err != nil {
		return err
	}
	all, _, err := inv.kv.PDMembers()
	if err != nil {
		return err
	}
	node := uint64(daemon.PDNode(id))
	if !slices.Contains(all, node) {
		return negativef("member %s not found", daemon.RolePD.NodeName(id))
	}
	if err := inv.confirmMemberRemoval(id); err != nil {
		return err
	}
	err = inv.kv.RemovePDMember(node)
	return inv.confirm(err)
}
