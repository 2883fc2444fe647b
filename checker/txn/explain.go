package txn

import (
	"fmt"
	"slices"

	"ordeal/checker"
)

// explain converts the proof of a violation of level l into an anomaly.
func (j *analysis) explain(l Level, p *proof) anomaly {
	if p.clash != nil {
		return j.explainClash(l, p)
	}
	var way []arc
	var seen []edge
	if p.missed != nil {
		way = append(p.path(p.missed.to, p.missed.from), *p.missed)
	} else {
		nodes := j.cycle(p.graph, p.order, l)
		for i, v := range nodes {
			a := arc{from: v, to: nodes[(i+1)%len(nodes)], key: none}
			for _, n := range p.newer {
				if n.from == p.txnOf(a.from) && n.to == p.txnOf(a.to) && a.from == p.commit(n.from) {
					if a = n.arc; n.by != none {
						seen = append(seen, j.edges(p.sight.graph, p.sight.path(n.from, n.by))...)
					}
					break
				}
			}
			way = append(way, a)
		}
	}
	a := anomaly{Cycle: j.shorten(j.edges(p.graph, way))}
	for _, e := range seen {
		a.Txns, a.Keys = append(a.Txns, e.From, e.To), append(a.Keys, e.Key)
	}
	j.nameCycle(&a)
	t := describer{analysis: j}
	a.Message = t.describeAnomaly(&a)
	if p.missed != nil && !j.h.Lists {
		t.addOlder(&a, p)
	}
	j.addWitnesses(&a)
	return a
}

// path returns a path between two nodes. One must exist.
func (p *proof) path(from, to int32) []arc {
	d := newDynamic(p.graph, p.order)
	d.reaches(from, to)
	way, _, _ := d.path(to)
	return way
}

// explainClash describes a conflict in which both possible orders of two writes form a cycle.
func (j *analysis) explainClash(l Level, p *proof) anomaly {
	c := p.clash
	a := anomaly{Cycle: j.edges(p.graph, append([]arc{c.or}, c.orWay...))}
	if j.nameCycle(&a); a.Breaks != l {
		// The cycle includes edges that were inferred from the level.
		a.Name, a.Elle, a.Breaks = clashNames[l][0], clashNames[l][1], l
	}
	for _, txn := range c.txns {
		a.Txns = append(a.Txns, int(txn))
	}
	j.addWitnesses(&a)
	t := describer{analysis: j}
	if !c.or.rw {
		for _, e := range j.edges(p.graph, c.eitherWay) {
			a.Keys = append(a.Keys, e.Key)
		}
		a.Name, a.Elle = "write conflict", ""
		a.Message = t.describeConflict(p)
		return a
	}
	if a.Message = t.describeAnomaly(&a); c.either.from != none && a.Name != lostUpdate {
		a.Message += "; " + t.describeVersions(p)
	}
	return a
}

var clashNames = [levels][2]string{
	StrictSerializable:             {"stale read", "G2-item-realtime"},
	StrongSessionSerializable:      {"stale read", "G2-item-process"},
	Serializable:                   {"write skew", "G2-item"},
	StrongSnapshotIsolation:        {"stale read", "G-single-item-realtime"},
	StrongSessionSnapshotIsolation: {"stale read", "G-single-item-process"},
	SnapshotIsolation:              {"read skew", "G-single-item"},
}

// explainCore minimizes a register history that violates level l, and describes the result.
func (j *analysis) explainCore(l Level, txns []int32) anomaly {
	c := j.shrink(l, txns)
	if c == nil {
		a := anomaly{Name: clashNames[l][0], Elle: clashNames[l][1], Breaks: l,
			Message: fmt.Sprintf("no order of %d transactions is consistent with their reads", len(txns))}
		for _, t := range txns[:min(len(txns), coreShown)] {
			a.Txns = append(a.Txns, int(t))
		}
		return a
	}
	a := c.explain(l, c.proof)
	a.Txns = nil
	for _, t := range c.from {
		// includes transactions that only witness a commit of unknown outcome
		a.Txns = append(a.Txns, int(t))
	}
	for i := range a.Cycle {
		e := &a.Cycle[i]
		e.From, e.To = int(c.from[e.From]), int(c.from[e.To])
	}
	return a
}

// edges converts a path between nodes into edges between transactions. If the path is a cycle, the
// last edge ends where the first starts.
func (j *analysis) edges(g *graph, way []arc) []edge {
	// Rotate a cycle to start at a transaction boundary, so that no transaction is split.
	if way[0].from == way[len(way)-1].to {
		for range way {
			if t := g.txnOf(way[0].from); t != none && t != g.txnOf(way[len(way)-1].from) {
				break
			}
			way = append(slices.Clone(way[1:]), way[0])
		}
	}
	var all []edge
	from, moment := way[0].from, false
	for _, a := range way {
		t := g.txnOf(a.to)
		switch {
		case t == none:
			moment = moment || a.to >= g.moments
			continue
		case t == g.txnOf(from):
		case a.key == none:
			all = append(all, j.edge(g, from, a.to, moment))
		case a.rw:
			all = append(all, edge{int(g.txnOf(from)), int(t), readWrite, j.keys[a.key], false})
		default:
			all = append(all, edge{int(g.txnOf(from)), int(t), writeWrite, j.keys[a.key], false})
		}
		from, moment = a.to, false
	}
	return all
}

// edge determines the kind and key of the dependency between two nodes. moment reports that the
// path between them passes through a time node.
func (j *analysis) edge(g *graph, from, to int32, moment bool) edge {
	a, b := g.txnOf(from), g.txnOf(to)
	// With snapshots, only anti-dependencies start at the begin of a transaction.
	readsOnly := g.two && from == g.begin(a)
	for _, e := range []edge{{Kind: writeRead}, {Kind: writeWrite}, {Kind: readWrite, apart: true}, {Kind: readWrite}} {
		if e.readsOnly() && moment || !e.readsOnly() && readsOnly {
			continue
		}
		for i := j.usesOf[a]; i < j.usesOf[a+1]; i++ {
			for k := j.usesOf[b]; k < j.usesOf[b+1]; k++ {
				u, w := &j.uses[i], &j.uses[k]
				if u.key == w.key && j.follows(e.Kind, u, w) && (!e.apart || u.wrote && w.wrote) {
					e.From, e.To, e.Key = int(a), int(b), j.keys[u.key]
					return e
				}
			}
		}
	}
	return edge{From: int(a), To: int(b), Kind: realTime}
}

// follows reports whether there is a dependency of the given kind from a to b, two uses of one key.
func (j *analysis) follows(kind edgeKind, a, b *use) bool {
	if !j.h.Lists {
		return kind == writeRead && b.saw == a.txn+1
	}
	v := j.lists[a.key].versions
	n := int32(len(v))
	switch kind {
	case writeRead:
		return b.saw > 0 && slices.ContainsFunc(v[:b.saw], func(v version) bool { return v.txn == a.txn })
	case readWrite:
		return a.saw != none && (a.saw < n && v[a.saw].txn == b.txn || a.saw == n && b.wrote)
	}
	i := slices.IndexFunc(v, func(v version) bool { return v.txn == a.txn })
	return i >= 0 && (i+1 < len(v) && v[i+1].txn == b.txn || i+1 == len(v) && b.wrote)
}

// shorten removes intermediate appenders from a cycle: a read that misses one append also misses
// the next, and a read that observes the next observes both.
func (j *analysis) shorten(cycle []edge) []edge {
	for i := 0; j.h.Lists && len(cycle) > 2 && i < len(cycle); i++ {
		next := (i + 1) % len(cycle)
		a, b := &cycle[i], cycle[next]
		appends := b.Kind == writeWrite || b.apart
		if a.Key != b.Key || !(appends && a.Kind != writeRead || b.Kind == writeRead && a.Kind == writeWrite) {
			continue
		}
		if a.readsOnly() && cycle[(next+1)%len(cycle)].readsOnly() {
			// keep the transaction that separates two anti-dependencies, without which snapshot
			// isolation would allow the cycle
			continue
		}
		a.To = b.To
		if b.Kind == writeRead {
			a.Kind = writeRead
		}
		cycle = slices.Delete(cycle, next, next+1)
		i = -1
	}
	return cycle
}

// witness returns the transaction and the key whose read proves that t, of unknown outcome,
// committed.
func (j *analysis) witness(t int) (by int, key int32) {
	op := j.seenBy[t]
	after, _ := slices.BinarySearch(j.first, op+1)
	return after - 1, j.ops[op].key
}

// addWitnesses adds to a the readers that prove that its transactions of unknown outcome committed.
func (j *analysis) addWitnesses(a *anomaly) {
	for _, e := range a.Cycle {
		a.Txns = append(a.Txns, e.From)
	}
	for i := 0; i < len(a.Txns); i++ {
		if j.h.Txns[a.Txns[i]].Outcome != checker.Unknown {
			continue
		}
		by, key := j.witness(a.Txns[i])
		a.Keys = append(a.Keys, j.keys[key])
		if !slices.Contains(a.Txns, by) {
			a.Txns = append(a.Txns, by)
		}
	}
}
