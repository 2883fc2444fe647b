package zookeeper

import (
	"strings"

	"ordeal/harness/process"
)

// Documented implements process.Documenter.
func (adapter) Documented(f process.Failure) string {
	if f.IsStaleRead() && f.Nodes > 1 && f.Settings.Read != syncFirst {
		return "each server serves reads from its local state " +
			"(https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#ch_zkGuarantees); -read=sync catches up first"
	}
	if f.PowerLoss && strings.Contains(f.Message, "No snapshot found, but there are log entries") {
		return "a server refuses to start with a log and no snapshot (https://issues.apache.org/jira/browse/ZOOKEEPER-3056), " +
			"and its first snapshot is not synced; -args=-Dzookeeper.snapshot.trust.empty=true skips that check"
	}
	return ""
}
