package engine

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/internal/kv/version"
)

// op is one operation of a batch: a put, a delete (no value), or a range delete (end set).
type op struct {
	key, value, end []byte
}

// model is the expected state of a simulated disk: the durable content, and the pending commits
// that a crash may lose.
type model struct {
	durable map[string]string
	pending [][]op
}

// makeDurable makes the first n pending commits durable.
func (m *model) makeDurable(n int) {
	for _, ops := range m.pending[:n] {
		apply(m.durable, ops)
	}
	m.pending = m.pending[n:]
}

func (m *model) content() map[string]string {
	content := maps.Clone(m.durable)
	for _, ops := range m.pending {
		apply(content, ops)
	}
	return content
}

func apply(content map[string]string, ops []op) {
	for _, o := range ops {
		switch {
		case o.end != nil:
			maps.DeleteFunc(content, func(k, _ string) bool { return k >= string(o.key) && k < string(o.end) })
		case o.value != nil:
			content[string(o.key)] = string(o.value)
		default:
			delete(content, string(o.key))
		}
	}
}

func commitOps(e *Engine, b *Batch, ops []op) {
	for _, o := range ops {
		switch {
		case o.end != nil:
			b.DeleteRange(o.key, o.end)
		case o.value != nil:
			b.Put(o.key, o.value)
		default:
			b.Delete(o.key)
		}
	}
	e.Commit(b)
}

// randSource returns a random number in [0, n). It is backed either by rapid, which can shrink, or
// by a seeded generator.
type randSource func(name string, n int) int

// randomKey picks a key from a small set that spans several key spaces, so that batches overlap.
func randomKey(intN randSource) []byte {
	region, n := uint64(intN("region", 3)), intN("key", 40)
	switch intN("space", 4) {
	case 0:
		return RaftLogKey(region, uint64(n))
	case 1:
		return RegionStateKey(uint64(n))
	default:
		return DataKey([]byte(strings.Repeat("k", 1+n%3) + fmt.Sprint(n)))
	}
}

func randomOps(intN randSource) []op {
	ops := make([]op, 1+intN("ops", 5))
	for i := range ops {
		switch intN("kind", 8) {
		case 0:
			ops[i].key = randomKey(intN)
		case 1:
			ops[i].key, ops[i].end = randomKey(intN), randomKey(intN)
			if bytes.Compare(ops[i].key, ops[i].end) > 0 {
				ops[i].key, ops[i].end = ops[i].end, ops[i].key
			}
			ops[i].end = append(ops[i].end, 0)
		default:
			sizes := []int{0, 1, 30, 1000, 10_000, 40_000, 130_000, 300_000}
			size := sizes[min(intN("size", len(sizes)), intN("size", len(sizes)), intN("size", len(sizes)))]
			ops[i].key, ops[i].value = randomKey(intN), bytes.Repeat([]byte{byte('a' + intN("byte", 26))}, size)
		}
	}
	return ops
}

// modelRun applies random steps to a disk and its model and compares the two.
type modelRun struct {
	t     require.TestingT
	intN  randSource
	disk  SimDisk
	e     *Engine
	batch *Batch
	model model
	// durableCommits is the number of commits that are durable in the model.
	durableCommits int
	trace          []string
}

func newModelRun(t require.TestingT, intN randSource) *modelRun {
	l := &modelRun{t: t, intN: intN, disk: NewSimDisk(), model: model{durable: map[string]string{}}}
	l.open()
	return l
}

func (m *modelRun) open() {
	e, err := m.disk.Open()
	require.NoError(m.t, err)
	m.e, m.batch = e, e.NewBatch()
	m.advanceDurable()
}

func (m *modelRun) commit() {
	m.commitOps(randomOps(m.intN))
}

// burst commits equal-sized values until the memtable is nearly full, to check that the flush
// happens at exactly the right commit.
func (m *modelRun) burst() {
	size := 200 + m.intN("burst size", 2000)
	for i := range 100 + m.intN("burst", 200) {
		value := bytes.Repeat([]byte{byte(i)}, size)
		m.commitOps([]op{{key: DataKey([]byte(fmt.Sprint(i % 50))), value: value}})
	}
}

// replicate stores the values of some operations in a Raft entry, and then applies them. The entry
// may lack some values, or be overwritten or removed by the operations.
func (m *modelRun) replicate() {
	ops := randomOps(m.intN)
	entry := []byte("header")
	for _, o := range ops[m.intN("missing", 2):] {
		entry = append(entry, o.value...)
	}
	index := uint64(m.intN("index", 40))
	m.commitOps([]op{{key: RaftLogKey(1, index), value: entry}})
	m.batch.BeginEntry(1, index)
	m.commitOps(ops)
}

func (m *modelRun) commitOps(ops []op) {
	m.model.pending = append(m.model.pending, ops)
	commitOps(m.e, m.batch, ops)
	m.advanceDurable()
}

// advanceDurable advances the model to the disk's durable position.
func (m *modelRun) advanceDurable() {
	durable := int(m.disk.Durable())
	require.GreaterOrEqual(m.t, durable, m.durableCommits, "the durable position never decreases")
	m.model.makeDurable(durable - m.durableCommits)
	m.durableCommits = durable
}

// crash crashes the disk, keeping a random number of commits that may be below the durable
// position.
func (m *modelRun) crash() {
	durable, position, pending := m.disk.Durable(), m.disk.Position(), len(m.model.pending)
	keep := position - min(position, uint64(m.intN("lose", pending+3)))
	lost := m.disk.Crash(keep, m.intN("torn", 2) == 0)
	require.Equal(m.t, position-max(keep, durable), lost)
	m.model.pending = m.model.pending[:pending-int(lost)]
	m.trace = append(m.trace, fmt.Sprintf("crash: durable %d, keep %d, lost %d", durable, keep, lost))
	m.open()
}

func (m *modelRun) sync() {
	require.NoError(m.t, m.disk.Sync())
	require.Equal(m.t, m.disk.Position(), m.disk.Durable())
	m.advanceDurable()
}

func (m *modelRun) reopen() {
	require.NoError(m.t, m.disk.Close())
	m.open()
}

// check compares the engine's forward scans, reverse scans and point reads with the model.
func (m *modelRun) check() {
	want := m.model.content()
	keys := slices.Sorted(maps.Keys(want))
	i := 0
	m.e.Scan(nil, nil, func(k, v []byte) bool {
		require.Less(m.t, i, len(keys), "unexpected key %q", k)
		require.Equal(m.t, keys[i], string(k))
		require.True(m.t, want[keys[i]] == string(v), "value of %q", k)
		i++
		return true
	})
	require.Equal(m.t, len(keys), i)
	// Cursors do not find Raft entries.
	keys = slices.DeleteFunc(keys, func(key string) bool {
		_, _, isEntry := DecodeRaftLogKey([]byte(key))
		return isEntry
	})
	i = len(keys)
	m.e.ReverseScan(nil, nil, func(k, _ []byte) bool {
		i--
		require.Equal(m.t, keys[i], string(k))
		return true
	})
	require.Zero(m.t, i)
	key := randomKey(m.intN)
	v, ok := m.e.Get(key)
	w, wok := want[string(key)]
	require.Equal(m.t, wok, ok)
	require.True(m.t, string(v) == w, "value of %q", key)
	require.Equal(m.t, uint64(m.durableCommits+len(m.model.pending)), m.disk.Position())
}

func (m *modelRun) step() {
	switch m.intN("step", 40) {
	case 0, 1:
		m.crash()
	case 2:
		m.reopen()
	case 3:
		m.sync()
	case 4:
		m.check()
	case 5:
		m.burst()
	case 6, 7, 8:
		m.e.UseVersion(version.Current)
	case 9, 10, 11, 12, 13, 14, 15, 16:
		m.replicate()
	default:
		m.commit()
	}
}

func TestSimDiskMatchesModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		l := newModelRun(t, func(name string, n int) int { return rapid.IntRange(0, n-1).Draw(t, name) })
		defer l.disk.Crash(0, false)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			l.step()
		}
		l.check()
	})
}

// TestSimDiskIsDeterministic checks that the same steps give the same content under
// different goroutine and GC schedules. It is not parallel, because it changes process-wide
// settings.
func TestSimDiskIsDeterministic(t *testing.T) {
	run := func(seed uint64, procs, gcPercent int) []string {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(procs))
		defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
		r := rand.New(rand.NewPCG(seed, 1))
		l := newModelRun(t, func(_ string, n int) int { return r.IntN(n) })
		for i := range 700 {
			l.step()
			if i%50 == 0 {
				h, pairs := l.e.Hash(nil, nil)
				l.trace = append(l.trace,
					fmt.Sprintf("%d pairs, hash %x, %d of %d durable", pairs, h, l.disk.Durable(), l.disk.Position()))
			}
		}
		require.NoError(t, l.disk.Close())
		return l.trace
	}
	for seed := range uint64(2) {
		first := run(seed, 1, 400)
		require.Greater(t, len(first), 30, "the steps should include crashes")
		require.Equal(t, first, run(seed, 4, 20), "seed %d", seed)
	}
}
