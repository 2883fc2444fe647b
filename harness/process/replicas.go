package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/world"
)

// Digests is implemented by an adapter whose nodes can summarize their data as a hash or revision.
// After the clients stop, the digests of all stores must converge.
type Digests interface {
	// Digest returns "" for a node that is not meant to hold a replica. An error that wraps
	// harness.ErrCatchingUp or harness.ErrVanished fails the run if it persists.
	//
	// Digests are compared as strings, so they must not include anything that differs between
	// correct replicas, such as a node's ID.
	Digest(ctx context.Context, n *Node) (string, error)
}

const (
	// convergenceTimeout is how long the replicas may take to converge. It starts once no replica
	// reports that it is catching up.
	convergenceTimeout = 5 * time.Second
	// catchUpTimeout is how long such reports can postpone that start.
	catchUpTimeout = 20 * time.Second
)

// CompareReplicas implements harness.Replicated.
//
// It polls the digests until they agree, because a follower may still be applying the last writes.
// On a timeout, it returns the last result.
func (s *System) CompareReplicas(world.Proc) (differ string, err error) {
	d, ok := As[Digests](s.cfg.Adapter)
	if !ok {
		return "", nil
	}
	began := time.Now()
	deadline := began.Add(convergenceTimeout)
	for {
		differ, err = compareDigests(d, s.Stores())
		if errors.Is(err, harness.ErrCatchingUp) && time.Since(began) < catchUpTimeout {
			deadline = time.Now().Add(convergenceTimeout)
		}
		converged := differ == "" && err == nil
		if converged || time.Now().After(deadline) {
			return differ, err
		}
		time.Sleep(leaderPollInterval)
	}
}

// compareDigests lists the digests of the nodes that hold a replica, or returns "" if they agree.
func compareDigests(d Digests, nodes []*Node) (differ string, err error) {
	var digests, named []string
	for _, n := range nodes {
		digest, err := queryNode(d.Digest, n)
		if err != nil {
			return "", fmt.Errorf("digest of %s: %w", n.Name, err)
		}
		if digest != "" {
			digests = append(digests, digest)
			named = append(named, n.Name+" has "+digest)
		}
	}
	if len(slices.Compact(digests)) <= 1 {
		return "", nil
	}
	return strings.Join(named, ", "), nil
}
