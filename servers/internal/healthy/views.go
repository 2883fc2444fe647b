package healthy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/world"
)

const (
	// viewsTimeout is the first timeout for reading the views of one node. It triples whenever it
	// expires, up to the time that the system may take to recover.
	viewsTimeout = 3 * time.Second
	// ConvergenceTimeout is how long the comparison is retried after an error.
	ConvergenceTimeout = 5 * time.Second
	// catchUpTimeout is the additional time for a replica that differs or is catching up. A leader
	// may back off for ten seconds from a follower that was down.
	catchUpTimeout = 20 * time.Second
	// The pause between two comparisons doubles each time, within these bounds.
	viewsPauseMin = 50 * time.Millisecond
	viewsPauseMax = 2 * time.Second
	// quotedFieldsMax is the number of differing fields that a failure quotes.
	quotedFieldsMax = 3
	// quotedValueMax is the length at which a quoted value is cut.
	quotedValueMax = 80
)

// viewSet holds the views on which the nodes agree, by name.
type viewSet map[string]servers.View

// hasViews reports whether the adapter implements Views.
func (s *Suite) hasViews() bool {
	_, ok := servers.As[servers.Views](s.params.Adapter)
	return ok
}

// CompareReplicas waits until all stores have the same views. Its result is that of a harness.Check.
func (s *Suite) CompareReplicas(world.Proc) error {
	_, err := s.awaitAgreement()
	return err
}

// compareRunning implements harness.Extension.CompareRunning. It suspends the clients, and compares the
// stores that respond. Only a divergence is a violation, because a store may rightly have stopped
// applying writes.
func (s *Suite) compareRunning(run *harness.Handle) error {
	source, _ := servers.As[servers.Views](s.params.Adapter)
	s.operations.callers.End()
	defer run.SuspendClients()()
	time.Sleep(s.params.RequestTimeout) // the requests in progress end
	responding := xslices.Filter(s.cluster.Stores(), func(m *machines.Machine) bool {
		_, err := readStore(source, m, viewsTimeout)
		return err == nil && !m.IsSuspect()
	})
	if len(responding) < 2 {
		return nil
	}
	_, err := s.awaitAgreementOf(responding)
	if v, ok := errors.AsType[*checker.Violation](err); ok && v.Check == agreementProperty.Title {
		return v
	}
	return nil
}

// awaitAgreement calls awaitAgreementOf for all stores.
func (s *Suite) awaitAgreement() (viewSet, error) { return s.awaitAgreementOf(s.cluster.Stores()) }

// awaitAgreementOf polls the views of some stores until they agree, because a follower may still be
// applying the last writes. On a timeout, it returns the last error, which may be a violation.
// The set is empty if the adapter has no views.
func (s *Suite) awaitAgreementOf(stores []*machines.Machine) (viewSet, error) {
	source, ok := servers.As[servers.Views](s.params.Adapter)
	if !ok {
		return nil, nil
	}
	began := time.Now()
	deadline := began.Add(ConvergenceTimeout)
	timeout := viewsTimeout
	for pause := viewsPauseMin; ; pause = min(2*pause, viewsPauseMax) {
		views, err := readViews(source, stores, timeout)
		if errors.Is(err, harness.ErrNoResponse) && timeout < s.params.RecoveryLimit {
			timeout = min(3*timeout, s.params.RecoveryLimit)
			deadline = time.Now().Add(ConvergenceTimeout)
			continue
		}
		d, differ := errors.AsType[*difference](err)
		lags := differ || errors.Is(err, harness.ErrCatchingUp)
		if lags && time.Since(began) < catchUpTimeout {
			deadline = time.Now().Add(ConvergenceTimeout)
		}
		if err == nil || time.Now().After(deadline) {
			for _, p := range []checker.Property{agreementProperty, catchUpProperty, sameViewsProperty} {
				s.findings.Count(p, len(views))
			}
			if differ {
				return nil, s.explain(d, source, timeout)
			}
			if err == nil {
				s.noteCompared(slices.Collect(maps.Values(views)))
			}
			return views, err
		}
		time.Sleep(pause)
	}
}

// readViews reads the views of the nodes once. The error is a *difference if two nodes differ, or
// else that of readStore.
func readViews(source servers.Views, nodes []*machines.Machine, timeout time.Duration) (viewSet, error) {
	agreed := viewSet{}
	holders := map[string]*machines.Machine{} // the first node that has each view
	for _, n := range nodes {
		views, err := readStore(source, n, timeout)
		if err != nil {
			return nil, err
		}
		for _, v := range views {
			first, holder := agreed[v.Name], holders[v.Name]
			if holder == nil {
				agreed[v.Name] = v
				holders[v.Name] = n
			} else if differ := compareViews(first, v, "on "+holder.Name, "on "+n.Name); differ != nil {
				differ.Concerns.Nodes = []world.NodeID{world.NodeID(holder.ID), world.NodeID(n.ID)}
				areCurrent := first.Current && v.Current
				return nil, &difference{violation: differ, view: v.Name, a: holder, b: n, areCurrent: areCurrent, stores: nodes}
			}
		}
	}
	return agreed, nil
}

// readReplicas is like readViews, but does not compare the nodes.
func readReplicas(source servers.Views, nodes []*machines.Machine, timeout time.Duration) (replicaViews, error) {
	all := replicaViews{}
	for _, n := range nodes {
		views, err := readStore(source, n, timeout)
		if err != nil {
			return nil, err
		}
		all[n] = viewSet{}
		for _, v := range views {
			all[n][v.Name] = v
		}
	}
	return all, nil
}

// readStore returns the views of one node. The error wraps harness.ErrNoResponse if the node has used
// up the timeout.
func readStore(source servers.Views, n *machines.Machine, timeout time.Duration) (views []servers.View, err error) {
	if err := n.CheckMember(); err != nil {
		return nil, err
	}
	began := time.Now()
	err = wait.WithTimeout(timeout, func(ctx context.Context) (err error) {
		views, err = source.Views(ctx, n.Node)
		return err
	})
	if err != nil && time.Since(began) >= timeout {
		err = fmt.Errorf("%w within %v: %w", harness.ErrNoResponse, timeout, err)
	}
	if err != nil {
		return nil, fmt.Errorf("views of %s: %w", n.Name, err)
	}
	return views, nil
}

// changeSince returns the violation for the first view that has changed, or nil. It ignores the views
// whose lifetime is shorter than the given one.
func (after viewSet) changeSince(before viewSet, lifetime servers.Lifetime) *checker.Violation {
	for _, name := range KeysOfBoth(before, after) {
		old := before[name]
		old.Name = name // the view may be new
		if max(old.Lifetime, after[name].Lifetime) > lifetime {
			continue
		}
		if change := compareViews(old, after[name], "before", "afterward"); change != nil {
			return change
		}
	}
	return nil
}

// dropAdditions removes the fields that are absent from before.
func (after viewSet) dropAdditions(before viewSet) {
	for name, v := range after {
		maps.DeleteFunc(v.Fields, func(field, _ string) bool {
			_, existed := before[name].Fields[field]
			return !existed
		})
	}
}

// compareViews returns nil if two views have the same fields, and otherwise a violation of
// sameViewsProperty with a message such as `view members: n2.learner is "false" on n1 but "true" on n3`.
func compareViews(a, b servers.View, whereA, whereB string) *checker.Violation {
	var all []string
	for _, field := range KeysOfBoth(a.Fields, b.Fields) {
		if text := DescribeField(field, a, b, whereA, whereB); text != "" {
			all = append(all, text)
		}
	}
	if len(all) == 0 {
		return nil
	}
	if omitted := len(all) - quotedFieldsMax; omitted > 0 {
		all = append(all[:quotedFieldsMax], fmt.Sprintf("and %d more", omitted))
	}
	v := sameViewsProperty.Violation("view %s: %s", a.Name, strings.Join(all, "; "))
	v.Part = kindOfView(a)
	v.Concerns.Keys = xslices.Filter(strings.Fields(a.Name), namesObject)
	return v
}

// kindOfView returns the name of the view without the names of objects, which differ between the runs of
// one bug.
func kindOfView(v servers.View) string {
	return strings.Join(slices.DeleteFunc(strings.Fields(v.Name), namesObject), " ")
}

// namesObject reports whether a word of a view's name is the name of an object, such as a stream.
func namesObject(word string) bool {
	return word != strings.ToLower(word) || strings.ContainsAny(word, "0123456789")
}

// DescribeField describes how one field of two views differs, or returns "".
func DescribeField(field string, a, b servers.View, whereA, whereB string) string {
	valueA, inA := a.Fields[field]
	valueB, inB := b.Fields[field]
	if valueA == valueB && inA == inB {
		return ""
	}
	quote := func(value string, isPresent bool) string {
		if !isPresent {
			return "absent"
		}
		return fmt.Sprintf("%q", phrase.Clip(value, quotedValueMax))
	}
	return fmt.Sprintf("%s is %s %s but %s %s", field, quote(valueA, inA), whereA, quote(valueB, inB), whereB)
}

// KeysOfBoth returns the sorted keys that either map has.
func KeysOfBoth[V any](a, b map[string]V) []string {
	return xslices.SortedSet(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))
}
