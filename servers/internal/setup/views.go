package setup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ordeal/nemesis/fault"
	"ordeal/servers"
	"ordeal/servers/internal/healthy"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

// A status page mixes replicated state with fields such as a node's ID, its uptime and the term.
// The check provokes every harmless event that could change a field, and collects the fields that
// do change, so that one message lists all exceptions that the user must add.

const (
	// idleDuration is how long the views must stay the same. It reveals a clock that counts
	// seconds.
	idleDuration = 1500 * time.Millisecond
	// examplesMax bounds the unstable fields of a view whose values the message quotes.
	examplesMax = 8
)

// errUnstableViews indicates that views need exceptions.
var errUnstableViews = errors.New("some fields of views differ even without faults")

// unstableField describes a field of a view that has differed without faults.
type unstableField struct {
	// view is the name of the view.
	view string
	// exception is the pattern that excludes the field.
	exception string
	// evidence describes the difference.
	evidence string
}

// viewEvent is an event that must not change the views.
type viewEvent struct {
	// change completes the phrase "the field ...".
	change string
	// before holds the views of the first store before the event. If it is nil, the stores are only
	// compared with each other.
	before []servers.View
	// lifetime is the shortest lifetime of the views that must survive the event.
	lifetime servers.Lifetime
}

// betweenNodes only compares the stores with each other.
var betweenNodes = viewEvent{change: "differs between nodes"}

// checkQuietViews compares the views between stores, over time, and across rejected operations.
func (d *declaredCheck) checkQuietViews() error {
	before, err := d.awaitBaseline()
	if err != nil || len(before) == 0 {
		return err
	}
	if unseen := healthy.UnseenFields(d.adapter, before); unseen != nil {
		d.warn("so far, %s; check the keys only and except", strings.Join(unseen, ", and "))
	}
	time.Sleep(idleDuration)
	before, err = d.compareViews(viewEvent{
		change:   "changes by itself (if all of the view may, use `lifetime: expiring`)",
		before:   before,
		lifetime: servers.Volatile,
	})
	if err != nil {
		return err
	}

	// One rejection of each kind shows fields that count requests, such as an applied index.
	tried := map[string]bool{}
	for _, op := range d.rejected {
		if tried[op.Name] {
			continue
		}
		tried[op.Name] = true
		if errors.Is(wait.WithTimeout(machines.CommandTimeout, op.Do), workloads.ErrNoEffect) {
			change := fmt.Sprintf("changes although %v is rejected", op)
			before, err = d.compareViews(viewEvent{change: change, before: before, lifetime: servers.Volatile})
		} else {
			before, err = d.awaitBaseline()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkRestartedViews compares the views across a change of the leader, and a restart of all
// stores. The latter alone would miss a field that names the leader whenever the same store is
// elected again.
func (d *declaredCheck) checkRestartedViews() error {
	before, err := d.awaitBaseline()
	if err != nil || len(before) == 0 {
		return err
	}
	event := viewEvent{
		change:   "changes in a clean restart (if all of the view may, use `lifetime: volatile`)",
		before:   before,
		lifetime: servers.Durable,
	}
	all := machines.IDsOf(d.cluster.Stores())
	leader := d.cluster.Machines()[0].Leader()
	// Each round stops one store that may be the leader, and the last round stops all.
	for round := range len(all) + 1 {
		stopped, downtime := "all", time.Duration(0)
		if round < len(all) {
			if len(d.cluster.Voters()) < machines.ReplaceMinNodes || (leader != nil && leader.ID != int(all[round])) {
				continue
			}
			stopped, downtime = fault.Store(all[round]).String(), 2*d.params.Election
		}
		err := d.during("kill "+stopped+" graceful", func() error {
			time.Sleep(downtime)
			return nil
		})
		if err != nil {
			return err
		}
		if err := d.awaitReady(); err != nil {
			return blameServer(err)
		}
		if _, err := d.compareViews(event); err != nil {
			return err
		}
	}
	return nil
}

// awaitBaseline returns the views once earlier requests have had time to complete in the background.
func (d *declaredCheck) awaitBaseline() ([]servers.View, error) {
	time.Sleep(healthy.StableInterval)
	return d.compareViews(betweenNodes)
}

// compareViews polls the views until no further field differs. After healthy.ConvergenceTimeout, it adds
// those that still differ to d.unstable. It returns the views of the first store.
func (d *declaredCheck) compareViews(event viewEvent) ([]servers.View, error) {
	stores := d.stores()
	known := len(d.unstable)
	deadline := time.Now().Add(max(healthy.ConvergenceTimeout, 2*d.params.Election))
	for {
		d.unstable = d.unstable[:known]
		views := make([][]servers.View, len(stores))
		for i, n := range stores {
			err := d.persist(func(ctx context.Context) (err error) {
				views[i], err = d.adapter.DeclaredViews(ctx, n)
				return err
			})
			if err != nil {
				return nil, fmt.Errorf("%w; correct its request or ok, or add `on: leader` if followers refuse it", err)
			}
			for j, v := range views[i] {
				d.noteDifferences(event, views[0][j], v, "on "+stores[0].Name, "on "+n.Name)
			}
		}
		for j, old := range event.before {
			if old.Lifetime <= event.lifetime {
				d.noteDifferences(event, old, views[0][j], "before", "afterward")
			}
		}
		if len(d.unstable) == known || time.Now().After(deadline) {
			return views[0], nil
		}
		time.Sleep(healthy.StableInterval)
	}
}

// noteDifferences adds the fields in which a and b differ to d.unstable, once for each exception.
func (d *declaredCheck) noteDifferences(event viewEvent, a, b servers.View, whereA, whereB string) {
	for _, field := range healthy.KeysOfBoth(a.Fields, b.Fields) {
		text := healthy.DescribeField(field, a, b, whereA, whereB)
		if text == "" {
			continue
		}
		found := unstableField{
			view:      a.Name,
			exception: d.adapter.Exception(field),
			evidence:  event.change + ": " + text,
		}
		same := func(f unstableField) bool { return f.view == found.view && f.exception == found.exception }
		if !slices.ContainsFunc(d.unstable, same) {
			d.unstable = append(d.unstable, found)
		}
	}
}

// unstableError returns the error that lists the exceptions to add, or nil if none is needed.
func (d *declaredCheck) unstableError() error {
	if len(d.unstable) == 0 {
		return nil
	}
	exceptions := map[string][]string{}
	evidence := map[string]string{}
	for _, f := range d.unstable {
		exceptions[f.view] = append(exceptions[f.view], fmt.Sprintf("%q", f.exception))
		if len(exceptions[f.view]) <= examplesMax {
			evidence[f.view] += "\n  " + f.evidence
		}
	}
	var text strings.Builder
	for _, view := range slices.Sorted(maps.Keys(exceptions)) {
		fmt.Fprintf(&text, "\nview %s needs except: [%s]%s", view, strings.Join(exceptions[view], ", "), evidence[view])
	}
	return fmt.Errorf("%w%s\n"+
		"if such a field must not differ, the server has a bug, which the runs report without this check",
		errUnstableViews, &text)
}
