package txn

import (
	"cmp"
	"math"
	"slices"
)

// Causal consistency and read atomic ask for less than one order for all: who has seen a transaction must see all that it
// did, and to be causal, all that it had seen and all that its client had done before. Both are decided without a
// search. What a transaction has to see and did not is newer than what it read, which either can't be, or says in which
// order two writes came; there is an order of writes for all if these, together, have no cycle (Biswas and Enea).

// visible says whether a history has one of the two levels.
func (j *analysis) visible(l Level) (answer, *proof) {
	g := j.graphFor(l)
	order := g.order(nil)
	if len(order) < int(g.nodes) {
		return no, &proof{graph: g, order: order}
	}
	s := &sight{analysis: j, graph: g, order: order}
	missed, known := arc{from: none}, true
	switch {
	case l == Causal:
		missed, known = s.missed()
	case j.h.Lists:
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
	newer := newGraph(int(g.txns), false, len(s.newer)+len(g.out))
	newer.nodes, newer.moments = g.nodes, g.moments
	for v := range g.nodes {
		for _, w := range g.next(v) {
			newer.add(v, w)
		}
	}
	for k := range j.lists {
		v := j.lists[k].versions
		for i := 1; i < len(v); i++ {
			s.newer = append(s.newer, inferred{arc{from: v[i-1].txn, to: v[i].txn, key: int32(k)}, none})
		}
	}
	for i := range j.uses {
		u := &j.uses[i]
		if v := j.versionsOf(u.key); u.wrote && len(v) > 0 { // nobody read what it appended
			s.newer = append(s.newer, inferred{arc{from: v[len(v)-1].txn, to: u.txn, key: u.key}, none})
		}
	}
	for _, a := range s.newer {
		newer.add(a.from, a.to)
	}
	newer.close()
	if order = newer.order(nil); len(order) < int(newer.nodes) {
		return no, &proof{graph: newer, order: order, newer: s.newer, sight: &proof{graph: g, order: s.order}}
	}
	if l == Causal && !j.h.Lists {
		j.newer, j.sight = s.newer, &proof{graph: g, order: s.order}
	}
	return yes, nil
}

// sight is who has to see whom.
type sight struct {
	*analysis
	*graph
	order []int32
	// Transactions of one client that followed each other are a chain, so that to have seen one is to have seen all before
	// it. chain is that of each transaction, and place where it is there, from 1.
	chain, place []int32
	chains       int
	// seen is, for each node, up to which place of each chain it has seen.
	seen  [][]int32
	newer []inferred
}

// inferred is an edge between two who wrote a key: by read what the second wrote and had to see the first. Of lists it is
// none, since they show their order.
type inferred struct {
	arc
	by int32
}

// sightMax bounds what is remembered, in numbers of 4 bytes.
const sightMax = 1 << 28

// missed finds a read that lacks what its transaction had to see. known is false if there is too much to remember.
func (s *sight) missed() (missed arc, known bool) {
	if s.chainUp(); int(s.nodes)*s.chains > sightMax {
		return missed, false
	}
	s.look()
	writers := make([][]int32, len(s.keys)) // by chain and place
	for t, counts := range s.counts {
		for _, key := range s.written(int32(t)) {
			if counts {
				writers[key] = append(writers[key], int32(t))
			}
		}
	}
	for _, all := range writers {
		slices.SortFunc(all, func(a, b int32) int {
			return cmp.Or(cmp.Compare(s.chain[a], s.chain[b]), cmp.Compare(s.place[a], s.place[b]))
		})
	}
	for i := range s.uses {
		u := &s.uses[i]
		for all := writers[u.key]; u.saw != none && len(all) > 0; {
			chain := s.chain[all[0]]
			n := 1
			for n < len(all) && s.chain[all[n]] == chain {
				n++
			}
			upTo := s.seen[u.txn][chain]
			if chain == s.chain[u.txn] {
				upTo = s.place[u.txn] - 1
			}
			last, _ := slices.BinarySearchFunc(all[:n], upTo+1, func(t, place int32) int { return cmp.Compare(s.place[t], place) })
			if last > 0 && s.isNewer(all[last-1], u) {
				return arc{from: u.txn, to: all[last-1], key: u.key, rw: true}, true
			}
			all = all[n:]
		}
	}
	return arc{from: none}, true
}

// chainUp puts transactions into chains.
func (s *sight) chainUp() {
	s.chain, s.place = make([]int32, s.txns), make([]int32, s.txns)
	last := map[string][]int32{} // of each client, the last transaction of its chains
	begins, _ := s.byTime()
	for _, t := range begins {
		of := last[s.h.Txns[t].Client]
		if i := slices.IndexFunc(of, func(b int32) bool { return s.ended(b, t) }); i >= 0 {
			s.chain[t], s.place[t] = s.chain[of[i]], s.place[of[i]]
			of[i] = t
		} else {
			s.chain[t] = int32(s.chains)
			s.chains++
			last[s.h.Txns[t].Client] = append(of, t)
		}
		s.place[t]++
	}
}

// look finds out who has seen whom.
func (s *sight) look() {
	s.seen = make([][]int32, s.nodes)
	for _, v := range s.order {
		if s.seen[v] == nil {
			s.seen[v] = make([]int32, s.chains)
		}
		if t := s.txnOf(v); t != none && s.place[t] > 0 {
			s.seen[v][s.chain[t]] = s.place[t]
		}
		for _, w := range s.next(v) {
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

// isNewer says whether what t wrote is certainly newer than what somebody read. Of registers that may only follow.
func (s *sight) isNewer(t int32, u *use) bool {
	if s.h.Lists {
		v := s.versionOf(u.key, t)
		return v == none || v >= u.saw
	}
	read := u.saw - 1
	if read != none && read != t {
		s.newer = append(s.newer, inferred{arc{from: t, to: read, key: u.key}, u.txn})
		return s.seen != nil && s.seen[t][s.chain[read]] >= s.place[read]
	}
	return read == none
}

// written are the keys that a transaction wrote, each once.
func (j *analysis) written(t int32) []int32 {
	var keys []int32
	for _, o := range j.of(t) {
		if o.write != none && !j.off[o.key] && !slices.Contains(keys, o.key) {
			keys = append(keys, o.key)
		}
	}
	return keys
}

// versionsOf are those of a list, or none of a register.
func (j *analysis) versionsOf(key int32) []version {
	if !j.h.Lists {
		return nil
	}
	return j.lists[key].versions
}

// versionOf is the place of the version that a transaction left in a list, from 0, or none if nobody read that.
func (j *analysis) versionOf(key, t int32) int32 {
	for _, o := range j.of(t) {
		if o.key == key && o.write != none && j.writes[o.write].at > 0 {
			return j.lists[key].at[j.writes[o.write].at-1]
		}
	}
	return none
}

// fracturedRegisters finds a transaction that read one write of another one and not the other.
func (s *sight) fracturedRegisters() arc {
	reads := make([]*use, len(s.keys))
	for t := range s.counts {
		mine := s.uses[s.usesOf[t]:s.usesOf[t+1]]
		for i := range mine {
			reads[mine[i].key] = &mine[i]
		}
		for i := range mine {
			if mine[i].saw <= 0 {
				continue
			}
			for _, key := range s.written(mine[i].saw - 1) {
				if u := reads[key]; u != nil && u.saw != none && s.isNewer(mine[i].saw-1, u) {
					return arc{from: u.txn, to: mine[i].saw - 1, key: key, rw: true}
				}
			}
		}
		for i := range mine {
			reads[mine[i].key] = nil
		}
	}
	return arc{from: none}
}

// fracturedLists is the same of lists, of which a read shows all transactions that appended to it so far.
func (s *sight) fracturedLists() arc {
	type pair struct{ seen, other int32 }
	// both are who appended to two lists, by the version of the first, with the one whose version of the second is the
	// latest so far.
	type both struct{ version, latest, txn int32 }
	all := map[pair][]both{}
	for t, counts := range s.counts {
		keys := s.written(int32(t))
		for _, a := range keys {
			v := s.versionOf(a, int32(t))
			for _, b := range keys {
				if latest := s.versionOf(b, int32(t)); counts && a != b && v != none {
					if latest == none {
						latest = math.MaxInt32 // behind all that were read
					}
					all[pair{a, b}] = append(all[pair{a, b}], both{v, latest, int32(t)})
				}
			}
		}
	}
	//tidy:maporder each is sorted by itself
	for _, of := range all {
		slices.SortFunc(of, func(a, b both) int { return cmp.Compare(a.version, b.version) })
		for i := 1; i < len(of); i++ {
			if of[i].latest < of[i-1].latest {
				of[i].latest, of[i].txn = of[i-1].latest, of[i-1].txn
			}
		}
	}
	for t := range s.counts {
		mine := s.uses[s.usesOf[t]:s.usesOf[t+1]]
		for i := range mine {
			for k := range mine {
				a, b := &mine[i], &mine[k]
				of := all[pair{a.key, b.key}]
				if a.saw <= 0 || b.saw == none || len(of) == 0 {
					continue
				}
				n, _ := slices.BinarySearchFunc(of, a.saw, func(x both, v int32) int { return cmp.Compare(x.version, v) })
				if n > 0 && of[n-1].latest >= b.saw {
					return arc{from: int32(t), to: of[n-1].txn, key: b.key, rw: true}
				}
			}
		}
	}
	return arc{from: none}
}
