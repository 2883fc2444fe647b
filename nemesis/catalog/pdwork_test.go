package catalog_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

func TestPDOperatorBurst(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	f.leaving = []world.NodeID{5}
	r, err := nemesis.Apply(f.p, f, catalog.PDOperatorBurst{Orders: 40, Pick: 7})
	require.NoError(t, err)
	require.True(t, r.TookEffect)
	require.Regexp(t, `^20 of 40 operators started \(first: r100\d\)$`, r.Text)
	kinds := strings.Join(f.calls, "\n")
	for k := range target.OperatorKindCount {
		require.Contains(t, kinds, "Kind:"+string('0'+rune(k)))
	}
	require.NotContains(t, kinds, "Kind:1 Region:1002 From:2 To:5", "the store is being decommissioned")

	// The same burst produces the same requests.
	again := newFake(5)
	again.leaving = f.leaving
	_, err = nemesis.Apply(again.p, again, catalog.PDOperatorBurst{Orders: 40, Pick: 7})
	require.NoError(t, err)
	require.Equal(t, f.calls, again.calls)
	other := newFake(5)
	_, err = nemesis.Apply(other.p, other, catalog.PDOperatorBurst{Orders: 40, Pick: 8})
	require.NoError(t, err)
	require.NotEqual(t, f.calls, other.calls)
}

// TestPDOperatorBurstTimeout checks that a burst is aborted after two requests time out.
func TestPDOperatorBurstTimeout(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	f.adminErr, f.adminTime = errors.New("silent"), 500*time.Millisecond
	r, err := nemesis.Apply(f.p, f, catalog.PDOperatorBurst{Orders: 40, Pick: 7})
	require.EqualError(t, err, "silent")
	require.Equal(t, fault.Evidence{Text: "no operator was started"}, r)
	require.Len(t, f.calls, catalog.BurstTimeoutsMax)
}
