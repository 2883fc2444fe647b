package process

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"ordeal/world"
)

// Digests is an adapter whose nodes can tell all that they keep, as a hash or a revision: once clients have ended, those of
// all stores must be the same.
type Digests interface {
	Digest(ctx context.Context, n *Node) (string, error)
}

// replicasMax is how long replicas may take to be the same at the end.
const replicasMax = 5 * time.Second

// CompareReplicas implements harness.Replicated.
func (s *System) CompareReplicas(world.Proc) (differ string) {
	d, ok := s.cfg.Adapter.(Digests)
	if !ok {
		return ""
	}
	for end := time.Now().Add(replicasMax); ; time.Sleep(leadersEvery) {
		var digests, named []string
		var failed error
		for _, m := range s.stores() {
			digest, err := askNode(d.Digest, m.Node)
			digests, named = append(digests, digest), append(named, m.Name+" has "+digest)
			failed = cmp.Or(failed, err)
		}
		late := time.Now().After(end)
		switch {
		case failed == nil && len(slices.Compact(digests)) == 1:
			return ""
		case failed != nil && late:
			return "" // a node that can't be read is noticed elsewhere
		case late:
			return strings.Join(named, ", ")
		}
	}
}
