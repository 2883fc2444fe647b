package healthy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/internal/phrase"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/world"
)

// Two replicas differ for one of two reasons, whose bugs have nothing in common: one of them has
// stopped applying writes, or they have applied the same writes with different results. A new write
// shows which, because it changes the views of exactly those replicas that are current.

// The properties that a lasting difference between replicas violates.
var (
	agreementProperty = checker.Property{
		Title: known.KindDiverged,
		Text:  "In a quiet system, all nodes that have applied the same writes have the same views.",
	}
	catchUpProperty = checker.Property{
		Title:  known.KindLagging,
		Stalls: true,
		Text:   "In a quiet system, each replica applies the writes that the others have applied.",
	}
	// sameViewsProperty is for a difference whose reason is unknown.
	sameViewsProperty = checker.Property{
		Title:  known.KindDiffering,
		Stalls: true,
		Text:   "In a quiet system, all nodes have the same views.",
	}
)

// markerKey is the key of that write. No workload uses it.
const markerKey = "ordeal-marker"

// difference is the error for a view that differs between two stores.
type difference struct {
	// violation describes the fields that differ.
	violation *checker.Violation
	// view is the name of the view.
	view string
	// a and b are the stores.
	a, b *machines.Machine
	// stores lists all stores that were compared.
	stores []*machines.Machine
	// areCurrent is set if both copies are servers.View.Current.
	areCurrent bool
}

func (d *difference) Error() string { return d.violation.Message }

// replicaViews holds the views of each store.
type replicaViews map[*machines.Machine]viewSet

// hasChanged reports whether a view of a store differs from an earlier reading.
func (r replicaViews) hasChanged(before replicaViews, m *machines.Machine, view string) bool {
	return !maps.Equal(before[m][view].Fields, r[m][view].Fields)
}

// explain returns the violation for a lasting difference, and may write markerKey to find its
// reason. timeout bounds the reading of one store's views.
func (s *Suite) explain(d *difference, source servers.Views, timeout time.Duration) *checker.Violation {
	v := d.violation
	if d.areCurrent {
		v.SetProperty(agreementProperty)
		return v
	}
	before, after, err := s.observeWrite(d, source, timeout)
	var lagging *machines.Machine
	if err == nil {
		lagging, err = s.findLagging(d, before, after)
	}
	switch {
	case err != nil:
		v.Suffix(" (a replica may merely lag: %v)", err)
	case lagging != nil:
		v.SetProperty(catchUpProperty)
		v.Prefix("%s does not apply new writes; ", phrase.Node(world.NodeID(lagging.ID), lagging.Name))
	default:
		v.SetProperty(agreementProperty)
	}
	return v
}

// observeWrite returns the views of all stores before and after a new write. The error is the reason
// why they would not show the effect of that write.
func (s *Suite) observeWrite(
	d *difference, source servers.Views, timeout time.Duration,
) (before, after replicaViews, err error) {
	stores := d.stores
	earlier, err := readReplicas(source, stores, timeout)
	if err != nil {
		return nil, nil, err
	}
	time.Sleep(viewsPauseMax)
	if before, err = readReplicas(source, stores, timeout); err != nil {
		return nil, nil, err
	}
	if before.hasChanged(earlier, d.a, d.view) || before.hasChanged(earlier, d.b, d.view) {
		return nil, nil, errors.New("the view is still changing")
	}
	if !slices.ContainsFunc(stores, s.writeMarker) {
		return nil, nil, errors.New("no new write has succeeded")
	}
	time.Sleep(ConvergenceTimeout)
	after, err = readReplicas(source, stores, timeout)
	return before, after, err
}

// writeMarker writes markerKey through a store, and reports whether that has succeeded.
func (s *Suite) writeMarker(m *machines.Machine) bool {
	err := wait.WithTimeout(machines.CommandTimeout, func(ctx context.Context) error {
		return servers.WithClient(ctx, s.params.Adapter, m.Node, func(c servers.Client) error {
			return c.Put(ctx, markerKey, firstValue)
		})
	})
	return err == nil
}

// findLagging returns the store of a difference that has not applied a write, or nil if both have.
// The error is the reason why the views around that write do not decide this.
func (s *Suite) findLagging(d *difference, before, after replicaViews) (*machines.Machine, error) {
	view, ok := s.viewOfWrite(d, before, after)
	if !ok {
		return nil, errors.New("no view shows a new write")
	}
	for _, m := range []*machines.Machine{d.a, d.b} {
		if !after.hasChanged(before, m, view) {
			return m, nil
		}
	}
	same := func(x, y viewSet) bool { return maps.Equal(x[d.view].Fields, y[d.view].Fields) }
	switch {
	case same(after[d.a], after[d.b]):
		return nil, errors.New("a new write has ended the difference")
	case same(after[d.a], before[d.b]) || same(after[d.b], before[d.a]):
		return nil, errors.New("it stays one write behind")
	}
	return nil, nil
}

// viewOfWrite returns the name of a view that both stores of a difference have, and that a write has
// changed on any store. In a sharded system, any other view than the differing one may have another
// log, and so proves nothing.
func (s *Suite) viewOfWrite(d *difference, before, after replicaViews) (name string, ok bool) {
	candidates := []string{d.view}
	if s.shards == nil {
		for _, name := range slices.Sorted(maps.Keys(before[d.a])) {
			if v, isShared := before[d.b][name]; isShared && v.Lifetime != servers.Expiring {
				candidates = append(candidates, name)
			}
		}
	}
	for _, name := range candidates {
		hasChanged := func(m *machines.Machine) bool { return after.hasChanged(before, m, name) }
		if slices.ContainsFunc(d.stores, hasChanged) {
			return name, true
		}
	}
	return "", false
}
