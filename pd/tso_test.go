package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/world"
)

func tso(n uint32) *ordealpb.PDRequest {
	return &ordealpb.PDRequest{Body: &ordealpb.PDRequest_Tso{Tso: &pdpb.TsoRequest{Count: n}}}
}

func TestTimestamps(t *testing.T) {
	t.Parallel()
	h := newMemberHarness(t)
	h.now = world.Time(5 * time.Millisecond)
	get := func(n uint32) [2]int64 {
		ts := h.call(tso(n)).GetTso().GetTimestamp()
		return [2]int64{ts.GetPhysical(), ts.GetLogical()}
	}
	require.Equal(t, [2]int64{5, 1}, get(0))
	require.Equal(t, [2]int64{5, 11}, get(10))
	written := h.disk.Position()
	h.now = world.Time(3 * time.Millisecond)
	require.Equal(t, [2]int64{5, 12}, get(1), "timestamps must not follow the clock backward")
	for range 3 {
		get(tsoCountMax)
	}
	require.Equal(t, [2]int64{6, tsoCountMax}, get(tsoCountMax), "an exhausted millisecond must roll over to the next")
	require.Equal(t, written, h.disk.Position(), "allocating from the reserved batch must not cause a write")
	requireErrorType(t, h, pdpb.ErrorType_INVALID_VALUE, tso(tsoCountMax+1))
	h.crash(0)
	require.Equal(t, [2]int64{5 + tsoBatchMS + 1, 1}, get(1))
	h.now = h.now.Add(100 * time.Millisecond)
	require.Equal(t, [2]int64{5 + tsoBatchMS + 1 + 50, 1}, get(1),
		"timestamps ahead of the clock must advance at half speed")
}

// TestTimestampsAreMonotonic checks that timestamps strictly increase despite crashes and clock
// jumps.
func TestTimestampsAreMonotonic(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := newMemberHarness(t)
		last := [2]int64{}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 4).Draw(t, "what") {
			case 0:
				h.crash(rapid.Uint64Range(0, 3).Draw(t, "kept"))
			case 1:
				h.now = world.Time(rapid.Int64Range(0, int64(20*time.Second)).Draw(t, "now"))
			case 2:
				h.startCall(tso(1)) // not synced, so no client sees the result
			default:
				n := rapid.Uint32Range(1, tsoCountMax).Draw(t, "n")
				ts := h.call(tso(n)).GetTso().GetTimestamp()
				first := [2]int64{ts.GetPhysical(), ts.GetLogical() - int64(n) + 1}
				require.True(t, first[0] > last[0] || first[0] == last[0] && first[1] > last[1], "%v after %v", first,
					last)
				last = [2]int64{ts.GetPhysical(), ts.GetLogical()}
			}
		}
	})
}
