package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"time"

	"ordeal/internal/kv/setting"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
)

// A node's tunables give only the first values of the cluster's settings; see pd.Settings. This
// file notifies the operator when a node's own value is not the one in effect.

const (
	// settingsInterval is the interval at which a node compares its own values with the cluster's.
	settingsInterval = time.Second
	// ownParameter makes tunablesPath return the node's own values instead of those in effect.
	ownParameter = "own"
)

// clusterSettings returns the settings of the cluster that this node knows, which may be none.
func (n *node) clusterSettings(ctx context.Context) (setting.Values, error) {
	var values setting.Values
	err := n.inspect(ctx, func(s *store.Store, m *pd.Member) {
		switch {
		case m == nil:
			applied, _ := s.Settings()
			values = applied.Fields().Values()
		case m.Leads():
			values = m.Settings().Values()
		default:
			values = m.StoredSettings()
		}
	})
	if err != nil {
		return nil, err
	}
	return values, nil
}

// serveTunables serves tunablesPath.
func (n *node) serveTunables(w http.ResponseWriter, r *http.Request) {
	values := Tunables(n.ClusterConfig(), n.Role)
	if !r.URL.Query().Has(ownParameter) {
		inEffect, err := n.clusterSettings(r.Context())
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		maps.Copy(values, inEffect)
	}
	writeJSON(w, values)
}

// watchSettings logs each value of the cluster that replaces one of the node's own. The record is a
// warning unless the node's value is the default.
func (n *node) watchSettings(p world.Proc) {
	own := Tunables(n.ClusterConfig(), n.Role)
	defaults := pd.DefaultSettings().Values()
	last := maps.Clone(own)
	for {
		p.Sleep(settingsInterval)
		current, _ := n.clusterSettings(context.Background()) // after an error, the next round retries
		for _, name := range current.Differing(last).Differing(own).Names() {
			level := slog.LevelWarn
			if own[name] == defaults[name] {
				level = slog.LevelInfo
			}
			n.log.Log(context.Background(), level,
				"using the cluster's value of a setting; `ordeal ctl settings` changes it",
				"setting", name, "cluster", current[name], "own", own[name])
		}
		maps.Copy(last, current)
	}
}

// OverriddenSettings describes each value that a reachable node was given for a setting of the
// cluster, and that differs from the one in effect. It omits default values.
func (c *StatusClient) OverriddenSettings(ctx context.Context, nodes Topology, inEffect setting.Values) (notes []string) {
	all := slices.Concat(nodes.PD, nodes.Stores)
	reports := fetchFromEach[setting.Values](ctx, c, all, tunablesPath+"?"+ownParameter)
	defaults := pd.DefaultSettings().Values()
	for i, own := range reports {
		role := RolePD
		if i >= len(nodes.PD) {
			role = RoleStore
		}
		for _, name := range own.Differing(defaults).Differing(inEffect).Names() {
			notes = append(notes, fmt.Sprintf("%s was started with %s=%s, but the cluster has %s. "+
				"Remove it from the node's settings, or use `ordeal ctl settings`.",
				role.NodeName(all[i].ID), name, own[name], inEffect[name]))
		}
	}
	return notes
}

// CheckWithStores returns an error for each reachable store whose own settings do not work with the given
// ones of the cluster.
func (c *StatusClient) CheckWithStores(ctx context.Context, stores []NodeAddrs, shared setting.Values) (errs []error) {
	for i, own := range fetchFromEach[setting.Values](ctx, c, stores, tunablesPath+"?"+ownParameter) {
		if err := CheckTogether(own, shared); own != nil && err != nil {
			errs = append(errs, fmt.Errorf("the settings do not suit store %d: %w", stores[i].ID, err))
		}
	}
	return errs
}
