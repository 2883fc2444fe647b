package engine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync" //tidy:sync actors of one node share its engine, and each has its own views

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
)

// MaxViews is the maximum number of open views per engine. Each view keeps Pebble from dropping
// overwritten values, so callers should enforce a much lower limit and close old views.
const MaxViews = 4096

// ErrExcised is returned when reading a range that was excised after the view was opened.
var ErrExcised = errors.New("engine: part of the view was excised")

// View is a point-in-time snapshot of an engine. It is closed when the disk crashes or is closed.
// Unlike the engine's methods of the same names, its methods return corruption as an error. Excise
// also removes keys from views; reading a range that overlaps an excision returns ErrExcised.
type View struct {
	views *viewSet `restart:"external"`
	snap  reader   `restart:"external"`
	// excised holds the [start, end) ranges excised since the view was opened. It is guarded by
	// views.mu.
	excised []keyRange
}

// viewSet tracks the open views of one engine, and the tables that are being staged.
type viewSet struct {
	mu   sync.Mutex
	open []*View
	// writing holds the stagings with an open table, whose writer runs a goroutine.
	writing []*Staging
}

// View returns a snapshot of all committed data. The caller must close it. View panics if MaxViews
// views are already open.
func (e *Engine) View() *View {
	e.views.mu.Lock()
	defer e.views.mu.Unlock()
	if len(e.views.open) >= MaxViews {
		panic(fmt.Sprintf("engine: view leak: %d views are open", len(e.views.open)))
	}
	v := &View{views: e.views, snap: e.db.(*pebble.DB).NewSnapshot()}
	e.views.open = append(e.views.open, v)
	return v
}

// OpenViews returns the number of open views.
func (e *Engine) OpenViews() int { return e.views.count() }

func (vs *viewSet) count() int {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	return len(vs.open)
}

// Close releases the view. It is idempotent.
func (v *View) Close() {
	v.views.mu.Lock()
	defer v.views.mu.Unlock()
	if i := slices.Index(v.views.open, v); i >= 0 {
		v.views.open = slices.Delete(v.views.open, i, i+1)
		v.closeSnapshot()
	}
}

// closeSnapshot closes the Pebble snapshot.
func (v *View) closeSnapshot() {
	if err := v.snap.Close(); err != nil {
		panic(fmt.Sprintf("engine: close view: %v", err))
	}
}

// setWriting records whether s has an open table.
func (vs *viewSet) setWriting(s *Staging, writing bool) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	vs.writing = slices.DeleteFunc(vs.writing, func(o *Staging) bool { return o == s })
	if writing {
		vs.writing = append(vs.writing, s)
	}
}

// closeAll closes all views and staged tables. It must be called before the database is closed.
func (vs *viewSet) closeAll() {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for _, s := range vs.writing {
		_ = s.writer.Close() // the next Open deletes the table
	}
	vs.writing = nil
	for _, v := range vs.open {
		v.closeSnapshot()
	}
	vs.open = nil
}

// excise records that a range is about to be excised.
func (vs *viewSet) excise(start, end []byte) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for _, v := range vs.open {
		v.excised = append(v.excised, keyRange{start: start, end: end})
	}
}

// Scan is like [Engine.Scan], but reads the view. If it returns an error, fn may not have seen all
// pairs.
func (v *View) Scan(start, end []byte, fn func(key, value []byte) bool) error {
	if err := scan(v.snap, start, end, fn); err != nil {
		return err
	}
	// An excision does not affect a scan that has already started.
	end = effectiveEnd(start, end)
	v.views.mu.Lock()
	defer v.views.mu.Unlock()
	for _, x := range v.excised {
		if (end == nil || bytes.Compare(x.start, end) < 0) && bytes.Compare(start, x.end) < 0 {
			return ErrExcised
		}
	}
	return nil
}

// Hash returns the hash (see [Hasher]) and the number of the pairs in [start, end). The bounds are
// as for Scan.
func (v *View) Hash(start, end []byte) (hash uint64, pairs int, err error) {
	h := NewHasher()
	err = v.Scan(start, end, func(key, value []byte) bool {
		h.Add(key, value)
		return true
	})
	return h.Sum(), h.Pairs(), err
}

// Hasher computes the xxHash64 of a sequence of pairs. Given pairs in key order, it produces the
// same hash as [View.Hash]. Lengths are hashed too, so that "ab"="c" and "a"="bc" differ.
type Hasher struct {
	digest xxhash.Digest
	pairs  int
}

// NewHasher returns an empty Hasher.
func NewHasher() *Hasher {
	h := &Hasher{}
	h.digest.Reset()
	return h
}

// Add adds a pair to the hash.
func (h *Hasher) Add(key, value []byte) {
	var lengths [8]byte
	binary.BigEndian.PutUint32(lengths[:4], uint32(len(key)))
	binary.BigEndian.PutUint32(lengths[4:], uint32(len(value)))
	for _, part := range [][]byte{lengths[:], key, value} {
		_, _ = h.digest.Write(part) // never fails
	}
	h.pairs++
}

// Sum returns the hash of the pairs added so far.
func (h *Hasher) Sum() uint64 { return h.digest.Sum64() }

// Pairs returns the number of pairs added.
func (h *Hasher) Pairs() int { return h.pairs }
