package healthy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

// A server must release what it holds for a client once that client has gone. Rounds of identical clients
// visit the quiet system, and leave without cleaning up. The simulation counts each server's descriptors,
// and its goroutines by the function that has started them. Pools and caches grow for a few rounds, and
// timers end some goroutines late. Only a count that grows with every one of many rounds, and that stays
// high for minutes, is therefore a leak.

var leakProperty = checker.Property{
	Title:  "resource leak",
	Stalls: true,
	Text:   "The goroutines and descriptors of a server do not grow with the number of clients that have left.",
}

const (
	// leakRounds is the number of rounds in each of which a count must grow. The rounds end as soon as no
	// count has, which is usually after the first.
	leakRounds = 10
	// roundPause is the time that the servers get to notice that the clients of a round have left.
	roundPause = 500 * time.Millisecond
	// leakPatience is how long a count must stay high. It outlasts the usual timeouts of idle connections and
	// sessions. leakPollInterval is the interval at which it is checked meanwhile.
	leakPatience     = 6 * time.Minute
	leakPollInterval = 10 * time.Second

	// visitKey is the key that all visits use.
	visitKey = "visit"
	// A visit opens visitWatches watches, and leaves an event of visitEventBytes for each of them unread. That
	// exceeds the buffers of the usual transports.
	visitWatches    = 256
	visitEventBytes = 1000
	// hastyTimeout is the timeout of a call that the client abandons. A write usually takes longer.
	hastyTimeout = time.Millisecond
)

// descriptorsName is the name of the count of descriptors.
const descriptorsName = "descriptors"

// resource identifies a count of one store.
type resource struct {
	store *machines.Machine
	// name is descriptorsName, or describes goroutines.
	name string
}

// checkLeaks lets rounds of clients visit all stores.
func (q *quietChecks) checkLeaks() error {
	if err := q.startAll("the faults"); err != nil {
		return err
	}
	first, err := q.visitAndCount() // the first clients may start what all later ones share
	if err != nil {
		return err
	}
	q.suite.findings.Count(leakProperty, len(q.suite.cluster.Stores()))
	var growing []resource
	last := first
	for round := range leakRounds {
		now, err := q.visitAndCount()
		if err != nil {
			return err
		}
		if round == 0 {
			growing = slices.Collect(maps.Keys(now))
		}
		growing = slices.DeleteFunc(growing, func(r resource) bool { return now[r] <= last[r] })
		if len(growing) == 0 {
			return nil
		}
		last = now
	}

	var idle map[resource]int // the counts without clients
	for waited := time.Duration(0); waited < leakPatience; waited += leakPollInterval {
		time.Sleep(leakPollInterval)
		if idle, err = q.countResources(); err != nil {
			return err
		}
		// A server that has released half of the growth will release the rest. A smaller decline may be
		// unrelated to the clients.
		growing = slices.DeleteFunc(growing, func(r resource) bool { return idle[r] <= (first[r]+last[r])/2 })
		if len(growing) == 0 {
			return nil
		}
	}
	r := slices.MinFunc(growing, func(a, b resource) int {
		// Goroutines often hold the descriptors, and only their count names a function.
		if isDescriptors := a.name == descriptorsName; isDescriptors != (b.name == descriptorsName) {
			return strings.Compare(b.name, a.name)
		}
		return strings.Compare(a.name+a.store.Name, b.name+b.store.Name)
	})
	v := leakProperty.Violation("the %s of %s grew with each of %d rounds of clients, from %d to %d, "+
		"and mostly remain %v after the clients have left",
		r.name, r.store.Name, leakRounds, first[r], last[r], leakPatience)
	if idle[r]-last[r] >= leakRounds {
		v = leakProperty.Violation("the %s of %s keep growing even without clients, from %d to %d in %v",
			r.name, r.store.Name, last[r], idle[r], leakPatience)
	}
	v.Part = r.name
	v.Concerns.Nodes = []world.NodeID{world.NodeID(r.store.ID)}
	return v
}

// visitAndCount performs one round, and returns the counts after it.
func (q *quietChecks) visitAndCount() (map[resource]int, error) {
	const description = "connects a client to each node, which makes calls and leaves abruptly"
	q.step.Record(world.FaultRecord{Description: description})
	_ = wait.Each(q.suite.cluster.Stores(), func(m *machines.Machine) error {
		// A client that fails to connect leaves nothing behind, which only hides a leak.
		return wait.WithTimeout(machines.CommandTimeout, func(ctx context.Context) error {
			return servers.WithClient(ctx, q.suite.params.Adapter, m.Node, func(c servers.Client) error {
				q.suite.visit(ctx, c, q.workloads)
				return nil
			})
		})
	})
	time.Sleep(roundPause)
	return q.countResources()
}

// countResources returns the counts of all stores.
func (q *quietChecks) countResources() (map[resource]int, error) {
	counts := map[resource]int{}
	for _, m := range q.suite.cluster.Stores() {
		err := wait.WithTimeout(machines.CommandTimeout, func(ctx context.Context) error {
			usage, err := m.Usage(ctx)
			counts[resource{store: m, name: descriptorsName}] = usage.Descriptors
			for creator, n := range usage.Goroutines {
				name := "goroutines started by " + creator[strings.LastIndex(creator, "/")+1:]
				counts[resource{store: m, name: name}] += n
			}
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("count the resources: %w", err)
		}
	}
	return counts, nil
}

// visit makes calls of the kinds that the named workloads use, and leaves whatever they open. Their results
// do not matter. All visits use the same key, so that no server has a reason to keep more for them.
func (s *Suite) visit(ctx context.Context, c servers.Client, workloadNames []string) {
	// call gives each call its own timeout, so that one which hangs does not prevent the others.
	call := func(method string, timeout time.Duration, f func(context.Context)) {
		if workloads.Supports(c, method) {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			f(ctx)
		}
	}
	timeout := s.params.RequestTimeout
	put := func(ctx context.Context) { _ = c.Put(ctx, visitKey, firstValue) }
	call("Put", timeout, put)
	call("Get", timeout, func(ctx context.Context) { _, _ = c.Get(ctx, visitKey) })
	if r, ok := c.(workloads.Ranges); ok {
		call("Scan", timeout, func(ctx context.Context) { _, _ = r.Scan(ctx, visitKey, visitKey+"~", 1, false) })
	}
	if q, ok := c.(workloads.Queues); ok && slices.Contains(workloadNames, "queue") {
		queue := workloads.QueueNames()[0]
		call("Take", timeout, func(ctx context.Context) { _, _ = q.Take(ctx, queue, workloads.RedeliverAfter) })
	}
	if w, ok := c.(workloads.Watches); ok && slices.Contains(workloadNames, "watch") {
		call("Watch", timeout, func(ctx context.Context) { _, _ = w.Watch(ctx, visitKey, 0, 1) })
	}
	if f, ok := c.(workloads.Feeds); ok && slices.Contains(workloadNames, "watch") {
		call("StartWatch", machines.CommandTimeout, func(ctx context.Context) { s.abandonWatches(ctx, f) })
	}
	call("Put", hastyTimeout, put)
}

// abandonWatches acts as a watcher that has fallen behind and gives up. It opens many watches, reads
// nothing, and cancels them all while their events are still backed up in the server.
func (s *Suite) abandonWatches(ctx context.Context, f workloads.Feeds) {
	defer f.CloseWatches()
	span := checker.Span{Key: visitKey}
	for id := range int64(visitWatches) {
		if f.StartWatch(ctx, checker.Watch{ID: id + 1, Span: span}) != nil {
			return
		}
	}
	wait.Sleep(ctx, servers.ShortWait)
	event := strings.Repeat("v", min(visitEventBytes, machines.ValueBytesMax(s.params.Adapter)))
	_, _ = f.Commit(ctx, []checker.Change{{Span: span, Value: event}})
	wait.Sleep(ctx, servers.ShortWait)
	for id := range int64(visitWatches) {
		if f.CancelWatch(ctx, id+1) != nil {
			return
		}
	}
	wait.Sleep(ctx, servers.ShortWait)
}
