package txn

import (
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// A proof is a path through the nodes of a graph, many of which are auxiliary. This file converts
// it to dependencies between transactions, labels each with its kind and key, and adds the
// transactions that a reader needs in order to verify it. messages.go then formats the result.

// explain converts the proof of a violation of level l into an anomaly. The proof has one of three
// forms: a conflict from the search, a missed write, or a cycle in the graph.
func (an *analysis) explain(l Level, p *proof) anomaly {
	if p.conflict != nil {
		return an.explainConflict(l, p)
	}
	var arcs []arc
	var seen []edge
	if p.missed != nil {
		// The write reaches the reader, and the reader's anti-dependency on it closes the cycle.
		arcs = append(p.path(p.missed.to, p.missed.from), *p.missed)
	} else {
		arcs, seen = an.cycleArcs(l, p)
	}

	cycle := an.edges(p.graph, arcs)
	a := anomaly{Cycle: an.shortenCycle(cycle)}
	for _, e := range seen {
		a.Txns = append(a.Txns, e.From, e.To)
		a.Keys = append(a.Keys, e.Key)
	}

	an.nameCycle(&a)
	d := describer{analysis: an}
	a.Message, a.Brief = d.describeAnomaly(&a), an.summarizeCycle(a.Cycle)
	if p.missed != nil && !an.h.Lists {
		d.addOlder(&a, p)
	}
	d.addCited(&a)
	return a
}

// cycleArcs returns a short cycle in the graph of p. If the cycle has write orders that were
// inferred from visibility, seen holds the dependencies that made those writes visible.
func (an *analysis) cycleArcs(l Level, p *proof) (arcs []arc, seen []edge) {
	nodes := an.findCycle(p.graph, p.order, l)
	for i, v := range nodes {
		a := arc{from: v, to: nodes[(i+1)%len(nodes)], key: none}
		at := slices.IndexFunc(p.newer, func(n inferredEdge) bool {
			return n.from == p.txnOf(a.from) && n.to == p.txnOf(a.to) && a.from == p.commit(n.from)
		})
		if at >= 0 {
			inferred := p.newer[at]
			a = inferred.arc
			if inferred.reader != none {
				path := p.visibilityProof.path(inferred.from, inferred.reader)
				seen = append(seen, an.edges(p.visibilityProof.graph, path)...)
			}
		}
		arcs = append(arcs, a)
	}
	return arcs, seen
}

// path returns a path between two nodes. One must exist.
func (p *proof) path(from, to int32) []arc {
	d := newDynamic(p.graph, p.order)
	d.reaches(from, to)
	arcs, _, _ := d.path(to)
	return arcs
}

// explainConflict describes a conflict in which both possible orders of two writes form a cycle.
func (an *analysis) explainConflict(l Level, p *proof) anomaly {
	c := p.conflict
	a := anomaly{Cycle: an.edges(p.graph, append([]arc{c.second}, c.secondPath...))}
	an.nameCycle(&a)
	if a.Breaks != l {
		// The cycle includes edges that were inferred from the level.
		a.Name = conflictNames[l].name
		a.Elle = conflictNames[l].elle
		a.Breaks = l
	}

	a.Txns = append(a.Txns, toInts(c.txns)...)
	d := describer{analysis: an}
	// Neither alternative involves a read, so these are two concurrent writers of one key.
	if !c.second.rw {
		a.Name = "write conflict"
		a.Elle = ""
		a.Message = d.describeConflict(p)
		a.Brief = "two transactions wrote " + checker.KeyName(an.keys[c.second.key]) +
			", although neither can have ended before the other took its snapshot"
		d.addCited(&a)
		return a
	}

	a.Message, a.Brief = d.describeAnomaly(&a), an.summarizeCycle(a.Cycle)
	if c.first.from != none && !an.replaceOneVersion(&a) {
		a.Message += d.describeVersions(c.first.key, p.txnOf(c.first.to), p.txnOf(c.first.from),
			an.edges(p.graph, c.firstPath))
	}
	d.addCited(&a)
	return a
}

// conflictNames holds, for each level that needs a search, the common name and Elle's name of a
// conflict that has no more specific classification.
var conflictNames = [levels]struct {
	name string
	elle string
}{
	StrictSerializable:             {name: "stale read", elle: "G2-item-realtime"},
	StrongSessionSerializable:      {name: "stale read", elle: "G2-item-process"},
	Serializable:                   {name: "write skew", elle: "G2-item"},
	StrongSnapshotIsolation:        {name: "stale read", elle: "G-single-item-realtime"},
	StrongSessionSnapshotIsolation: {name: "stale read", elle: "G-single-item-process"},
	SnapshotIsolation:              {name: "read skew", elle: "G-single-item"},
}

// explainCore minimizes a register history that violates level l, and describes the result. If
// shrink fails, the anomaly has a generic message and lists all transactions.
func (an *analysis) explainCore(l Level, txns []int32) anomaly {
	committed, _ := an.byTime()
	c := an.shrink(l, txns)
	if c == nil { // the conflict may also rest on orders that other transactions have revealed
		c = an.shrink(l, committed)
	}
	if c == nil {
		return anomaly{
			Name:    conflictNames[l].name,
			Elle:    conflictNames[l].elle,
			Breaks:  l,
			Txns:    toInts(committed),
			Keys:    slices.Clone(an.keys),
			Message: fmt.Sprintf("no order of %d transactions is consistent with their reads", len(committed)),
		}
	}
	a := c.explain(l, c.proof)
	a.Txns = toInts(c.original) // includes transactions that only witness a commit of unknown outcome
	a.Keys = slices.Clone(c.keys)
	// Translate the indexes of the sub-history to those of the whole history.
	for i := range a.Cycle {
		e := &a.Cycle[i]
		e.From = int(c.original[e.From])
		e.To = int(c.original[e.To])
	}
	return a
}

// edges converts a path between nodes into edges between transactions. If the path is a cycle, the
// last edge ends where the first starts.
//
// Auxiliary nodes and the arcs within one transaction are dropped. arcs must not be empty.
func (an *analysis) edges(g *graph, arcs []arc) []edge {
	// Rotate a cycle to start at a transaction boundary, so that no transaction is split.
	if arcs[0].from == arcs[len(arcs)-1].to {
		for range arcs {
			if t := g.txnOf(arcs[0].from); t != none && t != g.txnOf(arcs[len(arcs)-1].from) {
				break
			}
			arcs = append(slices.Clone(arcs[1:]), arcs[0])
		}
	}

	var all []edge
	from := arcs[0].from
	viaTime := false // whether the path since from has passed a time node
	for _, a := range arcs {
		t := g.txnOf(a.to)
		switch {
		case t == none:
			viaTime = viaTime || a.to >= g.firstTimeNode
			continue
		case t == g.txnOf(from):
		case a.key == none:
			all = append(all, an.edge(g, from, a.to, viaTime))
		case a.rw:
			all = append(all, edge{From: int(g.txnOf(from)), To: int(t), Kind: readWrite, Key: an.keys[a.key]})
		default:
			all = append(all, edge{From: int(g.txnOf(from)), To: int(t), Kind: writeWrite, Key: an.keys[a.key]})
		}
		from = a.to
		viaTime = false
	}
	return all
}

// edge determines the kind and key of the dependency between two nodes. viaTime is set if the path
// between the nodes passes through a time node.
//
// If several dependencies connect the transactions, edge prefers wr, then ww, then rw. If none
// does, the edge is a real-time edge.
func (an *analysis) edge(g *graph, from, to int32, viaTime bool) edge {
	a, b := g.txnOf(from), g.txnOf(to)
	// With snapshots, only anti-dependencies start at the begin of a transaction.
	readsOnly := g.splitNodes && from == g.begin(a)
	// The graph stores no labels, so the kind is derived again from the uses of both transactions.
	kinds := []edge{{Kind: writeRead}, {Kind: writeWrite}, {Kind: readWrite, bothWrote: true}, {Kind: readWrite}}
	for _, e := range kinds {
		if (e.isPureAntiDependency() && viaTime) || (!e.isPureAntiDependency() && readsOnly) {
			continue
		}
		for _, u := range an.usesBy(a) {
			for _, w := range an.usesBy(b) {
				if u.key == w.key && an.hasDependency(e.Kind, u, w) && (!e.bothWrote || (u.wrote && w.wrote)) {
					e.From = int(a)
					e.To = int(b)
					e.Key = an.keys[u.key]
					return e
				}
			}
		}
	}
	return edge{From: int(a), To: int(b), Kind: realTime}
}

// hasDependency reports whether there is a dependency of the given kind from a to b, two uses of
// one key.
//
// For registers it recognizes only wr dependencies, since the others need the version order.
func (an *analysis) hasDependency(kind edgeKind, a, b use) bool {
	if !an.h.Lists {
		return kind == writeRead && b.readVersion == a.txn+1
	}
	v := an.lists[a.key].versions
	// writesNext reports whether b appended to the list of length n. An append that no read has
	// seen follows all the known ones.
	writesNext := func(n int32) bool {
		if int(n) < len(v) {
			return v[n].txn == b.txn
		}
		return int(n) == len(v) && b.wrote
	}
	switch kind {
	case writeRead:
		return b.readVersion > 0 &&
			slices.ContainsFunc(v[:b.readVersion], func(v version) bool { return v.txn == a.txn })
	case readWrite:
		return a.readVersion != none && writesNext(a.readVersion)
	}
	i := slices.IndexFunc(v, func(v version) bool { return v.txn == a.txn })
	return i >= 0 && writesNext(int32(i+1))
}

// shortenCycle removes intermediate appenders from a cycle: a read that misses one append also
// misses the next, and a read that observes the next observes both. It modifies cycle in place,
// keeps at least two edges, and leaves a cycle of registers unchanged.
func (an *analysis) shortenCycle(cycle []edge) []edge {
	for i := 0; an.h.Lists && len(cycle) > 2 && i < len(cycle); i++ {
		next := (i + 1) % len(cycle)
		a, b := &cycle[i], cycle[next]
		appends := b.Kind == writeWrite || b.bothWrote
		mergeable := (appends && a.Kind != writeRead) || (b.Kind == writeRead && a.Kind == writeWrite)
		if a.Key != b.Key || !mergeable {
			continue
		}
		if a.isPureAntiDependency() && cycle[(next+1)%len(cycle)].isPureAntiDependency() {
			// Keep the transaction that separates two anti-dependencies, without which snapshot
			// isolation would allow the cycle.
			continue
		}
		a.To = b.To
		if b.Kind == writeRead {
			a.Kind = writeRead
		}
		cycle = slices.Delete(cycle, next, next+1)
		// Start over, since the merged edge may merge with its predecessor.
		i = -1
	}
	return cycle
}

// witness returns the transaction and the key of a read that observed a write of t. Such a read
// proves that t committed, although the outcome of t is unknown.
//
// It requires that t's outcome is unknown and that t counts as committed.
func (an *analysis) witness(t int) (reader int, key int32) {
	op := an.seenBy[t]
	// an.first holds the index of each transaction's first operation, in increasing order.
	after, _ := slices.BinarySearch(an.first, op+1)
	return after - 1, an.ops[op].key
}

// toInts converts transaction indexes to the type that an anomaly stores.
func toInts(txns []int32) []int { return xslices.Map(txns, func(t int32) int { return int(t) }) }

// addWitnesses adds a witness to the anomaly for each of its transactions of unknown outcome. The
// witness is a reader that proves that the transaction committed.
func (an *analysis) addWitnesses(a *anomaly) {
	for _, e := range a.Cycle {
		a.Txns = append(a.Txns, e.From)
	}
	// The list grows during the loop, since a witness may need a witness too.
	for i := 0; i < len(a.Txns); i++ {
		if an.h.Txns[a.Txns[i]].Outcome != checker.Unknown || !an.committed[a.Txns[i]] {
			continue
		}
		reader, key := an.witness(a.Txns[i])
		a.Keys = append(a.Keys, an.keys[key])
		if !slices.Contains(a.Txns, reader) {
			a.Txns = append(a.Txns, reader)
		}
	}
}
