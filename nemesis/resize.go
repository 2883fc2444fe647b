package nemesis

import (
	"fmt"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var needResizes = processOnly(requirementOf[target.Resizes]("adding and removing nodes"))

var resizes = Variant{
	Name:      "member/resize",
	About:     "a new store joins the cluster, or a store leaves it permanently",
	weight:    2,
	busy:      300 * time.Millisecond,
	storesMin: 1,
	traits:    changesReplicas,
	needs:     []requirement{needResizes},
	generate:  randomResize,
	forms: []form{
		{
			text:      "resize grow",
			prototype: growFault{},
			about:     "adds a spare node to the cluster",
			step:      "adds an empty node to the cluster",
		},
		{
			text:      "resize shrink {Nodes}",
			prototype: shrinkFault{},
			about: "removes the first of STORES that is up, and deletes its data. If the cluster has only " +
				"its initial size, it adds a spare node first",
			step: "permanently removes {Nodes} from the cluster",
		},
	},
}

// growFault adds a store to the cluster.
type growFault struct{}

// apply does not wait for the new store to serve, so that other faults can meet its first start.
func (growFault) apply(p world.Proc, t target.Target) (Evidence, error) {
	resizer := capability[target.Resizes](t)
	if change, err := resizer.FinishResize(); change != "" {
		return resumedResize(change, err)
	}
	spares := resizer.Spares()
	if len(spares) == 0 {
		skipf("all nodes are members already")
	}
	if err := retryResize(p, t, func() error { return resizer.Grow(spares[0].ID) }); err != nil {
		return Evidence{}, err
	}
	noteNodes(t, "Nodes", spares[0].ID)
	return withEffect("%s joined, which makes %d nodes", spares[0].Name, len(storesOf(t))), nil
}

// retryResize calls change until it succeeds, for as long as a replacement of a member is attempted. It
// returns the last result.
func retryResize(p world.Proc, t target.Target, change func() error) (err error) {
	waitUntil(p, patience(p, t, replaceElections), ElectionOf(t)/replaceTriesPerElection, func() bool {
		err = change()
		return err == nil
	})
	return err
}

// resumedResize returns the result of a fault that has only retried the change of an earlier one.
func resumedResize(change string, err error) (Evidence, error) {
	return withEffect("completed %s", change).onlyIf(err == nil), wrapf(err, "complete %s", change)
}

// shrinkFault removes a store from the cluster. No system guarantees to survive this while another copy
// of its data is missing, so the fault is injected only when all stores are serving.
type shrinkFault struct {
	// Nodes selects the store: the first selected one that is up.
	Nodes Selector
}

// apply removes the store, and adds another one first if too few would remain.
func (f shrinkFault) apply(p world.Proc, t target.Target) (e Evidence, err error) {
	resizer := capability[target.Resizes](t)
	if change, err := resizer.FinishResize(); change != "" {
		return resumedResize(change, err)
	}
	n := f.Nodes.narrow(t, f.Nodes.resolveUp(t)[0])
	name := NameOf(t, n)
	if len(storesOf(t)) <= resizer.StoresMin() {
		if e, err = (growFault{}).apply(p, t); err != nil {
			return e, err
		}
	}

	// A store that has just joined is impaired until it is a full member.
	if unfit := retryResize(p, t, func() error { return checkStoresIntact(p, t) }); unfit != nil {
		if !e.TookEffect {
			skipf("cannot remove %s: %v", name, unfit)
		}
		return e.merge(withoutEffect("%s stays, because %v", name, unfit)), nil
	}
	riskData(t, n)
	if err := resizer.Shrink(n); err != nil {
		return e, err
	}
	return e.merge(withEffect("%s left, which makes %d nodes", name, len(storesOf(t)))), nil
}

// checkStoresIntact returns an error unless all stores have their data and are serving.
func checkStoresIntact(p world.Proc, t target.Target) error {
	if impaired := callOptional(t, target.DataFaults.Impaired); len(impaired) > 0 {
		return fmt.Errorf("%s may lack data", NameOf(t, impaired[0]))
	}
	if n := firstNotServing(p, t); n != 0 {
		return fmt.Errorf("%s is not serving", NameOf(t, n))
	}
	return nil
}

// randomResize aims half of the removals at a leader. The others select a store by its position among the
// running ones, which include those that join during the run.
func randomResize(g *generator) Fault {
	if xrand.OneIn(g.rng, 2) {
		return growFault{}
	}
	return shrinkFault{Nodes: g.maybeLeader(2, Selector{Kind: SelectAny, N: g.ordinal()})}
}
