package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
)

// logModel pairs a real log with an in-memory reference model.
type logModel struct {
	t         *rapid.T
	eng       *engine.Engine
	l         *log
	truncated ID
	// entries holds the expected entries after truncated.
	entries []*raftpb.Entry
	// term is the term of the next appended entry.
	term       uint64
	applied    uint64
	cacheBytes uint64
}

func (m *logModel) last() uint64 { return m.truncated.Index + uint64(len(m.entries)) }

func (m *logModel) commit(do func(b *engine.Batch)) {
	b := m.eng.NewBatch()
	do(b)
	m.eng.Commit(b)
}

// append adds entries, possibly replacing unapplied ones, and randomly marks them durable.
func (m *logModel) append(*rapid.T) {
	low := max(m.applied, m.truncated.Index) + 1
	first := rapid.Uint64Range(low, m.last()+1).Draw(m.t, "first")
	if first <= m.last() {
		m.term++
	}
	var es []*raftpb.Entry
	for i := range rapid.IntRange(1, 5).Draw(m.t, "entries") {
		size := rapid.IntRange(0, 60).Draw(m.t, "size")
		es = append(es, &raftpb.Entry{Index: new(first + uint64(i)), Term: new(m.term), Data: make([]byte, size)})
	}
	m.commit(func(b *engine.Batch) { m.l.append(b, es) })
	m.entries = append(m.entries[:first-m.truncated.Index-1:first-m.truncated.Index-1], es...)
	if rapid.Bool().Draw(m.t, "durable") {
		m.l.cache.stable = m.last()
	}
}

// apply advances the applied index, trims the cache and checks its size bound.
func (m *logModel) apply(*rapid.T) {
	m.applied = max(m.applied, m.truncated.Index)
	if m.applied < m.l.cache.stable {
		m.applied = rapid.Uint64Range(m.applied, m.l.cache.stable).Draw(m.t, "applied")
	}
	m.l.cache.trim(m.l, m.applied)
	require.LessOrEqual(m.t, m.l.cache.bytes, 2*m.cacheBytes+m.bytesAfter(min(m.applied, m.l.cache.stable)))
}

func (m *logModel) bytesAfter(index uint64) (n uint64) {
	for _, e := range m.entries {
		if e.GetIndex() > index {
			n += uint64(proto.Size(e))
		}
	}
	return n
}

func (m *logModel) compact(*rapid.T) {
	if m.applied <= m.truncated.Index {
		return
	}
	to := rapid.Uint64Range(m.truncated.Index+1, m.applied).Draw(m.t, "to")
	removed := m.entries[:to-m.truncated.Index]
	at := ID{Index: to, Term: removed[len(removed)-1].GetTerm()}
	m.commit(func(b *engine.Batch) { m.l.compact(b, at) })
	m.entries = m.entries[len(removed):]
	m.truncated = at
}

// restart replaces the log with a snapshot beyond its last entry.
func (m *logModel) restart(*rapid.T) {
	m.term++
	at := ID{Index: m.last() + 3, Term: m.term}
	m.commit(func(b *engine.Batch) { m.l.resetToSnapshot(b, at) })
	m.entries = nil
	m.truncated = at
	m.applied = at.Index
}

// reload loads the log from disk again, as after a process restart.
func (m *logModel) reload(*rapid.T) {
	l, err := loadLog(m.eng, 7, m.truncated, m.cacheBytes)
	require.NoError(m.t, err)
	m.l = l
}

// check compares the log with the model on every query.
func (m *logModel) check(*rapid.T) {
	last, err := m.l.LastIndex()
	require.NoError(m.t, err)
	require.Equal(m.t, m.last(), last)
	require.Equal(m.t, m.bytesAfter(m.truncated.Index), m.l.bytes)
	term, err := m.l.Term(m.truncated.Index)
	require.NoError(m.t, err)
	require.Equal(m.t, m.truncated.Term, term)
	for _, e := range m.entries {
		term, err := m.l.Term(e.GetIndex())
		require.NoError(m.t, err)
		require.Equal(m.t, e.GetTerm(), term)
	}
	_, err = m.l.Term(m.last() + 1)
	require.ErrorIs(m.t, err, etcd.ErrUnavailable)
	if len(m.entries) == 0 {
		return
	}
	lo := rapid.Uint64Range(m.truncated.Index+1, m.last()).Draw(m.t, "lo")
	hi := rapid.Uint64Range(lo+1, m.last()+1).Draw(m.t, "hi")
	size := rapid.Uint64Range(0, 300).Draw(m.t, "max")
	got, err := m.l.Entries(lo, hi, size)
	require.NoError(m.t, err)
	want := m.entries[lo-m.truncated.Index-1 : hi-m.truncated.Index-1]
	sum := uint64(0)
	for i, e := range want {
		sum += uint64(proto.Size(e))
		if sum > size && i > 0 {
			want = want[:i]
			break
		}
	}
	require.Len(m.t, got, len(want))
	for i := range want {
		require.True(m.t, proto.Equal(want[i], got[i]), "entry %d", want[i].GetIndex())
	}
	keep := m.l.firstIndexWithin(size)
	require.LessOrEqual(m.t, m.bytesAfter(keep), size)
	require.True(m.t, keep == m.truncated.Index || m.bytesAfter(keep-1) > size)
}

// TestLogMatchesModel checks that a log behaves like a fully in-memory log, regardless of which
// entries are cached.
func TestLogMatchesModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		disk := simdisk.New()
		defer func() { require.NoError(t, disk.Close()) }()
		eng, err := disk.Open()
		require.NoError(t, err)
		m := &logModel{t: t, eng: eng, truncated: ID{InitialIndex, InitialTerm}, term: 6, applied: InitialIndex}
		m.cacheBytes = rapid.SampledFrom([]uint64{0, 50, 500}).Draw(t, "cache")
		m.reload(t)
		t.Repeat(map[string]func(*rapid.T){
			"append":  m.append,
			"more":    m.append, // makes appends twice as likely
			"apply":   m.apply,
			"compact": m.compact,
			"restart": m.restart,
			"reload":  m.reload,
			"":        m.check,
		})
	})
}

// TestLogMissingOnDisk checks that a missing entry causes a panic rather than a short read.
func TestLogMissingOnDisk(t *testing.T) {
	t.Parallel()
	disk := simdisk.New()
	eng, err := disk.Open()
	require.NoError(t, err)
	defer func() { require.NoError(t, disk.Close()) }()
	l, err := loadLog(eng, 7, ID{}, 0)
	require.NoError(t, err)
	b := eng.NewBatch()
	l.append(b, []*raftpb.Entry{
		{Index: new(uint64(1)), Term: new(uint64(1))},
		{Index: new(uint64(2)), Term: new(uint64(1))},
	})
	eng.Commit(b)
	l.cache.stable = 2
	l.cache.trim(l, 2)
	b.Delete(engine.RaftLogKey(7, 2))
	eng.Commit(b)
	require.PanicsWithValue(t, "raft: region 7: entries [1, 3) of log (0, 2] missing on disk: got 1, <nil>",
		func() { _, _ = l.Entries(1, 3, 1000) })
}
