package daemon

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"

	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/mvcc"
	"ordeal/system/store"
)

// brokenKeysPath is the path at which a store lists the broken keys that it has found.
const brokenKeysPath = "/broken-keys.json"

// brokenKey is a transactional key whose records are malformed or contradict each other.
type brokenKey struct {
	Key    []byte `json:"key"`
	Reason string `json:"reason"`
}

// problem describes the key and the remedy.
func (k brokenKey) problem() string {
	return fmt.Sprintf("Key %q is broken: %s. Requests that include this key may fail or return an old value. "+
		"Erase it with `ordeal ctl purge %x`, and write it again.", k.Key, k.Reason, k.Key)
}

// serveBrokenKeys serves brokenKeysPath.
func (n *node) serveBrokenKeys(w http.ResponseWriter, r *http.Request) {
	var found []*mvcc.BrokenError
	if err := n.inspect(r.Context(), func(s *store.Store, _ *pd.Member) { found = s.BrokenKeys() }); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	writeJSON(w, xslices.Map(found, func(e *mvcc.BrokenError) brokenKey {
		return brokenKey{Key: e.Key(), Reason: e.Reason}
	}))
}

// IsKeyBroken reports whether a reachable store has found broken records of a key. It returns an
// error if PD has no leader.
func (c *StatusClient) IsKeyBroken(ctx context.Context, nodes Topology, key []byte) (bool, error) {
	v, err := c.View(ctx, nodes.PD, "")
	if err != nil {
		return false, err
	}
	stores := xslices.Map(v.Stores, func(s StoreView) NodeAddrs { return NodeAddrs{Clients: s.Clients} })
	return slices.ContainsFunc(c.brokenKeys(ctx, stores), func(k brokenKey) bool { return bytes.Equal(k.Key, key) }), nil
}

// brokenKeys returns the keys that any of the stores reports as broken, in order.
func (c *StatusClient) brokenKeys(ctx context.Context, stores []NodeAddrs) []brokenKey {
	all := slices.Concat(fetchFromEach[[]brokenKey](ctx, c, stores, brokenKeysPath)...)
	slices.SortStableFunc(all, func(a, b brokenKey) int { return bytes.Compare(a.Key, b.Key) })
	return slices.CompactFunc(all, func(a, b brokenKey) bool { return bytes.Equal(a.Key, b.Key) })
}
