package process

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
	"ordeal/harness/driver"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Views is implemented by an adapter whose nodes can describe their copies of the replicated state.
// That enables the checks in quiet.go, which need no model of the system.
type Views interface {
	// Views returns the views of the store n, without those of which n is not meant to hold a
	// replica. It is called only while no request is in progress, and must not change any view.
	//
	// An error that wraps harness.ErrCatchingUp or harness.ErrVanished fails the run if it
	// persists, and so does a timeout. Any other error then makes the run INCONCLUSIVE.
	Views(ctx context.Context, n *Node) ([]View, error)
}

// View describes one part of the replicated state, as one node has it.
type View struct {
	// Name identifies the view among those of the node, such as "members" or "stream ORDERS".
	// Failures are grouped by its words, except for those with digits or capitals.
	Name string
	// Fields holds the state, such as {"n2.learner": "false"}. It must omit everything that may
	// differ between correct replicas. A failure quotes the fields that differ.
	Fields map[string]string
	// Lifetime decides which events may change the view.
	Lifetime Lifetime
}

// Lifetime describes how long a view stays the same without requests.
type Lifetime int

// The lifetimes, from the longest to the shortest. Nodes must agree on views of every lifetime.
const (
	// Durable views change only through requests.
	Durable Lifetime = iota
	// Volatile views may also change when nodes restart.
	Volatile
	// Expiring views may change at any time, for example when a lease ends.
	Expiring
)

const (
	// viewsTimeout is the first timeout for reading the views of one node. It triples whenever it
	// expires, up to the time that the system may take to recover.
	viewsTimeout = 3 * time.Second
	// convergenceTimeout is how long the comparison is retried after an error.
	convergenceTimeout = 5 * time.Second
	// catchUpTimeout is the additional time for a replica that differs or is catching up. A leader
	// may back off for ten seconds from a follower that was down.
	catchUpTimeout = 20 * time.Second
	// viewsPauseMax bounds the pause between two comparisons, which doubles each time.
	viewsPauseMax = 2 * time.Second
	// quotedFieldsMax is the number of differing fields that a failure quotes.
	quotedFieldsMax = 3
	// quotedValueMax is the length at which a quoted value is cut.
	quotedValueMax = 80
)

// viewSet holds the views on which the nodes agree, by name.
type viewSet map[string]View

// hasViews reports whether the adapter implements Views.
func (s *System) hasViews() bool {
	_, ok := As[Views](s.cfg.Adapter)
	return ok
}

// CompareReplicas waits until all stores have the same views. Its result is that of a harness.Check.
func (s *System) CompareReplicas(world.Proc) error {
	_, err := s.awaitAgreement()
	return err
}

// awaitAgreement polls the views of all stores until they agree, because a follower may still be
// applying the last writes. On a timeout, it returns the last error, which may be a violation.
// The set is empty if the adapter has no views.
func (s *System) awaitAgreement() (viewSet, error) {
	source, ok := As[Views](s.cfg.Adapter)
	if !ok {
		return nil, nil
	}
	began := time.Now()
	deadline := began.Add(convergenceTimeout)
	timeout := viewsTimeout
	for pause := leaderWaitInterval; ; pause = min(2*pause, viewsPauseMax) {
		views, err := readViews(source, s.Stores(), timeout)
		if errors.Is(err, harness.ErrNoResponse) && timeout < s.recoveryLimit {
			timeout = min(3*timeout, s.recoveryLimit)
			deadline = time.Now().Add(convergenceTimeout)
			continue
		}
		_, differ := errors.AsType[*checker.Violation](err)
		lags := differ || errors.Is(err, harness.ErrCatchingUp)
		if lags && time.Since(began) < catchUpTimeout {
			deadline = time.Now().Add(convergenceTimeout)
		}
		if err == nil || time.Now().After(deadline) {
			s.findings.count(agreementProperty, len(views))
			return views, err
		}
		time.Sleep(pause)
	}
}

// readViews reads the views of the nodes once. The error is a violation if two nodes differ, and
// wraps harness.ErrNoResponse if one has used up the timeout.
func readViews(source Views, nodes []*Node, timeout time.Duration) (viewSet, error) {
	agreed := viewSet{}
	holders := map[string]string{} // the name of the first node that has each view
	for _, n := range nodes {
		if err := n.checkMember(); err != nil {
			return nil, err
		}
		var views []View
		began := time.Now()
		err := withTimeout(timeout, func(ctx context.Context) (err error) {
			views, err = source.Views(ctx, n)
			return err
		})
		if err != nil && time.Since(began) >= timeout {
			err = fmt.Errorf("%w within %v: %w", harness.ErrNoResponse, timeout, err)
		}
		if err != nil {
			return nil, fmt.Errorf("views of %s: %w", n.Name, err)
		}
		for _, v := range views {
			first, seen := agreed[v.Name]
			if !seen {
				agreed[v.Name] = v
				holders[v.Name] = n.Name
			} else if differ := compareViews(first, v, "on "+holders[v.Name], "on "+n.Name); differ != nil {
				return nil, differ
			}
		}
	}
	return agreed, nil
}

// changeSince returns the violation for the first view that has changed, or nil. It ignores the views
// whose lifetime is shorter than the given one.
func (after viewSet) changeSince(before viewSet, lifetime Lifetime) *checker.Violation {
	for _, name := range keysOfBoth(before, after) {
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
// agreementProperty with a message such as `view members: n2.learner is "false" on n1 but "true" on n3`.
func compareViews(a, b View, whereA, whereB string) *checker.Violation {
	var all []string
	for _, field := range keysOfBoth(a.Fields, b.Fields) {
		if text := describeField(field, a, b, whereA, whereB); text != "" {
			all = append(all, text)
		}
	}
	if len(all) == 0 {
		return nil
	}
	if omitted := len(all) - quotedFieldsMax; omitted > 0 {
		all = append(all[:quotedFieldsMax], fmt.Sprintf("and %d more", omitted))
	}
	v := agreementProperty.Violation("view %s: %s", a.Name, strings.Join(all, "; "))
	v.Part = a.kind()
	v.Concerns.Keys = xslices.Filter(strings.Fields(a.Name), namesObject)
	return v
}

// kind returns the name of the view without the names of objects, which differ between the runs of
// one bug.
func (v View) kind() string {
	return strings.Join(slices.DeleteFunc(strings.Fields(v.Name), namesObject), " ")
}

// namesObject reports whether a word of a view's name is the name of an object, such as a stream.
func namesObject(word string) bool {
	return word != strings.ToLower(word) || strings.ContainsAny(word, "0123456789")
}

// describeField describes how one field of two views differs, or returns "".
func describeField(field string, a, b View, whereA, whereB string) string {
	valueA, inA := a.Fields[field]
	valueB, inB := b.Fields[field]
	if valueA == valueB && inA == inB {
		return ""
	}
	quote := func(v View, field string) string {
		value, ok := v.Fields[field]
		if !ok {
			return "absent"
		}
		return fmt.Sprintf("%q", driver.Clip(value, quotedValueMax))
	}
	return fmt.Sprintf("%s is %s %s but %s %s", field, quote(a, field), whereA, quote(b, field), whereB)
}

// keysOfBoth returns the sorted keys that either map has.
func keysOfBoth[V any](a, b map[string]V) []string {
	keys := slices.Collect(maps.Keys(a))
	keys = slices.AppendSeq(keys, maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}
