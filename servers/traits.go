package servers

import (
	"regexp"
	"slices"
	"time"

	"ordeal/harness/known"
	"ordeal/nemesis/target"
)

// Describer is implemented by an adapter whose system differs from the zero value of [Traits].
type Describer interface {
	// Traits returns the facts about the system. It is first called before the command line is
	// parsed, and then often and concurrently, so it must be fast. The caller does not modify the
	// result.
	Traits() Traits
}

// Traits holds the facts about a system that Ordeal needs no request to learn. Every field is
// optional.
type Traits struct {
	// Name is the name of the system in reports. "" selects Invocation.System.
	Name string
	// Nodes is the default of -nodes, from 1 to NodesMax. 0 selects DefaultNodes.
	Nodes int
	// Spares is the number of nodes, among those of -nodes, that are no members when the cluster starts.
	// They are the last ones. Faults add them through Members, and then remove any nodes until the cluster
	// has its initial size again. Node.Members lists the current members.
	Spares int
	// NonVoters lists the IDs of the stores that replicate the data, but never vote or lead. The other
	// stores must serve without them. The first store must vote, and the system must have neither
	// Spares nor Shards.
	NonVoters []int

	// StartTimeout is how long the nodes may take to become ready. 0 selects
	// runs.DefaultStartTimeout.
	StartTimeout time.Duration
	// JoinDelay is for a system whose stores join the first one. It is the time that the first store
	// and the helpers run before the other stores start for the first time.
	JoinDelay time.Duration
	// ElectionMax is the usual maximum time that the system needs to recover from the loss of its
	// leader. Fault durations and intervals are scaled to match, and a healthy majority must serve within a few
	// such times. 0 selects a measured time if Check is set, or else 2 s, and makes a run without a failover
	// only INCONCLUSIVE.
	ElectionMax time.Duration
	// NoFailover is set if the system does not promise to serve while a minority of its nodes is faulty.
	NoFailover bool

	// ValueBytesMax is the size of the largest value that the system accepts, from ValueBytesMin to
	// ValueBytesLimit. 0 selects DefaultValueBytesMax.
	ValueBytesMax int

	// Reads lists the read modes of a system that has several. Settings.Read holds the selected
	// mode, or "" for the default.
	Reads []Read
	// Tolerances lists the loss of synced data that the system claims to survive on one of its nodes.
	// Without such a claim, no file is damaged and no node is wiped in place.
	Tolerances Tolerances
	// Rollbacks is the rule that the system documents for the rollback of an upgrade. "" selects
	// target.RollbackNever.
	Rollbacks target.Rollbacks

	// Alarms is for a server that detects violations of its own invariants, but only logs them. It
	// holds a pattern for each kind of violation, by name. A run fails if a pattern matches a line
	// of a node's output.
	Alarms map[string]*regexp.Regexp
	// Milestones holds a pattern for each state that runs should reach, by name. A run has reached
	// the state if the pattern matches a line of a node's output, or the path of a file that remains
	// in a node's directory.
	Milestones map[string]*regexp.Regexp
	// ClientMilestones is like Milestones, for the lines of the standard error of the processes that
	// [Node.StartClient] starts for recorded clients. No fault waits for these states.
	ClientMilestones map[string]*regexp.Regexp
	// Known holds the rules of runs.Config.Known, to which -known adds.
	Known []known.Rule

	// Check precedes the runs with a short one that checks the start of the nodes and the client.
	// Simulated time is then the default, provided that this run passes in it.
	Check bool
	// RealTime, if not "", is the reason why simulated time need not be tried.
	RealTime string
	// ClientProgram is set if the workloads of the client depend on Inspector.Operations.
	ClientProgram bool
	// SharesCluster is set if several workloads may run on one cluster. Node.Workload names only the
	// main one, so neither the setup nor the generated operations may depend on it.
	SharesCluster bool
	// NoSettings is set if the adapter is a Tuner, but has no settings. The help then omits -set.
	NoSettings bool
}

// NodesMin returns the smallest valid value of -nodes, which includes the spares and the non-voters.
func (t Traits) NodesMin() int { return slices.Max(append([]int{1 + t.Spares}, t.NonVoters...)) }

// Voters returns the number of nodes that vote when a cluster with that value of -nodes starts.
func (t Traits) Voters(nodes int) int { return nodes - t.Spares - len(t.NonVoters) }

// DefaultNodes is the number of data nodes of a system that specifies none.
const DefaultNodes = 3

// NodesMax is the maximum number of data nodes.
const NodesMax = 15

// Bounds on the size of values, in bytes.
const (
	// ValueBytesMin leaves room for the tag that makes a value unique.
	ValueBytesMin = 16
	// ValueBytesLimit keeps a response with several values within what the stock clients read.
	ValueBytesLimit = 1 << 20
	// DefaultValueBytesMax spans several pages, but lets the two values of a compare-and-swap fit into a
	// buffer of 64 KiB.
	DefaultValueBytesMax = 30_000
)

// Read is a read mode.
type Read struct {
	// Name is the value of -read-mode that selects the mode.
	Name string
	// About describes the mode's guarantee in one line, for -read-mode=list.
	About string
}

// TraitsOf returns the traits of a's system. They are zero unless a implements [Describer].
func TraitsOf(a Adapter) Traits {
	if d, ok := As[Describer](a); ok {
		return d.Traits()
	}
	return Traits{}
}

// Tolerances lists the damage that a system claims to survive. A node may detect the damage and
// exit. Files are selected by patterns of [path.Match], which match the name of a file or of a
// directory above it, or their path relative to Node.Dir. Log files are never damaged.
type Tolerances struct {
	// Corruption selects the files in which Ordeal may flip bits.
	//
	// Example: ["*.wal"]
	Corruption []string `yaml:"corruption"`
	// Truncation selects the files that may lose their end, or a block that then reads as zeros.
	//
	// Example: ["*.wal", snapshots]
	Truncation []string `yaml:"truncation"`
	// Except selects files that are never damaged, although another pattern matches them.
	//
	// Example: [meta.wal]
	Except []string `yaml:"except"`
	// Wipe declares that a node may restart with an empty directory under its old identity, as
	// after the replacement of its disk.
	//
	// Example: true
	Wipe bool `yaml:"wipe"`
}
