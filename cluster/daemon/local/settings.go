package local

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/live"
	"ordeal/internal/setting"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// settingsPollInterval is the pause between two attempts to apply the settings.
const settingsPollInterval = 100 * time.Millisecond

// errVersionNotRaised indicates that the cluster still refuses some requests, such as changes of its
// settings. Even a new cluster starts at the oldest version, until all nodes have reported to PD.
var errVersionNotRaised = errors.New("PD has not raised the cluster version yet; see `ordeal ctl version`")

// applySettings applies Options.Changes, and adopts the cluster's number of replicas. It tries for
// progressInterval, because PD may have no leader yet, or may be about to raise the cluster version.
func (c *Cluster) applySettings(remote *live.Remote) error {
	return remote.Do(cluster.SetupNode, "apply settings", func(p world.Proc) error {
		deadline := p.Now().Add(progressInterval)
		for {
			err := c.changeSettings(remote.Client(p))
			if err == nil || p.Now() >= deadline {
				return err
			}
			p.Sleep(settingsPollInterval)
		}
	})
}

// changeSettings makes one attempt for applySettings, and reports each setting that it changes.
func (c *Cluster) changeSettings(client *kvclient.Client) error {
	before, provisional, err := client.Settings(nil)
	if errors.Is(err, kvclient.ErrNoSettings) {
		return nil // Options.Program is an older build, in which the flags apply
	}
	if err != nil {
		return err
	}
	combined := maps.Clone(before)
	maps.Copy(combined, c.options.Changes)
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
	if _, _, err := client.Settings(changes); err != nil {
		return err
	}
	for _, name := range changes.Names() {
		fmt.Fprintf(c.options.Out, "changed %s from %s to %s\n", name, before[name], changes[name])
	}
	c.replicas.Store(int64(wanted.Replicas))
	return nil
}

// isVersionHeld reports whether an administrator holds the cluster version. It returns false if PD does
// not respond.
func isVersionHeld(client *kvclient.Client) bool {
	versions, _ := client.Versions()
	return versions.GetCluster().GetHeld()
}

// reportUnapplied tells the user that the given settings were not applied.
func (c *Cluster) reportUnapplied(changes setting.Values) {
	for _, name := range changes.Names() {
		fmt.Fprintf(c.options.Out, "the cluster keeps its value of %s; `ordeal ctl settings` changes it\n", name)
	}
}
