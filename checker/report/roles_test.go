package report

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// roleTime returns a time in whole seconds.
func roleTime(seconds int) world.Time { return world.Time(time.Duration(seconds) * time.Second) }

// formatRoles returns a line for each role. An open one ends at 99 s.
func formatRoles(roles []Role) []string {
	return xslices.Map(roles, func(r Role) string {
		return fmt.Sprintf("s%d %s %v-%v", r.Node, r.Kind, r.From.Seconds(), min(r.To.Seconds(), 99))
	})
}

func TestKilledNodeDoesNotLead(t *testing.T) {
	t.Parallel()
	var log RoleLog
	log.Set(roleTime(1), Role{Region: 1, Node: 1, Kind: Leading})
	log.Set(roleTime(2), Role{Region: 1, Node: 1, Kind: Leading})
	// The polls list s1 as the leader until it has a successor.
	log.Set(roleTime(5), Role{Region: 1, Node: 1, Kind: Following})
	log.Set(roleTime(5), Role{Region: 1, Node: 2, Kind: Leading})
	kill := world.FaultRecord{Impairments: []world.Impairment{{Kind: world.NodeDown, Node: 1, FromS: 3, ToS: 7}}}
	d := Data{RegionHistory: RegionHistory{Roles: log.Roles()}, Faults: []world.FaultRecord{kill}}
	d.ReconcileRoles()
	require.Equal(t, []string{"s1 leader 1-3", "s2 leader 5-99", "s1 follower 7-99"}, formatRoles(d.Roles))
	require.Equal(t, []Leader{
		{Region: 1, Store: 1, From: roleTime(1)},
		{Region: 1, From: roleTime(3)},
		{Region: 1, Store: 2, From: roleTime(5)},
	}, d.Leaders)
}

func TestOnlyTermsDeposeALeader(t *testing.T) {
	t.Parallel()
	for terms, want := range map[[2]uint64][]string{
		{5, 6}: {"s1 leader 1-2", "s1 deposed leader 2-4", "s2 leader 2-99"},
		{0, 0}: {"s1 leader 1-4", "s2 leader 2-99"},
	} {
		var log RoleLog
		log.Set(roleTime(1), Role{Region: 1, Node: 1, Kind: Leading, Term: terms[0]})
		log.Set(roleTime(2), Role{Region: 1, Node: 2, Kind: Leading, Term: terms[1]})
		log.EndNode(roleTime(4), 1)
		d := Data{RegionHistory: RegionHistory{Roles: log.Roles()}}
		d.ReconcileRoles()
		require.Equal(t, want, formatRoles(d.Roles))
		require.Len(t, d.Leaders, 2)
	}
}

func TestSplitDeposesALeaderOnlyForTheKeysThatMove(t *testing.T) {
	t.Parallel()
	var log RoleLog
	log.Set(roleTime(1), Role{Region: 1, Node: 1, Kind: Leading, Term: 9, Version: 1})
	log.Set(roleTime(2), Role{Region: 2, Node: 2, Kind: Leading, Term: 6, Version: 2, Keys: world.KeyRange{Start: "m"}})
	d := Data{RegionHistory: RegionHistory{Roles: log.Roles()}}
	d.ReconcileRoles()
	require.Equal(t, []string{"s1 leader 1-99"}, formatRoles(d.RolesOfKey("a")))
	require.Equal(t, []string{"s1 leader 1-2", "s1 deposed leader 2-99", "s2 leader 2-99"}, formatRoles(d.RolesOfKey("z")))
}

func TestKeysOfSeveralRegionsHaveOnlyLeaders(t *testing.T) {
	t.Parallel()
	var log RoleLog
	left, right := world.KeyRange{End: "m"}, world.KeyRange{Start: "m"}
	log.Set(roleTime(1), Role{Region: 1, Node: 1, Kind: Leading, Keys: left})
	log.Set(roleTime(2), Role{Region: 1, Node: 2, Kind: Following, Keys: left})
	log.Set(roleTime(3), Role{Region: 2, Node: 2, Kind: Leading, Keys: right})
	d := Data{RegionHistory: RegionHistory{Roles: log.Roles()}}
	d.ReconcileRoles()
	require.Equal(t, []string{"s1 leader 1-99", "s2 follower 2-99"}, formatRoles(d.rolesOfKeys([]string{"a", "b"})))
	require.Equal(t, []string{"s1 leader 1-99", "s2 leader 3-99"}, formatRoles(d.rolesOfKeys([]string{"a", "z"})))
}
