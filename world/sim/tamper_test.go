package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// runTampered sends messages from node 1 to node 2, tampers with the middle third, and returns the
// numbers that arrived. Messages are sampled for replay from the start.
func runTampered(t *testing.T, what world.LinkFault) (got []uint64, done, after world.LinkEffects) {
	_, got = sendNumbered(t, fixedLatency(), 3000, time.Millisecond, func(w *World) {
		w.cfg.KindOf = kindOf
		w.After(time.Second, func() { w.Tamper(2, what) })
		w.After(2*time.Second, func() { done = w.EndTamper(2) })
		w.After(3*time.Second, func() { after = w.EndTamper(2) })
	})
	return got, done, after
}

// kindOf puts one message in a thousand into a separate kind.
func kindOf(payload []byte) uint64 { return min(decodeNumber(payload)%1000, 1) }

func TestTamperReorder(t *testing.T) {
	t.Parallel()
	got, done, after := runTampered(t, world.LinkFault{Reorder: 20, Delay: 100 * time.Millisecond})
	require.Len(t, got, 3000, "nothing is lost")
	require.InDelta(t, 200, done.Reordered, 50)
	require.Zero(t, done.Duplicated+done.Replayed)
	require.Equal(t, world.LinkEffects{}, after)
	require.IsIncreasing(t, got[:1000])
	overtaken := 0
	for i := 1; i < len(got); i++ {
		if got[i] < got[i-1] {
			overtaken++
		}
	}
	require.Greater(t, overtaken, 100)
}

func TestTamperDuplicate(t *testing.T) {
	t.Parallel()
	got, done, _ := runTampered(t, world.LinkFault{Duplicate: 20, Delay: 100 * time.Millisecond})
	require.Len(t, got, 3000+int(done.Duplicated))
	require.InDelta(t, 200, done.Duplicated, 50)
	times := map[uint64]int{}
	for _, n := range got {
		times[n]++
		require.LessOrEqual(t, times[n], 2)
	}
}

// TestTamperReplay checks that replayed messages can predate the start of the fault.
func TestTamperReplay(t *testing.T) {
	t.Parallel()
	got, done, _ := runTampered(t, world.LinkFault{Replay: 20, Delay: 100 * time.Millisecond})
	require.Len(t, got, 3000+int(done.Replayed))
	require.InDelta(t, 200, done.Replayed, 50)
	oldest, high := uint64(0), uint64(0)
	for _, n := range got {
		if n < high {
			oldest = max(oldest, high-n)
		}
		high = max(high, n)
	}
	require.Greater(t, oldest, uint64(900))
}

// TestTamperExemptsRequestsAndOtherNodes checks that Tamper affects neither requests nor other
// nodes.
func TestTamperExemptsRequestsAndOtherNodes(t *testing.T) {
	t.Parallel()
	w, got := sendNumbered(t, fixedLatency(), 1000, time.Millisecond, func(w *World) {
		w.cfg.KindOf = kindOf
		w.Tamper(7, world.LinkFault{Reorder: 100, Duplicate: 100, Replay: 100, Delay: time.Second})
		require.Equal(t, world.LinkEffects{}, w.EndTamper(7))
	})
	require.Len(t, got, 1000)
	require.IsIncreasing(t, got)
	w.Tamper(7, world.LinkFault{Reorder: 100, Duplicate: 100, Delay: time.Second})
	require.Zero(t, w.tamperWith(&link{}, &event{kind: KindRequest, src: w.node(7), to: w.node(1)}))
	require.Zero(t, w.EndTamper(7))
}
