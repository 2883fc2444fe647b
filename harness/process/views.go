package process

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/harness/driver"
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

// divergedError describes how the views of two nodes differ.
type divergedError string

func (e divergedError) Error() string { return string(e) }

// CompareReplicas implements harness.Replicated.
func (s *System) CompareReplicas(world.Proc) (differ string, err error) {
	_, err = s.awaitAgreement()
	if diverged, ok := errors.AsType[divergedError](err); ok {
		return string(diverged), nil
	}
	return "", err
}

// awaitAgreement polls the views of all stores until they agree, because a follower may still be
// applying the last writes. On a timeout, it returns the last error, which may be a divergedError.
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
		_, differ := errors.AsType[divergedError](err)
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

// readViews reads the views of the nodes once. The error is a divergedError if two nodes differ, and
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
			} else if text := describeDifference(first, v, "on "+holders[v.Name], "on "+n.Name); text != "" {
				return nil, divergedError(text)
			}
		}
	}
	return agreed, nil
}

// changeSince describes the first view that has changed, or returns "". It ignores the views whose
// lifetime is shorter than the given one.
func (after viewSet) changeSince(before viewSet, lifetime Lifetime) string {
	for _, name := range keysOfBoth(before, after) {
		old := before[name]
		old.Name = name // the view may be new
		if max(old.Lifetime, after[name].Lifetime) > lifetime {
			continue
		}
		if text := describeDifference(old, after[name], "before", "afterward"); text != "" {
			return text
		}
	}
	return ""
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

// describeDifference returns "" if two views have the same fields, and otherwise a text such as
// `view members: n2.learner is "false" on n1 but "true" on n3`.
func describeDifference(a, b View, whereA, whereB string) string {
	var all []string
	for _, field := range keysOfBoth(a.Fields, b.Fields) {
		if text := describeField(field, a, b, whereA, whereB); text != "" {
			all = append(all, text)
		}
	}
	if len(all) == 0 {
		return ""
	}
	if omitted := len(all) - quotedFieldsMax; omitted > 0 {
		all = append(all[:quotedFieldsMax], fmt.Sprintf("and %d more", omitted))
	}
	return "view " + a.Name + ": " + strings.Join(all, "; ")
}

// describeField is like describeDifference for one field, without the name of the view.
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
