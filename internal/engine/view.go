package engine

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync" //tidy:sync actors of one node share its engine, and each has views of its own

	"github.com/cockroachdb/pebble/v2"
)

// MaxViews bounds the views that are open at once on one engine. Each one keeps Pebble from dropping overwritten
// values, so callers should have a much lower bound of their own and close old views.
const MaxViews = 4096

// ErrExcised says that a part of the view was excised after it was opened.
var ErrExcised = errors.New("engine: a part of the view was excised")

// View is a snapshot of an engine at one moment. A crash or closing the disk ends it. It is read like an engine, but
// errors of the disk are returned. Excise removes keys from views as well: reading a range with excised keys returns
// ErrExcised.
type View struct {
	views *views
	snap  reader
	// excised are ranges, each of start and end; the lock is that of views.
	excised [][2][]byte
}

// views are the open views of one engine.
type views struct {
	mu   sync.Mutex
	open []*View
}

// View opens a view of everything that is committed. The caller closes it.
func (e *Engine) View() *View {
	e.views.mu.Lock()
	defer e.views.mu.Unlock()
	if len(e.views.open) >= MaxViews {
		panic(fmt.Sprintf("engine: %d views are open: somebody does not close them", len(e.views.open)))
	}
	v := &View{views: e.views, snap: e.db.(*pebble.DB).NewSnapshot()}
	e.views.open = append(e.views.open, v)
	return v
}

// OpenViews is how many views are open.
func (e *Engine) OpenViews() int {
	e.views.mu.Lock()
	defer e.views.mu.Unlock()
	return len(e.views.open)
}

// Close ends the view. Closing it again does nothing.
func (v *View) Close() {
	v.views.mu.Lock()
	defer v.views.mu.Unlock()
	if i := slices.Index(v.views.open, v); i >= 0 {
		v.views.open = slices.Delete(v.views.open, i, i+1)
		v.end()
	}
}

// end gives the view back to Pebble.
func (v *View) end() {
	if err := v.snap.Close(); err != nil {
		panic(fmt.Sprintf("engine: close a view: %v", err))
	}
}

// closeAll ends all views, which must happen before the database is closed.
func (vs *views) closeAll() {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for _, v := range vs.open {
		v.end()
	}
	vs.open = nil
}

// excise records that a range is about to be excised.
func (vs *views) excise(start, end []byte) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for _, v := range vs.open {
		v.excised = append(v.excised, [2][]byte{start, end})
	}
}

// Scan is Engine.Scan on the view. If it returns an error, fn has not seen all pairs.
func (v *View) Scan(start, end []byte, fn func(key, value []byte) bool) error {
	if err := scan(v.snap, start, end, false, fn); err != nil {
		return err
	}
	// A scan that has begun is not affected by a later excise.
	v.views.mu.Lock()
	defer v.views.mu.Unlock()
	for _, x := range v.excised {
		if bytes.Compare(x[0], end) < 0 && bytes.Compare(start, x[1]) < 0 {
			return ErrExcised
		}
	}
	return nil
}

// Hash is Engine.Hash on the view.
func (v *View) Hash(start, end []byte) (hash uint64, pairs int, err error) {
	h := NewHasher()
	err = v.Scan(start, end, func(key, value []byte) bool {
		h.Add(key, value)
		return true
	})
	return h.Sum(), h.Pairs(), err
}
