package spec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

// The values of the key bootstrap.
const (
	// bootstrapAll is the default: all stores are members from their first start.
	bootstrapAll = "all"
	// bootstrapFirst lets the first store found the cluster alone. The others join it.
	bootstrapFirst = "first"
)

// setupRetryInterval is the pause before a request that forms the cluster is repeated.
const setupRetryInterval = 200 * time.Millisecond

// joins returns the value of $JOINS. It stays set when the node restarts.
func (s scope) joins() bool {
	return s.node.Joins || (s.file.Bootstrap == bootstrapFirst && s.node.ID > 1)
}

// memberID returns the value of $MEMBER: $ID at first, and an unused number after each removal.
func (s scope) memberID() int { return s.memberIDAfter(s.node.Removals()) }

// memberIDAfter returns the value that $MEMBER has after the given number of removals of the node.
func (s scope) memberIDAfter(removals int) int { return s.number() + removals*len(s.node.All) }

// peer returns the store of $PEER, through which the node can join: the leader if that is known and
// is another store, or else the first other store. A single store is its own peer.
func (s scope) peer() *servers.Node {
	candidates := append([]*servers.Node{s.node.Leader()}, s.node.Members()...)
	return cmp.Or(xslices.Find(candidates, func(n *servers.Node) bool { return n != nil && n.ID != s.node.ID }), s.node)
}

// checkMembership validates the combination of the key bootstrap and the roles of the operations.
func (a loader) checkMembership(root *yaml.Node, m *mistakes) {
	at := child(root, "bootstrap")
	first := a.file.Bootstrap == bootstrapFirst
	m.require(first || a.file.Bootstrap == "" || a.file.Bootstrap == bootstrapAll, at,
		"bootstrap: want all, or first if the other nodes join n1")
	usesJoins := refersTo("JOINS", a.file.Server.templates())
	m.require(!first || a.withRole(roleAdd) != nil || usesJoins, at,
		"bootstrap: first needs an operation with the role add, or $JOINS in start")
	spares := child(root, "spares")
	m.require(a.file.Spares == 0 || (a.file.Spares > 0 && a.file.Spares < a.file.Server.Nodes), spares,
		"spares: want a number from 0 to one less than the key nodes, which must be set and includes them")
	m.require(a.file.Spares == 0 || a.withRole(roleRemove) != nil, spares,
		"spares needs an operation with the role remove")

	for _, o := range a.operations {
		node := child(child(root, "operations"), o.name)
		if o.Role == roleAdd || o.Role == rolePromote {
			m.require(first || a.withRole(roleRemove) != nil, node,
				"%s is unused: declare an operation with the role remove, or bootstrap: first", o.name)
		}
		if o.Role == roleRemove {
			// The setup check can miss this mistake, if the leader reaches the empty node first.
			advice := a.adviceOnJoining()
			m.require(usesJoins || advice == "", child(root, "start"), "%s", advice)
		}
		m.require(!first || !o.BeforeStart, child(node, "before_start"),
			"before_start needs bootstrap: all, because all nodes start before the first request")
	}
}

// parseNonVoters validates the key non_voters, and records the IDs of its nodes.
func (a loader) parseNonVoters(root *yaml.Node, m *mistakes) {
	if len(a.file.NonVoters) == 0 {
		return
	}
	at := child(root, "non_voters")
	stores := servers.ExampleNodes(a.Adapter, cmp.Or(a.file.Server.Nodes, servers.DefaultNodes), servers.Settings{})
	names := xslices.Map(stores[0].Stores(), func(n *servers.Node) string { return n.Name })
	for _, name := range a.file.NonVoters {
		id := slices.Index(names, name) + 1
		m.require(id > 0, at, "non_voters: unknown node %q; the key nodes includes the non-voters, and gives %s",
			name, strings.Join(names, ", "))
		m.require(id != 1, at, "non_voters: n1 must vote, because a cluster needs a voter, and is set up through n1")
		m.require(id == 0 || !slices.Contains(a.nonVoters, id), at, "non_voters: duplicate node %s", name)
		a.nonVoters = append(a.nonVoters, id)
	}
	m.require(!a.isSharded(), at, "non_voters cannot be combined with shards, whose list reports their learners")
	m.require(a.file.Spares == 0, at, "non_voters cannot be combined with spares, because a resize removes any node")
	m.require(a.file.Failover == nil || *a.file.Failover, at,
		"non_voters cannot be combined with failover: false, which lets the server wait for any node")
}

// adviceOnJoining returns the error for a file that does not use $JOINS, or "" if a new node would not found
// a cluster. It would if start singles out the first store. It may if later members must be added although
// no request founds the cluster.
func (a *Adapter) adviceOnJoining() string {
	switch {
	case refersTo("IS_FIRST", a.file.Server.templates()):
		return "a replaced node would found a second cluster: in start, use ${if $JOINS ...}, " +
			"and bootstrap: first in place of $IS_FIRST"
	case a.withRole(roleAdd) != nil && a.withRole(roleInit) == nil:
		return "a replaced node may found a second cluster: in start, use ${if $JOINS ...}; " +
			"if a new node needs no flag, confirm that with env: {JOINS: $JOINS}"
	}
	return ""
}

// clusterParts returns the implementations of the interfaces that clusterRoles enable.
func (a loader) clusterParts() (parts []any) {
	if a.withRole(roleTransfer) != nil && !a.isSharded() {
		parts = append(parts, declaredTransfer{a.Adapter})
	}
	if a.withRole(roleRemove) != nil {
		parts = append(parts, members{a.Adapter})
	}
	if a.withRole(roleInit) != nil || a.file.Bootstrap == bootstrapFirst {
		stock, _ := servers.As[servers.Setup](a.Adapter)
		parts = append(parts, formation{a: a.Adapter, stock: stock})
	}
	return parts
}

// declaredTransfer implements servers.Transfer.
type declaredTransfer struct{ a *Adapter }

// Transfer implements servers.Transfer.
func (d declaredTransfer) Transfer(ctx context.Context, from, to *servers.Node) error {
	return d.a.perform(ctx, d.a.withRole(roleTransfer), from, to)
}

// members implements servers.Members and servers.Admitter.
type members struct{ a *Adapter }

// Remove implements servers.Members. Some leaders refuse to remove themselves, so after a failure
// such a node is asked to step down before the next attempt.
func (p members) Remove(ctx context.Context, gateway, n *servers.Node) error {
	servers.PostponeAnnouncement(ctx) // a probe comes first
	err := p.change(ctx, p.a.withRole(roleRemove), n)
	if transfer, ok := servers.As[servers.Transfer](p.a); ok && err != nil && n.Leader() == n {
		ctx = live.WithAnnouncer(ctx, nil)     // a transfer is no change of members
		_ = transfer.Transfer(ctx, n, gateway) // the next failure repeats it
	}
	return err
}

// Add implements servers.Members. It leaves the request to Admit unless it must precede the start,
// because many servers contact the new member before they respond.
func (p members) Add(ctx context.Context, _, n *servers.Node) error {
	servers.PostponeAnnouncement(ctx) // there may be no request
	if add := p.a.withRole(roleAdd); add != nil && add.BeforeStart {
		return p.change(ctx, add, n)
	}
	return nil
}

// Admit implements servers.Admitter. A node that joins by itself needs neither of the requests, and
// a non-voter is never promoted.
func (p members) Admit(ctx context.Context, n *servers.Node) error {
	servers.PostponeAnnouncement(ctx) // there may be no request
	roles := []string{roleAdd}
	if !n.NonVoter {
		roles = append(roles, rolePromote)
	}
	for _, role := range roles {
		if o := p.a.withRole(role); o != nil && !o.BeforeStart {
			if err := p.change(ctx, o, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// change sends a membership change to the leader. If no leader is known, it tries the stores in
// turn. The error wraps workloads.ErrNoEffect only if every attempt was rejected.
func (p members) change(ctx context.Context, o *operation, target *servers.Node) error {
	receivers := slices.DeleteFunc(target.Members(), func(n *servers.Node) bool { return n.ID == target.ID })
	receivers = append(receivers, target) // last, because it is useful only if it leads
	if leader := target.Leader(); leader != nil {
		receivers = []*servers.Node{leader}
	}

	var failure error
	for _, n := range receivers {
		err := p.send(ctx, o, n, target)
		if err == nil {
			return nil
		}
		if failure == nil || (errors.Is(failure, workloads.ErrNoEffect) && !errors.Is(err, workloads.ErrNoEffect)) {
			failure = err
		}
	}
	return fmt.Errorf("operation %s: %w", o.name, failure)
}

// send sends a membership change to n. For a removal, n must serve: an isolated leader could
// otherwise confirm one that it has never committed, and Ordeal would wipe a voter.
func (p members) send(ctx context.Context, o *operation, n, target *servers.Node) error {
	if o == p.a.withRole(roleRemove) {
		if err := servers.ProbeClient(ctx, p.a, n); err != nil {
			return workloads.NoEffect(err)
		}
	}
	return p.a.perform(ctx, o, n, target)
}

// formation implements servers.Setup for a cluster that is formed by requests.
type formation struct {
	a *Adapter
	// stock, unless it is nil, is the setup of the stock client, which needs the cluster.
	stock servers.Setup
}

// Setup implements servers.Setup. It retries each step until ctx ends, so that earlier steps are
// rarely repeated.
func (f formation) Setup(ctx context.Context, first *servers.Node) error {
	var steps []func() error
	if o := f.a.withRole(roleInit); o != nil {
		steps = append(steps, func() error { return f.a.perform(ctx, o, first, first) })
	}
	if f.a.file.Bootstrap == bootstrapFirst {
		for _, n := range first.Members()[1:] {
			steps = append(steps, func() error { return members{f.a}.Admit(ctx, n) })
		}
	}
	if f.stock != nil {
		steps = append(steps, func() error { return f.stock.Setup(ctx, first) })
	}
	for _, step := range steps {
		for err := step(); err != nil; err = step() {
			if !wait.Sleep(ctx, setupRetryInterval) {
				return err
			}
		}
	}
	return nil
}
