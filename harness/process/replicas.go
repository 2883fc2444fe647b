package process

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"ordeal/world"
)

// Digests is implemented by an adapter whose nodes can summarize their data as a hash or revision.
// After the clients stop, the digests of all stores must converge.
type Digests interface {
	Digest(ctx context.Context, n *Node) (string, error)
}

// convergenceTimeout is how long the replicas may take to converge.
const convergenceTimeout = 5 * time.Second

// CompareReplicas implements harness.Replicated.
func (s *System) CompareReplicas(world.Proc) (differ string) {
	d, ok := As[Digests](s.cfg.Adapter)
	if !ok {
		return ""
	}
	for end := time.Now().Add(convergenceTimeout); ; time.Sleep(leaderPollInterval) {
		var digests, named []string
		var failed error
		for _, m := range s.stores() {
			digest, err := queryNode(d.Digest, m.Node)
			digests, named = append(digests, digest), append(named, m.Name+" has "+digest)
			failed = cmp.Or(failed, err)
		}
		late := time.Now().After(end)
		switch {
		case failed == nil && len(slices.Compact(digests)) == 1:
			return ""
		case failed != nil && late:
			return "" // unreadable nodes are reported elsewhere
		case late:
			return strings.Join(named, ", ")
		}
	}
}
