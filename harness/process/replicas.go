package process

import (
	"context"
	"fmt"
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
		has, err := s.digests(d)
		same := true
		for _, one := range has {
			same = same && one == has[0]
		}
		late := time.Now().After(end)
		switch {
		case err == nil && same, err != nil && late: // a node that can't be read is noticed elsewhere
			return ""
		case late:
			var all []string
			for i, m := range s.stores() {
				all = append(all, fmt.Sprintf("%s has %s", m.Name, has[i]))
			}
			return strings.Join(all, ", ")
		}
	}
}

func (s *System) digests(d Digests) (all []string, err error) {
	for _, m := range s.stores() {
		err := asked(func(ctx context.Context) error {
			one, err := d.Digest(ctx, m.Node)
			all = append(all, one)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}
