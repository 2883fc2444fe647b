package ctl

import (
	"fmt"
	"slices"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/internal/xslices"
)

// subcommand is a subcommand of ctl.
type subcommand struct {
	// name is the word that selects the subcommand.
	name string
	// args describes the arguments, for the help and for usage errors.
	args string
	// help is the one-line description.
	help string
	// minArgs is the minimum number of arguments.
	minArgs int
	// maxArgs is the maximum number of arguments.
	maxArgs int
	// run is called in a proc, with a number of arguments that is within those bounds.
	run func(*invocation, []string) error
}

// subcommands lists the subcommands in the order in which the help shows them.
var subcommands = []subcommand{
	{
		name:    "get",
		args:    "KEY",
		help:    "print a value",
		minArgs: 1,
		maxArgs: 1,
		run:     withKVClient(get),
	},
	{
		name:    "put",
		args:    "KEY VALUE",
		help:    "write a value",
		minArgs: 2,
		maxArgs: 2,
		run:     withKVClient(put),
	},
	{
		name:    "delete",
		args:    "KEY",
		help:    "delete a key",
		minArgs: 1,
		maxArgs: 1,
		run:     withKVClient(remove),
	},
	{
		name:    "purge",
		args:    "HEX",
		help:    "erase all versions and the lock of a transactional key that doctor reports as broken",
		minArgs: 1,
		maxArgs: 1,
		run:     purge,
	},
	{
		name:    "scan",
		args:    "[FROM [TO]]",
		help:    "print the pairs in [FROM, TO), at most " + fmt.Sprint(scanMax),
		maxArgs: 2,
		run:     withKVClient(scan),
	},
	{
		name:    "cas",
		args:    "KEY OLD NEW",
		help:    "write NEW if the value is OLD; use - as OLD for an absent key",
		minArgs: 3,
		maxArgs: 3,
		run:     withKVClient(cas),
	},
	{
		name:    "backup",
		args:    "DIR [FROM [TO]]",
		help:    "back up the pairs in [FROM, TO) to DIR",
		minArgs: 1,
		maxArgs: 3,
		run:     backUp,
	},
	{
		name:    "restore",
		args:    "DIR [replace]",
		help:    "restore a backup; with replace, first delete all keys in its range",
		minArgs: 1,
		maxArgs: 2,
		run:     restore,
	},
	{
		name:    verifyCommand,
		args:    "DIR",
		help:    "verify the integrity of a backup (needs no cluster)",
		minArgs: 1,
		maxArgs: 1,
		run:     verify,
	},
	{
		name: "regions",
		help: "show regions, their leaders and replicas",
		run:  regions,
	},
	{
		name:    "region",
		args:    "KEY",
		help:    "show the region that holds KEY",
		minArgs: 1,
		maxArgs: 1,
		run:     regionOf,
	},
	{
		name: "stores",
		help: "show stores",
		run:  stores,
	},
	{
		name: "operators",
		help: "show the placement driver's operators and their progress",
		run:  operators,
	},
	{
		name: doctorCommand,
		help: "diagnose problems with the cluster",
		run:  doctor,
	},
	{
		name:    "version",
		args:    "[hold|release]",
		help:    "show the cluster version, or hold it during an upgrade",
		maxArgs: 1,
		run:     clusterVersion,
	},
	{
		name: "members",
		help: "show the members of the placement driver",
		run:  members,
	},
	{
		name:    "remove-member",
		args:    "MEMBER",
		help:    "permanently remove a member of the placement driver",
		minArgs: 1,
		maxArgs: 1,
		run:     removeMember,
	},
	{
		name:    "split",
		args:    "KEY",
		help:    "split a region at KEY",
		minArgs: 1,
		maxArgs: 1,
		run:     split,
	},
	{
		name:    "merge",
		args:    "REGION INTO",
		help:    "merge a region into its neighbor INTO",
		minArgs: 2,
		maxArgs: 2,
		run:     merge,
	},
	{
		name:    "transfer-leader",
		args:    "REGION STORE",
		help:    "transfer a region's leadership to STORE",
		minArgs: 2,
		maxArgs: 2,
		run:     withRegionAndStore(transferLeader),
	},
	{
		name:    "add-peer",
		args:    "REGION STORE",
		help:    "add a replica on STORE; PD later removes any excess replicas",
		minArgs: 2,
		maxArgs: 2,
		run:     withRegionAndStore(addPeer),
	},
	{
		name:    "remove-peer",
		args:    "REGION STORE",
		help:    "remove the replica on STORE; PD later replaces missing replicas",
		minArgs: 2,
		maxArgs: 2,
		run:     withRegionAndStore(removePeer),
	},
	{
		name:    "move-peer",
		args:    "REGION FROM TO",
		help:    "move a replica from one store to another",
		minArgs: 3,
		maxArgs: 3,
		run:     withRegionAndStore(movePeer),
	},
	{
		name:    "decommission",
		args:    "STORE",
		help:    "drain a store and wait until it is removed permanently",
		minArgs: 1,
		maxArgs: 1,
		run:     decommission,
	},
	{
		name:    "recommission",
		args:    "STORE",
		help:    "cancel decommissioning, unless the store is already drained",
		minArgs: 1,
		maxArgs: 1,
		run:     recommission,
	},
	{
		name:    "compact",
		args:    "[STORE...]",
		help:    "free the disk space of deleted data now, on all stores by default",
		maxArgs: cluster.StoresMax,
		run:     compact,
	},
	{
		name:    RemoveFailedCommand,
		args:    "STORE...",
		help:    "recover from the permanent loss of stores; needs -yes, or only prints the plan",
		minArgs: 1,
		maxArgs: cluster.StoresMax,
		run:     removeFailedStores,
	},
	{
		name:    "schedulers",
		args:    "[add|remove|pause NAME [FOR]]",
		help:    "list, add, remove or pause the placement driver's schedulers",
		maxArgs: 3,
		run:     schedulers,
	},
	{
		name:    "settings",
		args:    "[NAME[=VALUE]...]",
		help:    "show or change the settings of the cluster, such as its replicas and its GC life time",
		maxArgs: settingArgsMax,
		run:     settings,
	},
}

// Description describes a subcommand for the help.
type Description struct {
	// Name is the word that selects the subcommand.
	Name string
	// Args describes its arguments, and is "" if it has none.
	Args string
	// Summary is a clause that begins with a verb in lower case.
	Summary string
}

// Subcommands describes the subcommands, in the order of the help.
func Subcommands() []Description {
	return xslices.Map(subcommands, func(sub subcommand) Description {
		return Description{Name: sub.name, Args: sub.args, Summary: sub.help}
	})
}

// verifyCommand is the only subcommand that needs no cluster.
const verifyCommand = "verify"

// IsOffline reports whether the subcommand in args runs without a cluster. Such a subcommand must
// not use invocation.kv, which is nil.
func IsOffline(args []string) bool { return len(args) > 0 && args[0] == verifyCommand }

// CheckArgs returns a usage error unless args holds a subcommand with a valid number of arguments.
func CheckArgs(args []string) error {
	_, err := findSubcommand(args)
	return err
}

// findSubcommand returns the subcommand that args[0] names. It returns a usage error if there is
// none, or if the number of arguments is wrong.
func findSubcommand(args []string) (subcommand, error) {
	i := slices.IndexFunc(subcommands, func(sub subcommand) bool { return len(args) > 0 && sub.name == args[0] })
	if i < 0 {
		return subcommand{}, harness.Usagef("unknown subcommand in %q", args)
	}
	sub := subcommands[i]
	if n := len(args) - 1; n < sub.minArgs || n > sub.maxArgs {
		return sub, harness.Usagef("usage: ordeal ctl %s %s", sub.name, sub.args)
	}
	return sub, nil
}
