package adaptertest_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/servers"
	"ordeal/world"
)

// ruleCase tests one rule of a bundled system.
type ruleCase struct {
	// name is the name of the rule.
	name string
	// bug is a failure that the rule must match.
	bug observed
	// similar is a failure that no rule may match.
	similar observed
}

// observed builds the circumstances of a violation at second 1 of a run.
type observed known.Circumstances

func failure(check, message string) observed {
	const second = world.Time(time.Second)
	return observed{Violation: checker.Violation{Check: check, Message: message, At: second}, Name: check, Seen: second}
}

func crash(site, message string) observed { return failure("panic in "+site, "Panic on n1: "+message) }

func (o observed) during(fault string) observed {
	o.Faults = []world.FaultRecord{{Fault: fault, AtS: 0.5, HealS: 2}}
	return o
}

func (o observed) afterFault(fault string) observed {
	o.Faults = []world.FaultRecord{{Fault: fault, AtS: 0.1, HealS: 0.2, TookEffect: true}}
	return o
}

func (o observed) refused(err string) observed {
	o.Ops = []checker.Op{{Invoke: o.At, Return: o.At, Outcome: checker.Failed, Err: err}}
	return o
}

func (o observed) logging(line string) observed {
	o.Nodes = []world.NodeID{1}
	o.Log = func(world.NodeID, world.Time, world.Time) []string { return []string{line} }
	return o
}

func (o observed) beforePowerLoss(line string) observed {
	lines := []string{line}
	if o.Log != nil {
		lines = append(lines, o.Log(0, 0, 0)...)
	}
	o.Log = func(world.NodeID, world.Time, world.Time) []string { return lines }
	return o.afterPowerLossOf(1)
}

// afterPowerLossOf adds a power loss of one of three nodes.
func (o observed) afterPowerLossOf(node world.NodeID) observed {
	o.DataNodes = 3
	o.Faults = append(slices.Clone(o.Faults), world.FaultRecord{Lost: world.UnsyncedWrites, Nodes: []world.NodeID{node}})
	return o
}

func (o observed) after(operation string) observed {
	o.Operations = []string{operation}
	return o
}

func (o observed) afterBlackout(syncInterval string) observed {
	o = o.afterPowerLossOf(1).afterPowerLossOf(2)
	o.Settings = map[string]string{"sync_interval": syncInterval}
	return o
}

// matchedBy returns a function that reports whether a rule matches o in the given version.
func (o observed) matchedBy(version string) func(known.Rule) bool {
	o.Version = version
	return func(r known.Rule) bool { return r.Matches(known.Circumstances(o)) }
}

// TestKnownFailures checks that each rule of a bundled system has a case, matches its bug and nothing
// similar, and does not hide a regression in a later release or in a checkout.
func TestKnownFailures(t *testing.T) {
	t.Parallel()
	cases := map[string][]ruleCase{"etcd": etcdCases(), "nats": natsCases(), "redis-cluster": redisClusterCases()}
	for system, a := range bundledAdapters() {
		rules := servers.TraitsOf(a).Known
		// A rule and its case have the same position.
		require.Len(t, cases[system], len(rules), "each rule of %s needs one case", system)
		for i, r := range rules {
			t.Run(system+"/"+r.Name, func(t *testing.T) { checkRule(t, r, cases[system][i], rules) })
		}
	}
}

func redisClusterCases() []ruleCase {
	const exits = "n1 exited 30 times in a row, first with exit status 1, log: "
	return []ruleCase{{
		name:    "corrupted cluster config file",
		bug:     failure(known.KindFailedStart, exits+`"Unrecoverable error: corrupted cluster config file."`),
		similar: failure(known.KindFailedStart, exits+`"Bad file format reading the append only file"`),
	}}
}

// checkRule checks one of the rules of a system.
func checkRule(t *testing.T, r known.Rule, c ruleCase, rules []known.Rule) {
	require.Equal(t, c.name, r.Name)
	require.NotEmpty(t, r.Link)
	require.NotEmpty(t, c.similar.Check, "the case needs a similar failure")
	for _, other := range rules {
		require.True(t, other.Name != r.Name || other.Link == r.Link, "rules with one name need one link")
	}

	require.NotEmpty(t, r.Versions, "a rule without versions would hide a regression")
	for _, item := range r.Versions {
		first, last, isRange := strings.Cut(item, "..")
		if !isRange {
			last = first
		}
		require.True(t, first != "" && last != "", "the range %s needs two ends", item)
		for _, version := range []string{first, last} {
			require.True(t, c.bug.matchedBy(version)(r), "the bug in %s", version)
			require.False(t, slices.ContainsFunc(rules, c.similar.matchedBy(version)), "a similar failure")
		}
		for _, version := range []string{nextPatch(t, last), last + "-3-g1a2b3c4", last + "-dirty", ""} {
			require.False(t, c.bug.matchedBy(version)(r), "the bug in version %q", version)
		}
	}
}

// nextPatch returns the release that follows the given one.
func nextPatch(t *testing.T, version string) string {
	dot := strings.LastIndex(version, ".")
	patch, err := strconv.Atoi(version[dot+1:])
	require.NoError(t, err)
	return fmt.Sprintf("%s.%d", version[:dot], patch+1)
}
