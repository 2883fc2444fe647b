package local

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"ordeal/cluster/daemon"
	"ordeal/cluster/live"
	"ordeal/internal/kv/setting"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/kvclient"
)

// errVersionNotRaised indicates that the cluster still refuses some requests, such as changes of
// its settings. Even a new cluster starts at the oldest version, until it has been bootstrapped and
// all its nodes have reported to PD.
var errVersionNotRaised = errors.New("PD has not bootstrapped the cluster or raised its version yet; " +
	"see `ordeal ctl doctor`")

// Validate returns an error if a node would reject the overrides, or if they need more stores than
// a local cluster has.
func (o Options) Validate() error {
	if n, _ := strconv.Atoi(o.Overrides[setting.Replicas]); n > nodeCount { // CheckAll reports other errors
		return fmt.Errorf("%s = %d: want 1 to %d, the number of stores", setting.Replicas, n, nodeCount)
	}
	overrides := daemon.Overrides{daemon.RoleStore.TickTunable(): tick.String()}
	maps.Copy(overrides, o.Overrides)
	return overrides.CheckAll()
}

// clusterSettings returns those of the overrides that are settings of the cluster.
func (o Options) clusterSettings() setting.Values {
	values := setting.Values{}
	for name := range pd.DefaultSettings().Values() {
		if value, found := o.Overrides[name]; found {
			values[name] = value
		}
	}
	return values
}

// firstReplicas returns the number of replicas with which PD's members start. Unless the overrides
// have one, it is that of the last start, because PD may not have stored the cluster's settings
// yet.
func (c *Cluster) firstReplicas() int64 {
	var earlier struct{ Set daemon.Overrides }
	// Errors are ignored: a new cluster has no such file, and the file is about to be replaced.
	text, _ := os.ReadFile(filepath.Join(c.options.Dir, daemon.RolePD.NodeName(c.Topology.PD[0].ID)+".toml"))
	_ = toml.Unmarshal(text, &earlier)
	given, _ := strconv.ParseInt(cmp.Or(c.options.Overrides[setting.Replicas], earlier.Set[setting.Replicas]), 10, 64)
	return cmp.Or(given, nodeCount)
}

// settings returns the content of the settings file of one node.
func (c *Cluster) settings(role daemon.Role, at daemon.NodeAddrs) map[string]any {
	o := c.options
	name := role.NodeName(at.ID)
	peerAddr := func(n daemon.NodeAddrs) string { return fmt.Sprintf("%d=%s", n.ID, n.Peers) }
	pdMembers := xslices.Map(c.Topology.PD, peerAddr)
	stores := xslices.Map(c.Topology.Stores, peerAddr)
	clients := xslices.Map(c.Topology.PD, func(n daemon.NodeAddrs) string { return n.Clients })
	settings := map[string]any{
		"id":         at.ID,
		"data":       filepath.Join(o.Dir, name),
		"listen":     at.Peers,
		"clients":    at.Clients,
		"pd":         pdMembers,
		"pd-clients": clients,
		"stores":     stores,
		"set":        c.overrides(role),
	}
	if role == daemon.RoleStore && o.API != "" {
		settings["api"] = o.API
	}
	if role == daemon.RolePD && o.rebuilds() {
		settings["rebuild"] = o.Rebuild.String()
	}
	return settings
}

// overrides returns the tunables of the nodes of one role.
func (c *Cluster) overrides(role daemon.Role) daemon.Overrides {
	overrides := daemon.Overrides{role.TickTunable(): tick.String()}
	if role == daemon.RolePD {
		overrides[setting.Replicas] = fmt.Sprint(c.replicas.Load())
		if c.Topology.Cluster == 0 {
			overrides["pd.bootstrap-delay"] = "0s" // resume has found no earlier cluster
		}
	}
	maps.Copy(overrides, c.options.Overrides.ForRole(role))
	return overrides
}

// applySettings applies Options.clusterSettings, and adopts the cluster's number of replicas. It
// tries for progressInterval, because PD may have no leader yet, or may be about to raise the
// cluster version.
func (c *Cluster) applySettings(remote *live.Remote) error {
	return poll(remote, "apply settings", c.changeSettings)
}

// changeSettings makes one attempt for applySettings, and reports each setting that it changes.
func (c *Cluster) changeSettings(client *kvclient.Client) error {
	before, provisional, err := client.Settings(nil)
	if err != nil {
		return err
	}
	combined := maps.Clone(before)
	maps.Copy(combined, c.options.clusterSettings())
	wanted, err := pd.Settings{}.With(combined)
	if err != nil {
		return err
	}

	changes := wanted.Values().Differing(before)
	if provisional {
		if !isVersionHeld(client) {
			return errVersionNotRaised
		}
		c.reportUnapplied(changes)
		replicas, err := strconv.ParseInt(before[setting.Replicas], 10, 64)
		c.replicas.Store(replicas)
		return err
	}
	if losses := daemon.Losses(before, changes); len(losses) > 0 && !c.options.Yes {
		fmt.Fprintf(c.options.Out, "%s\nNo setting of the cluster was changed. Add -yes to do this.\n",
			strings.Join(losses, "\n"))
		changes = nil
		wanted.Replicas, _ = strconv.Atoi(before[setting.Replicas])
	}
	if _, _, err := client.Settings(changes); err != nil {
		return err
	}
	for _, name := range changes.Names() {
		fmt.Fprintf(c.options.Out, "changed %s from %s to %s\n", name, before[name], changes[name])
	}
	c.replicas.Store(int64(wanted.Replicas))
	return nil
}

// isVersionHeld reports whether the cluster version is held. It returns false if PD
// does not respond.
func isVersionHeld(client *kvclient.Client) bool {
	versions, _ := client.Versions()
	return versions.GetCluster().GetHeld()
}

// reportUnapplied prints that the given settings were not applied.
func (c *Cluster) reportUnapplied(changes setting.Values) {
	for _, name := range changes.Names() {
		fmt.Fprintf(c.options.Out, "the cluster keeps its value of %s; `ordeal ctl settings` changes it\n", name)
	}
}
