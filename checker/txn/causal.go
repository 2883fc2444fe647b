package txn

import (
	"cmp"
	"math"
	"slices"
)

// Causal consistency and read atomic do not require a total order. Under read atomic, a transaction
// that observes another must observe all its writes. Under causal consistency, it must also observe
// everything that the other transaction observed, and its client's earlier transactions. Both
// levels are decided without a search. A write that must be visible but was not read has to precede
// the version that was read. That is either impossible or orders two writes, and the level holds if
// these constraints are acyclic (Biswas and Enea, 2019).

// checkVisibility decides whether the history satisfies l, which is Causal or ReadAtomic.
func (an *analysis) checkVisibility(l Level) (decision, *proof) {
	g := an.graphFor(l)
	order := g.topologicalOrder(nil)
	if len(order) < int(g.nodes) {
		return no, &proof{graph: g, order: order}
	}
	s := &visibility{analysis: an, graph: g, order: order}
	missed := arc{from: none}
	known := true
	switch {
	case l == Causal:
		missed, known = s.findMissedWrite()
	case an.h.Lists:
		missed = s.fracturedLists()
	default:
		missed = s.fracturedRegisters()
	}

	switch {
	case !known:
		return unknown, nil
	case missed.from != none:
		return no, &proof{graph: g, order: order, missed: &missed}
	}

	// No read has missed a visible write. It remains to check that the order of the writes is
	// consistent with visibility: the graph must stay acyclic when those edges are added.
	newer := newGraph(int(g.txns), false /* splitNodes */, len(s.newer)+len(g.out))
	newer.nodes = g.nodes
	newer.firstTimeNode = g.firstTimeNode
	for v := range g.nodes {
		for _, w := range g.successors(v) {
			newer.add(v, w)
		}
	}

	s.addAppendOrder()
	for _, a := range s.newer {
		newer.add(a.from, a.to)
	}
	newer.finalize()
	order = newer.topologicalOrder(nil)
	if len(order) < int(newer.nodes) {
		visible := &proof{graph: g, order: s.order}
		return no, &proof{graph: newer, order: order, newer: s.newer, visibilityProof: visible}
	}
	if l == Causal && !an.h.Lists {
		an.newer = s.newer
		an.visibilityProof = &proof{graph: g, order: s.order}
	}
	return yes, nil
}

// visibility holds the visibility relation between transactions.
type visibility struct {
	*analysis
	*graph
	// order is a topological order of the graph.
	order []int32
	// chain holds the chain of each transaction. Consecutive transactions of one client form a
	// chain, so that observing one implies observing all its predecessors.
	chain []int32
	// position holds the 1-based position of each transaction in its chain.
	position []int32
	// chains is the number of chains, which is the length of a vector clock.
	chains int
	// seen holds a vector clock for each node: the last visible position in each chain.
	seen [][]int32
	// newer collects the write orders that isNewer infers.
	newer []inferredEdge
}

// addAppendOrder adds the order of the appends to each list to s.newer. It does nothing for
// registers.
func (s *visibility) addAppendOrder() {
	add := func(from, to, key int32) {
		s.newer = append(s.newer, inferredEdge{arc: arc{from: from, to: to, key: key}, reader: none})
	}
	for k := range s.lists {
		v := s.lists[k].versions
		for i := 1; i < len(v); i++ {
			add(v[i-1].txn, v[i].txn, int32(k))
		}
	}
	if !s.h.Lists {
		return
	}
	// An append that was never read follows the last version that was.
	for _, u := range s.uses {
		if v := s.lists[u.key].versions; u.wrote && len(v) > 0 {
			add(v[len(v)-1].txn, u.txn, u.key)
		}
	}
}

// inferredEdge is an edge between two transactions that wrote the same key.
type inferredEdge struct {
	arc
	// reader is a transaction that read the second write while the first write was visible to it.
	// For lists, it is none, because reads show the order of the writes directly.
	reader int32
}

// clockEntriesMax bounds the total size of the vector clocks, in 4-byte entries.
const clockEntriesMax = 1 << 28

// findMissedWrite returns a read that lacks a write that had to be visible to it. known is false if
// the vector clocks would exceed clockEntriesMax. If there is no such read, missed.from is none.
func (s *visibility) findMissedWrite() (missed arc, known bool) {
	s.buildChains()
	if int(s.nodes)*s.chains > clockEntriesMax {
		return missed, false
	}
	s.computeClocks()
	writers := make([][]int32, len(s.keys)) // sorted by chain and position
	for _, t := range s.begins {
		for _, key := range s.writtenKeys(t) {
			writers[key] = append(writers[key], t)
		}
	}

	for _, all := range writers {
		slices.SortFunc(all, func(a, b int32) int {
			return cmp.Or(cmp.Compare(s.chain[a], s.chain[b]), cmp.Compare(s.position[a], s.position[b]))
		})
	}

	// For each read, only the last visible writer of each chain needs checking, since it follows
	// all others in that chain.
	for i := range s.uses {
		u := &s.uses[i]
		if u.readVersion == none {
			continue
		}
		for all := writers[u.key]; len(all) > 0; {
			// all[:n] holds the writers of one chain.
			chain := s.chain[all[0]]
			n := 1
			for n < len(all) && s.chain[all[n]] == chain {
				n++
			}
			upTo := s.seen[u.txn][chain]
			// The reader's clock includes the reader itself, which must not count as a visible
			// writer.
			if chain == s.chain[u.txn] {
				upTo = s.position[u.txn] - 1
			}
			last, _ := slices.BinarySearchFunc(all[:n], upTo+1, func(t, position int32) int {
				return cmp.Compare(s.position[t], position)
			})
			if last > 0 && s.isNewer(all[last-1], u) {
				return arc{from: u.txn, to: all[last-1], key: u.key, rw: true}, true
			}
			all = all[n:]
		}
	}
	return arc{from: none}, true
}

// buildChains partitions the transactions into chains. A client needs another chain if it begins a
// transaction while none of its chains has ended, as after a transaction of unknown outcome.
//
// Each chain is totally ordered by session order, so one position describes everything that is
// visible in it. Positions count from 1.
func (s *visibility) buildChains() {
	s.chain = make([]int32, s.txns)
	s.position = make([]int32, s.txns)
	last := map[string][]int32{} // for each client, the last transaction of each of its chains
	begins, _ := s.byTime()
	for _, t := range begins {
		tails := last[s.h.Txns[t].Client]
		if i := slices.IndexFunc(tails, func(b int32) bool { return s.endedBefore(b, t) }); i >= 0 {
			s.chain[t] = s.chain[tails[i]]
			s.position[t] = s.position[tails[i]]
			tails[i] = t
		} else {
			s.chain[t] = int32(s.chains)
			s.chains++
			last[s.h.Txns[t].Client] = append(tails, t)
		}
		s.position[t]++
	}
}

// computeClocks computes the vector clocks in topological order. The clock of a node is the
// element-wise maximum of the clocks of its predecessors, advanced to the node's own position.
func (s *visibility) computeClocks() {
	s.seen = make([][]int32, s.nodes)
	for _, v := range s.order {
		if s.seen[v] == nil {
			s.seen[v] = make([]int32, s.chains)
		}
		if t := s.txnOf(v); t != none && s.position[t] > 0 {
			s.seen[v][s.chain[t]] = s.position[t]
		}
		for _, w := range s.successors(v) {
			if s.seen[w] == nil {
				s.seen[w] = slices.Clone(s.seen[v])
				continue
			}
			for c, n := range s.seen[v] {
				s.seen[w][c] = max(s.seen[w][c], n)
			}
		}
	}
}

// isNewer reports whether t's write is certainly newer than the version that u read. For registers,
// it also records the inferred order of the two writes.
//
// t must be visible to the reader. Any write is newer than the initial, absent state.
func (s *visibility) isNewer(t int32, u *use) bool {
	if s.h.Lists {
		v := s.versionOf(u.key, t)
		return v == none || v >= u.readVersion
	}
	read := u.readVersion - 1
	if read != none && read != t {
		s.newer = append(s.newer, inferredEdge{arc: arc{from: t, to: read, key: u.key}, reader: u.txn})
		return s.seen != nil && s.seen[t][s.chain[read]] >= s.position[read]
	}
	return read == none
}

// writtenKeys returns the distinct keys that a transaction wrote. Excluded keys are omitted.
func (an *analysis) writtenKeys(t int32) []int32 {
	var keys []int32
	for _, o := range an.txnOps(t) {
		if o.write != none && !an.excluded[o.key] && !slices.Contains(keys, o.key) {
			keys = append(keys, o.key)
		}
	}
	return keys
}

// versionOf returns the index of the version that transaction t created in a list, or none if that
// version was never read.
func (an *analysis) versionOf(key, t int32) int32 {
	for _, o := range an.txnOps(t) {
		if o.key == key && o.write != none && an.writes[o.write].at > 0 {
			return an.lists[key].versionAt[an.writes[o.write].at-1]
		}
	}
	return none
}

// fracturedRegisters finds a fractured read: a transaction that observed one write of another
// transaction but missed a second. It returns the anti-dependency from the reader to that writer,
// or an arc whose from is none.
func (s *visibility) fracturedRegisters() arc {
	for t := range s.committed {
		ownUses := s.usesBy(int32(t))
		reads := map[int32]*use{}
		for i := range ownUses {
			reads[ownUses[i].key] = &ownUses[i]
		}
		for i := range ownUses {
			if ownUses[i].readVersion <= 0 {
				continue
			}
			writer := ownUses[i].readVersion - 1
			for _, key := range s.writtenKeys(writer) {
				if u := reads[key]; u != nil && u.readVersion != none && s.isNewer(writer, u) {
					return arc{from: u.txn, to: writer, key: key, rw: true}
				}
			}
		}
	}
	return arc{from: none}
}

// listPair is an ordered pair of the keys of two lists.
type listPair struct {
	// seen is the list in which a read has observed an append.
	seen int32
	// other is the list in which the read may have missed an append of the same transaction.
	other int32
}

// pairWriter describes a transaction that appended to both lists of a listPair.
type pairWriter struct {
	// version is the transaction's version of the first list.
	version int32
	// latest is the highest version of the second list among this writer and those that precede it
	// in the first list.
	latest int32
	// txn is the transaction that created the version latest.
	txn int32
}

// pairWriters returns the writers of each pair of lists, sorted by version.
func (s *visibility) pairWriters() map[listPair][]pairWriter {
	all := map[listPair][]pairWriter{}
	for t := range int32(len(s.committed)) {
		if !s.committed[t] {
			continue
		}
		keys := s.writtenKeys(t)
		for _, a := range keys {
			v := s.versionOf(a, t)
			for _, b := range keys {
				if a == b || v == none {
					continue
				}
				latest := s.versionOf(b, t)
				if latest == none {
					latest = math.MaxInt32 // after all versions that were read
				}
				pair := listPair{seen: a, other: b}
				all[pair] = append(all[pair], pairWriter{version: v, latest: latest, txn: t})
			}
		}
	}

	//tidy:maporder each entry is sorted independently
	for _, writers := range all {
		slices.SortFunc(writers, func(a, b pairWriter) int { return cmp.Compare(a.version, b.version) })
		for i := 1; i < len(writers); i++ {
			if writers[i].latest < writers[i-1].latest {
				writers[i].latest = writers[i-1].latest
				writers[i].txn = writers[i-1].txn
			}
		}
	}
	return all
}

// fracturedLists is like fracturedRegisters for lists, where a read observes all transactions that
// have appended so far.
func (s *visibility) fracturedLists() arc {
	all := s.pairWriters()
	for t := range s.committed {
		ownUses := s.usesBy(int32(t))
		for _, a := range ownUses {
			for _, b := range ownUses {
				writers := all[listPair{seen: a.key, other: b.key}]
				if a.readVersion <= 0 || b.readVersion == none || len(writers) == 0 {
					continue
				}
				// writers[:n] holds the writers that the read of a.key observed. The last of them
				// knows the highest version of b.key that the transaction must then observe too.
				n, _ := slices.BinarySearchFunc(writers, a.readVersion, func(x pairWriter, v int32) int {
					return cmp.Compare(x.version, v)
				})
				if n > 0 && writers[n-1].latest >= b.readVersion {
					return arc{from: int32(t), to: writers[n-1].txn, key: b.key, rw: true}
				}
			}
		}
	}
	return arc{from: none}
}
