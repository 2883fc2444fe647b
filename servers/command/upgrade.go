package command

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/internal/build"
	"ordeal/servers/internal/machines"
	"ordeal/simproc/toolchain"
)

// upgradeFlag is the flag that names the new version.
const upgradeFlag = "upgrade-to"

// upgradesToExecutable reports whether -upgrade-to is what -bin would be, rather than a version of
// the source. That can be a directory for a system that is not built from source.
func (c *command) upgradesToExecutable() bool {
	info, err := os.Stat(c.upgradeTo)
	if err != nil || !build.IsPath(c.upgradeTo) {
		return false
	}
	b, ok := c.Adapter.(servers.Builder)
	if !ok || !info.IsDir() {
		return true
	}
	_, err = b.Programs(c.upgradeTo)
	return errors.Is(err, servers.ErrNoVersions)
}

// fetchUpgrade is like fetch for the version of -upgrade-to, and sets c.Upgrade. The old version
// must have been fetched.
func (c *command) fetchUpgrade(forSimulation bool) error {
	next := source{version: c.upgradeTo}
	if c.upgradesToExecutable() {
		next = source{bin: c.upgradeTo}
	}
	settings, err := c.fetchSource(&next, forSimulation)
	if err != nil {
		return fmt.Errorf("-%s=%s: %w", upgradeFlag, c.upgradeTo, err)
	}
	// An executable that Ordeal has not built may be unable to run in simulated time.
	if next.bin != "" && forSimulation && !c.DryRun {
		if err := toolchain.Check(settings.Bin); err != nil {
			return fmt.Errorf("-%s=%s: %w", upgradeFlag, c.upgradeTo, err)
		}
	}
	if settings.Bin == c.Settings.Bin && !c.DryRun {
		fmt.Fprintf(c.status, "warning: -%s=%s is also the old version; select another with SYSTEM@OLD or -bin\n",
			upgradeFlag, c.upgradeTo)
	}

	c.upgradeTo = cmp.Or(next.version, settings.Bin)
	from := build.VersionName(cmp.Or(c.version, c.bin))
	c.Upgrade = &machines.Upgrade{
		From:     cmp.Or(from, "the old version"),
		To:       build.VersionName(c.upgradeTo),
		Settings: settings,
	}
	// A process ignores armed failpoints that it does not have.
	c.Settings.Failpoints = xslices.SortedSet(slices.Concat(c.Settings.Failpoints, settings.Failpoints))
	return nil
}

// enableUpgrades records the resolved value of -upgrade-to for replays, and adds the upgrade to the
// requested faults. A replay and a given schedule keep their faults.
func (c *command) enableUpgrades(d *cli.Command) {
	if c.Upgrade == nil {
		return
	}
	d.Options[upgradeFlag] = c.upgradeTo
	// A selection that starts with "all" already includes the upgrade.
	families := strings.Split(strings.ReplaceAll(d.Nemesis, " ", ""), ",")
	switch {
	case d.ReplayPath != "" || d.Schedule != "" || slices.Contains(families, machines.UpgradeVariant):
	case families[0] == "none":
		d.Nemesis = machines.UpgradeVariant
	case families[0] != runs.DefaultNemesis && families[0] != cli.ListValue:
		d.Nemesis += "," + machines.UpgradeVariant
	}
}
