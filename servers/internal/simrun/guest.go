package simrun

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/servers"
	"ordeal/servers/internal/assembly"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/simulated"
	"ordeal/servers/internal/tuning"
	"ordeal/simproc"
	"ordeal/workloads"
)

// Guest performs one run and exits, if a simulation has started this process. Otherwise it returns
// at once.
func Guest(a servers.Adapter) {
	if os.Getenv(simulated.Variable) == "" {
		return
	}
	// The host reads the outcome from the standard output; see doneLine.
	err := runSimulated(a)
	switch {
	case err == nil:
		fmt.Print(doneLine)
	case runs.IsUsage(err):
		fmt.Println(usagePrefix + err.Error())
	default:
		fmt.Println(err)
	}
	os.Exit(cli.ExitOK)
}

// guestResults holds what the guest passes to the host in addition to its summary.
type guestResults struct {
	// Script holds the calls of a failed run, which the summary's file omits.
	Script *workloads.Script
	// Origin is the time on the world's clock at which the run's own clock started.
	Origin time.Duration
}

// The guest reports its outcome on its standard output. Any other output is the text of an error.
const (
	// doneLine is the last line if the guest has written a summary.
	doneLine = "done\n"
	// usagePrefix precedes a usage error.
	usagePrefix = "usage: "
)

// runSimulated performs the run that this process was started for, in simulated time.
func runSimulated(a servers.Adapter) error {
	b, err := os.ReadFile(planFile)
	if err != nil {
		return err
	}
	var p runPlan
	if err := json.Unmarshal(b, &p); err != nil {
		return err
	}
	if err := tuning.ProtectSecrets(p.ServerSettings); err != nil {
		return runs.Usagef("%w", err)
	}
	host, err := simulated.Join()
	if err != nil {
		return err
	}
	host.Reseed()

	cfg := machines.Config{
		Adapter:      a,
		Settings:     p.ServerSettings,
		Upgrade:      p.Upgrade,
		Nodes:        p.Nodes,
		Timeout:      p.Timeout,
		Election:     p.Election,
		RandomPauses: p.RandomPauses,
		Simulation:   host,
		Disks:        true,
		Clocks:       true,
		Network:      func() (network.Network, error) { return host.Network(), nil },
	}
	c := p.Config
	executor := guestExecutor{system: assembly.New(cfg)}
	c.Wall = true // the clock of this process is the simulated one
	c.Out = reportDir
	c.DataDir = filepath.Join(os.TempDir(), nodesDir) // the host keeps or removes it
	c.LoadKnown = func(c *runs.Config) error { return loadKnown(host, c) }
	c.DeferReport = true // the replay command names the output directory, which must not affect the guest
	// No simulated time passes before the run starts its clock.
	origin := simproc.Time(time.Now())
	sum, err := runs.Runner{Executor: executor}.Run(context.Background(), c)
	if err != nil {
		return err
	}
	results, _ := json.Marshal(guestResults{Script: sum.Script, Origin: origin}) // cannot fail
	return os.WriteFile(resultsFile, results, 0o644)
}

// guestExecutor performs the run of a guest. It adds the cut only after the Runner has recorded
// the configuration, so that the cut causes no allocation of its own.
type guestExecutor struct{ system harness.System }

// Run implements runs.Executor.
func (e guestExecutor) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	cutAt, err := simulated.ParseCut(os.Getenv(simulated.Variable))
	if err != nil {
		return nil, err
	}
	c.CutAt = cutAt
	return harness.Execute(harness.Config{Config: c, System: e.system})
}
