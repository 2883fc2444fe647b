package process

import (
	"context"
	"errors"
	"fmt"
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
func (s *System) CompareReplicas(world.Proc) (differ string, err error) {
	d, ok := As[Digests](s.cfg.Adapter)
	if !ok {
		return "", nil
	}
	err = retry(convergenceTimeout, leaderPollInterval, func() error {
		var digests, named []string
		differ = ""
		for _, n := range s.Stores() {
			digest, err := queryNode(d.Digest, n)
			if err != nil {
				return fmt.Errorf("digest of %s: %w", n.Name, err)
			}
			digests, named = append(digests, digest), append(named, n.Name+" has "+digest)
		}
		if len(slices.Compact(digests)) > 1 {
			differ = strings.Join(named, ", ")
			return errors.New(differ)
		}
		return nil
	})
	if differ != "" {
		return differ, nil
	}
	return "", err
}
