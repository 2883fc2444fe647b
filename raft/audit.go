package raft

import (
	"slices"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"ordeal/internal/kv/audit"
)

// Audit compares the group's copies of its state with the library, its log and the engine; see
// package audit. The owner must have committed its batch. applied and conf are the owner's own
// records of its applied entry and its membership.
func (g *Group) Audit(r *audit.Report, applied ID, conf *ConfState) {
	audit.Equal(r, "the applied entry", applied, "the Raft group's applied entry", g.applied)
	if !sameConf(conf, g.log.conf) {
		r.Differ("the membership", FormatConf(conf), "the Raft configuration", FormatConf(g.log.conf))
	}
	g.log.audit(r)
	g.auditPositions(r)
	g.auditMembers(r)
	if !g.rn.HasReady() { // only a Ready updates the copies
		g.auditStatus(r)
	}
}

// HasOutput reports whether the library has work for the next Ready. Unlike HasReady, it has no
// side effects.
func (g *Group) HasOutput() bool { return g.rn.HasReady() }

// sameConf reports whether two memberships are equal, regardless of the order of their peers.
func sameConf(a, b *ConfState) bool {
	same := func(x, y []uint64) bool {
		isMissing := func(id uint64) bool { return !slices.Contains(y, id) }
		return len(x) == len(y) && !slices.ContainsFunc(x, isMissing)
	}
	return same(a.GetVoters(), b.GetVoters()) && same(a.GetVotersOutgoing(), b.GetVotersOutgoing()) &&
		same(a.GetLearners(), b.GetLearners()) && same(a.GetLearnersNext(), b.GetLearnersNext())
}

// auditPositions compares the positions that the group has recorded with its log.
func (g *Group) auditPositions(r *audit.Report) {
	l := g.log
	audit.AtMost(r, "the truncated index", l.truncated.Index, "the applied index", g.applied.Index)
	audit.AtMost(r, "the applied index", g.applied.Index, "the commit index", g.CommitIndex())
	audit.AtMost(r, "the commit index", g.CommitIndex(), "the last index", l.lastIndex())
	durable := max(l.cache.stable, l.truncated.Index)
	audit.AtMost(r, "the applied index", g.applied.Index, "the durable index", durable)
	audit.Equal(r, "the term", g.term, "the term in the hard state", l.hardState.GetTerm())
	if r.Mismatch != nil {
		return // the log may be unable to look up terms
	}

	audit.AtMost(r, "the term of the last entry", g.LastTerm(), "the current term", g.term)
	term, _ := l.Term(g.applied.Index) // the index is in range
	audit.Equal(r, "the term of the applied entry", g.applied.Term, "its term in the log", term)
	if !g.IsLeader() {
		return
	}
	for _, e := range slices.Backward(l.cache.entries) {
		if e.GetTerm() != g.term || e.GetIndex() <= g.applied.Index {
			break
		}
		if IsConfChange(e) {
			audit.Equal(r, "the leader's last conf change", g.lastConfChange, "the last one in its log", idOf(e))
			break
		}
	}
}

// auditMembers compares the group's configuration with the peers that the library tracks.
func (g *Group) auditMembers(r *audit.Report) {
	conf := g.log.conf
	voters, learners := 0, 0
	g.rn.WithProgress(func(id uint64, kind etcd.ProgressType, _ tracker.Progress) {
		switch {
		case kind == etcd.ProgressTypeLearner && slices.Contains(conf.GetLearners(), id):
			learners++
		case kind == etcd.ProgressTypePeer && slices.Contains(conf.GetVoters(), id):
			voters++
		case !slices.Contains(conf.GetVotersOutgoing(), id):
			r.Differ("one of the Raft library's peers", id, "the Raft configuration", FormatConf(conf))
		}
	})
	audit.Equal(r, "the number of voters", len(conf.GetVoters()), "their number in the Raft library", voters)
	audit.Equal(r, "the number of learners", len(conf.GetLearners()), "their number in the Raft library", learners)
}

// auditStatus compares the group's copies of the library's state with that state.
func (g *Group) auditStatus(r *audit.Report) {
	st := g.rn.BasicStatus()
	audit.Equal(r, "the hard state", g.HardState(), "that of the Raft library", hardStateOf(st.HardState))
	audit.Equal(r, "the leader", g.lead, "that of the Raft library", st.Lead)
	audit.Equal(r, "the role", g.role, "that of the Raft library", st.RaftState)
	audit.Zero(r, "the number of proposals without a position", len(g.proposed), "after the last Ready")
	// The library counts a snapshot as applied only once it is durable.
	if g.applied.Index > g.log.truncated.Index {
		audit.Equal(r, "the applied index", g.applied.Index, "that of the Raft library", st.Applied)
	}
}

// audit compares the log's summary of its entries with the cache and the engine.
func (l *log) audit(r *audit.Report) {
	audit.Equal(r, "the size of the log", l.bytes, "the sum of its entries' sizes", sumSizes(r, l.sizes))

	// The queries of sizes add up the shorter part of the log, so try one position in each half.
	for _, n := range [...]int{len(l.sizes) / 3, len(l.sizes) - len(l.sizes)/3} {
		index, bytes := l.truncated.Index+uint64(n), sumSizes(r, l.sizes[n:])
		audit.Equal(r, "the size of a suffix of the log", l.bytesAfter(index), "the sum of its entries' sizes", bytes)
		audit.Equal(r, "the index before a suffix of a given size", l.firstIndexWithin(bytes), "its true index", index)
	}

	count, first, last := l.eng.EntrySpan(l.region)
	audit.Equal(r, "the length of the log", len(l.sizes), "the number of its entries in the engine", count)
	if count == 0 {
		audit.Zero(r, "the number of terms", len(l.terms), "in an empty log")
	} else {
		audit.Equal(r, "the first index", l.truncated.Index+1, "the first index in the engine", first)
		audit.Equal(r, "the last index", l.lastIndex(), "the last index in the engine", last)
		l.auditTerms(r)
	}

	audit.AtMost(r, "the number of cached entries", len(l.cache.entries), "the length of the log", len(l.sizes))
	if r.Mismatch == nil {
		l.auditCache(r)
	}
}

// auditTerms checks the list of the terms in a log that is not empty.
func (l *log) auditTerms(r *audit.Report) {
	audit.AtMost(r, "the minimum number of terms in a log with entries", 1, "the number of terms", len(l.terms))
	previous := l.truncated
	for i, start := range l.terms {
		if i == 0 {
			audit.Equal(r, "the start of the log's first term", start.Index, "the first index", previous.Index+1)
		}
		audit.AtMost(r, "the start of a term", start.Index, "the last index", l.lastIndex())
		audit.AtMost(r, "the earliest start of a term", previous.Index+1, "its start", start.Index)
		audit.AtMost(r, "a term in the log", previous.Term, "the following one", start.Term)
		previous = start
	}
}

// auditCache compares the cached entries with the log's summary. The summary must be valid.
func (l *log) auditCache(r *audit.Report) {
	c := &l.cache
	cachedBytes := sumSizes(r, l.sizes[len(l.sizes)-len(c.entries):])
	audit.Equal(r, "the size of the entry cache", c.bytes, "the sum of its entries' sizes", cachedBytes)
	audit.AtMost(r, "the durable index", c.stable, "the last index", l.lastIndex())
	first := c.firstIndex(l)
	audit.AtMost(r, "the last uncached index", first-1, "the durable index", max(c.stable, l.truncated.Index))
	if len(c.entries) == 0 {
		return
	}

	// Terms never decrease, so the entries at both ends of each term suffice.
	for i, start := range l.terms {
		last := l.lastIndex()
		if i+1 < len(l.terms) {
			last = l.terms[i+1].Index - 1
		}
		if last < first {
			continue
		}
		for _, index := range [...]uint64{max(start.Index, first), last} {
			audit.Equal(r, "a cached entry", idOf(c.entries[index-first]),
				"the log's entry at its position", ID{Index: index, Term: start.Term})
		}
	}
}

// sumSizes returns the sum of the sizes of entries.
func sumSizes(r *audit.Report, sizes []uint32) (sum uint64) {
	r.Visit(len(sizes))
	for _, size := range sizes {
		sum += uint64(size)
	}
	return sum
}

// ReleasableBytes returns the size of the cached entries that are durable and applied.
func (g *Group) ReleasableBytes() uint64 {
	c := &g.log.cache
	needed := g.log.lastIndex() - max(min(g.applied.Index, c.stable), c.firstIndex(g.log)-1)
	bytes := c.bytes
	for _, size := range g.log.sizes[uint64(len(g.log.sizes))-needed:] {
		bytes -= uint64(size)
	}
	return bytes
}
