package ctl

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/cluster"
	"ordeal/cluster/daemon"
	"ordeal/harness/runs"
	"ordeal/internal/kv/setting"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd"
)

// settings changes the settings of the cluster that args give a value, all at once. It prints the
// settings that args name, or all of them.
func settings(inv *invocation, args []string) error {
	var names []string
	changes := setting.Values{}
	for _, arg := range args {
		name, value, isChange := strings.Cut(arg, "=")
		if err := checkSettingName(name); err != nil {
			return err
		}
		if slices.Contains(names, name) {
			return runs.Usagef("setting %s is repeated", name)
		}
		names = append(names, name)
		if !isChange {
			continue
		}
		if advice := setting.ReservedAdvice(name); advice != "" && !isUnusedRule(name, value) {
			return runs.Usagef("%s can only be reset to %s; %s", name, pd.DefaultSettings().Values()[name], advice)
		}
		changes[name] = value
	}
	if err := inv.checkChanges(changes); err != nil {
		return err
	}
	shown, provisional, err := inv.kv.Settings(changes)
	if err != nil {
		return err
	}
	if provisional {
		fmt.Fprintln(inv.Progress,
			"These values are provisional until the cluster version rises; see `ordeal ctl version`.")
	}
	if len(names) > 0 {
		maps.DeleteFunc(shown, func(name, _ string) bool { return !slices.Contains(names, name) })
	} else {
		maps.DeleteFunc(shown, isUnusedRule)
	}
	return inv.print(shown, func() { fmt.Fprintln(inv.Out, shown.Encode()) })
}

// checkChanges returns an error if changes of settings would harm the cluster, or destroy something that
// the user has not confirmed.
func (inv *invocation) checkChanges(changes setting.Values) error {
	if len(changes) == 0 {
		return nil
	}
	if err := daemon.CheckRanges(changes); err != nil {
		return runs.Usagef("%v", err)
	}
	before, _, err := inv.kv.Settings(nil)
	if err != nil {
		return err
	}
	stores, err := inv.kv.Stores()
	if err != nil {
		return err
	}
	after := maps.Clone(before)
	maps.Copy(after, changes)
	// A change is refused only for the conflicts that it adds.
	at := xslices.Map(stores, daemon.StoreAddrs)
	known := xslices.Map(inv.status.CheckWithStores(inv.ctx, at, before), error.Error)
	for _, err := range inv.status.CheckWithStores(inv.ctx, at, after) {
		if !slices.Contains(known, err.Error()) {
			return runs.Usagef("%v", err)
		}
	}
	return inv.requireYes(daemon.Losses(before, changes)...)
}

// isUnusedRule reports whether a setting of the cluster is reserved, and has its default value.
// Earlier builds could store other values, which remain in effect until an operator resets them.
func isUnusedRule(name, value string) bool {
	return setting.ReservedAdvice(name) != "" && value == pd.DefaultSettings().Values()[name]
}

// checkSettingName returns a usage error unless name is a setting of the cluster.
func checkSettingName(name string) error {
	valid := pd.DefaultSettings().Values().Names()
	if slices.Contains(valid, name) {
		return nil
	}
	for _, role := range []daemon.Role{daemon.RoleStore, daemon.RolePD} {
		if _, found := daemon.Tunables(cluster.Config{}, role)[name]; found {
			return runs.Usagef("%s is a setting of each node: restart the node with -set %[1]s=VALUE", name)
		}
	}
	advice := phrase.SuggestOr(name, valid, "`ordeal ctl settings` lists them")
	return runs.Usagef("unknown setting %q %s", name, advice)
}

// settingNotes returns doctor's notes on settings, which do not make a cluster unhealthy. v is nil
// if PD has no leader.
func (inv *invocation) settingNotes(v *daemon.View) []string {
	if v == nil || v.Rebuilding || v.Outdated {
		return nil
	}
	inEffect, provisional, err := inv.kv.Settings(nil)
	if err != nil {
		return nil // the diagnosis covers a PD that has failed or runs an older build
	}
	if provisional {
		return nil // the nodes' own values still matter
	}
	nodes := inv.Topology
	nodes.Stores = xslices.Select(v.Stores, func(s daemon.StoreView) bool { return s.Alive },
		func(s daemon.StoreView) daemon.NodeAddrs { return daemon.NodeAddrs{ID: s.ID, Clients: s.Clients} })
	notes := inv.status.OverriddenSettings(inv.ctx, nodes, inEffect)
	for _, err := range inv.status.CheckWithStores(inv.ctx, nodes.Stores, inEffect) {
		notes = append(notes, err.Error())
	}
	if inEffect[setting.GCLifeTime] == "0s" {
		notes = append(notes, setting.GCLifeTime+" is 0, so old versions remain until a client advances the safe point.")
	}
	return notes
}
