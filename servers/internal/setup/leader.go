package setup

import (
	"fmt"
	"strings"
	"time"

	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
)

// leaderCheckTimeout is how long after the first successful writes a node must claim to lead.
const leaderCheckTimeout = 10 * time.Second

// leaderCheckInterval is the pause between two rounds of queries.
const leaderCheckInterval = 200 * time.Millisecond

// checkLeader returns an error unless a store claims to be the leader within the timeout. Without
// it, a LeaderReporter that never finds one would silently disable the faults that target the
// leader. A single store is exempt, because many servers then hold no election.
func checkLeader(a servers.Adapter, stores []*servers.Node, timeout time.Duration) error {
	reporter, ok := servers.As[servers.LeaderReporter](a)
	if !ok || len(stores) == 1 {
		return nil
	}
	return wait.Retry(timeout, leaderCheckInterval, func() error {
		var reasons strings.Builder
		for _, n := range stores {
			leads, err := machines.QueryNode(reporter.Leads, n)
			if leads {
				return nil
			}
			if err != nil {
				fmt.Fprintf(&reasons, "\n%s: %v", n.Name, err)
			}
		}
		return fmt.Errorf("no node was the leader within %v: correct or remove the key leader or admin%s",
			timeout, &reasons)
	})
}
