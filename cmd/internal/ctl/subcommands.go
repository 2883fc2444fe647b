package ctl

import (
	"fmt"
	"strings"

	"ordeal/harness/runs"
)

// Subcommand is a subcommand of ctl.
type Subcommand struct {
	// Name is the word that selects the subcommand.
	Name string
	// Args describes the arguments with one word each. Optional ones are in brackets, and the last
	// one may be repeated if it has an ellipsis.
	Args string
	// Summary is a clause that begins with a verb in lower case.
	Summary string
	// MayDestroy is set if the subcommand accepts Options.Yes.
	MayDestroy bool
	// run is called in a proc, with a number of arguments that Args allows.
	run func(*invocation, []string) error
}

// Subcommands lists the subcommands in the order in which the help shows them.
var Subcommands = []Subcommand{
	{
		Name:    "get",
		Args:    "KEY",
		Summary: "print a value",
		run:     withKVClient(get),
	},
	{
		Name:    "put",
		Args:    "KEY VALUE",
		Summary: "write a value",
		run:     withKVClient(put),
	},
	{
		Name:    "delete",
		Args:    "KEY",
		Summary: "delete a key",
		run:     withKVClient(remove),
	},
	{
		Name:       "purge",
		Args:       "HEX",
		Summary:    "erase all versions and the lock of a transactional key that doctor reports as broken",
		MayDestroy: true,
		run:        purge,
	},
	{
		Name:    "scan",
		Args:    "[FROM [TO]]",
		Summary: "print the pairs in [FROM, TO), at most " + fmt.Sprint(scanMax),
		run:     withKVClient(scan),
	},
	{
		Name:    "cas",
		Args:    "KEY OLD NEW",
		Summary: "write NEW if the value is OLD; use - as OLD for an absent key",
		run:     withKVClient(cas),
	},
	{
		Name:    "backup",
		Args:    "DIR [FROM [TO]]",
		Summary: "back up the pairs in [FROM, TO) to DIR",
		run:     backUp,
	},
	{
		Name:       "restore",
		Args:       "DIR [replace]",
		Summary:    "restore a backup; with replace, first delete all keys in its range",
		MayDestroy: true,
		run:        restore,
	},
	{
		Name:    verifyCommand,
		Args:    "DIR",
		Summary: "verify the integrity of a backup (needs no cluster)",
		run:     verify,
	},
	{
		Name:    "regions",
		Summary: "show regions, their leaders and replicas",
		run:     regions,
	},
	{
		Name:    "region",
		Args:    "KEY",
		Summary: "show the region that holds KEY",
		run:     regionOf,
	},
	{
		Name:    "stores",
		Summary: "show stores",
		run:     stores,
	},
	{
		Name:    "operators",
		Summary: "show the placement driver's operators and their progress",
		run:     operators,
	},
	{
		Name:    doctorCommand,
		Summary: "diagnose problems with the cluster",
		run:     doctor,
	},
	{
		Name:    "version",
		Args:    "[hold|release]",
		Summary: "show the cluster version, or release it after an upgrade",
		run:     clusterVersion,
	},
	{
		Name:    "members",
		Summary: "show the members of the placement driver",
		run:     members,
	},
	{
		Name:       "remove-member",
		Args:       "MEMBER",
		Summary:    "permanently remove a member of the placement driver",
		MayDestroy: true,
		run:        removeMember,
	},
	{
		Name:    "split",
		Args:    "KEY",
		Summary: "split a region at KEY",
		run:     split,
	},
	{
		Name:    "merge",
		Args:    "REGION INTO",
		Summary: "merge a region into its neighbor INTO",
		run:     merge,
	},
	{
		Name:    "transfer-leader",
		Args:    "REGION STORE",
		Summary: "transfer a region's leadership to STORE",
		run:     withRegionAndStore(transferLeader),
	},
	{
		Name:    "add-peer",
		Args:    "REGION STORE",
		Summary: "add a replica on STORE; PD later removes any excess replicas",
		run:     withRegionAndStore(addPeer),
	},
	{
		Name:       "remove-peer",
		Args:       "REGION STORE",
		Summary:    "remove the replica on STORE; PD later replaces missing replicas",
		MayDestroy: true,
		run:        withRegionAndStore(removePeer),
	},
	{
		Name:    "move-peer",
		Args:    "REGION FROM TO",
		Summary: "move a replica from one store to another",
		run:     withRegionAndStore(movePeer),
	},
	{
		Name:    "decommission",
		Args:    "STORE",
		Summary: "drain a store and wait until it is removed permanently",
		run:     decommission,
	},
	{
		Name:    "recommission",
		Args:    "STORE",
		Summary: "cancel decommissioning, unless the store is already drained",
		run:     recommission,
	},
	{
		Name:    "compact",
		Args:    "[STORE...]",
		Summary: "free the disk space of deleted data now, on all stores by default",
		run:     compact,
	},
	{
		Name:       RemoveFailedCommand,
		Args:       "STORE...",
		Summary:    "recover from the permanent loss of stores; needs -yes, or only prints the plan",
		MayDestroy: true,
		run:        removeFailedStores,
	},
	{
		Name:    "schedulers",
		Args:    "[add|remove|pause NAME [FOR]]",
		Summary: "list, add, remove or pause the placement driver's schedulers",
		run:     schedulers,
	},
	{
		Name:       "settings",
		Args:       "[NAME[=VALUE]...]",
		Summary:    "show or change the settings of the cluster, such as its replicas and its GC life time",
		MayDestroy: true,
		run:        settings,
	},
}

// verifyCommand is the only subcommand that needs no cluster.
const verifyCommand = "verify"

// IsOffline reports whether the subcommand runs without a cluster. Such a subcommand must not use
// invocation.kv, which is nil.
func (s Subcommand) IsOffline() bool { return s.Name == verifyCommand }

// CheckArgs returns a usage error unless the subcommand accepts that many arguments.
func (s Subcommand) CheckArgs(args []string) error {
	required, _, _ := strings.Cut(s.Args, "[")
	tooFew := len(args) < len(strings.Fields(required))
	tooMany := len(args) > len(strings.Fields(s.Args)) && !strings.Contains(s.Args, "...")
	if tooFew || tooMany {
		return runs.Usagef("usage: ordeal ctl %s %s", s.Name, s.Args)
	}
	return nil
}
