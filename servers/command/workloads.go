package command

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/simrun"
	"ordeal/workloads"
)

// chooseWorkloads resolves the default and the value "all" of -workload, and rejects workloads that
// the adapter's client does not support. If Dial requires a running node, the check is left to the
// runs.
func (c *command) chooseWorkloads(d *cli.Command) error {
	if d.ReplayPath != "" {
		return nil
	}
	node := servers.ExampleNodes(c.Adapter, 1, c.Settings)[0]
	conn, err := machines.QueryNode(c.Adapter.Dial, node)
	if err != nil {
		return nil
	}
	defer conn.Close()

	supported := workloads.Supported(conn)
	if len(supported) == 0 {
		return errors.New("the client's operations suffice for no workload: it needs get and put, " +
			"or the operations of queues, streams, watches, locks or elections")
	}
	if searchesAllWorkloads(d, c.flags) {
		d.Workload = "all"
		d.Optional = slices.DeleteFunc(slices.Clone(supported), func(name string) bool {
			_, declares := conn.(workloads.Partial)
			return declares || slices.Contains(workloads.Select("all"), name)
		})
	}
	if !cli.IsSet(c.flags, "workload") && d.Workload == runs.DefaultWorkload {
		names := workloads.Select(d.Workload)
		if _, declares := conn.(workloads.Partial); declares {
			names = onePerInterface(supported)
		}
		for _, name := range workloads.NonIdempotent(conn) {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		d.Workload = strings.Join(names, ",")
		return d.CheckWorkloads()
	}
	if d.Workload == "all" {
		d.Workload = strings.Join(supported, ",")
	}
	return requireSupport(conn, d.Workloads())
}

// requireSupport returns an error if the client lacks a call of one of the named workloads.
func requireSupport(conn servers.Client, names []string) error {
	for _, name := range names {
		load, err := workloads.ByName(name)
		if err != nil {
			return fmt.Errorf("-workload=%s: %w", name, err)
		}
		if missing := load.MissingFeature(conn); missing != "" {
			return fmt.Errorf("-workload=%s: unsupported by this system's client (supported: %s): %s",
				name, strings.Join(workloads.Supported(conn), ", "), missing)
		}
	}
	return nil
}

// searchesAllWorkloads reports whether the default of -workload is "all". That holds for an
// open-ended search, unless a flag concerns only registers.
func searchesAllWorkloads(d *cli.Command, flags *flag.FlagSet) bool {
	restricted := cli.IsSet(flags, "workload") || cli.IsSet(flags, simrun.ReadModeOption) || d.Reads != ""
	return d.IsOpenEnded() && !restricted
}

// onePerInterface removes all but two of the workloads that need only workloads.KV: the first,
// which has few keys, and the one with many. The result still uses every operation that the user
// has taken the trouble to implement.
func onePerInterface(names []string) []string {
	keyValue := workloads.Select("all")
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return name != names[0] && name != workloads.ManyKeys && slices.Contains(keyValue, name)
	})
}

// dropWorkloads removes the workloads for which lacks has a reason. It returns an error if the user
// has named one of them, or if none would remain.
func (c layerCheck) dropWorkloads(lacks map[string]string) error {
	d := c.searcher
	all := d.Workloads()
	rest := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return lacks[name] != "" })
	for _, name := range all {
		if lacks[name] != "" && (c.namesWorkloads || len(rest) == 0) {
			return fmt.Errorf("-workload=%s: %s", name, lacks[name])
		}
	}
	if len(rest) < len(all) {
		d.Workload = strings.Join(rest, ",")
	}
	return nil
}
