package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
	"ordeal/world/pacing"
)

// TestHeldMessages checks when the messages of one turn arrive, over a link with a latency of 1 ms.
func TestHeldMessages(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, tc := range []struct {
		name   string
		slacks []world.Slack
		bytes  int
		// responds makes the receiver respond to each message.
		responds bool
		// fault runs 2 ms after the turn.
		fault func(*World)
		want  []time.Duration
	}{
		{name: "timer", slacks: []world.Slack{world.FullSlack, world.FullSlack}, want: []time.Duration{5 * ms, 5 * ms}},
		{name: "urgent successor", slacks: []world.Slack{world.FullSlack, world.NoSlack}, want: []time.Duration{ms, ms}},
		{name: "large", slacks: []world.Slack{world.FullSlack}, bytes: pacing.BytesMax + 1, want: []time.Duration{ms}},
		{
			name:   "no response",
			slacks: []world.Slack{world.UntilResponse, world.UntilResponse},
			want:   []time.Duration{ms, 5 * ms},
		},
		{
			name:     "response",
			slacks:   []world.Slack{world.UntilResponse, world.UntilResponse},
			responds: true,
			want:     []time.Duration{ms, 3 * ms},
		},
		{name: "crash", slacks: []world.Slack{world.FullSlack}, fault: func(w *World) { require.NoError(t, w.Crash(1)) }},
		{
			name:   "pause",
			slacks: []world.Slack{world.FullSlack},
			fault: func(w *World) {
				require.NoError(t, w.Pause(1))
				w.After(8*ms, func() { w.Resume(1) })
			},
			want: []time.Duration{11 * ms},
		},
	} {
		w := newWorld(t, Config{Net: fixedLatency()})
		var got []time.Duration
		addNode(t, w, 2, nil, func(_ world.Time, in []world.Event, out *world.Effects) {
			for _, e := range in {
				got = append(got, w.Now().Sub(0).Round(ms))
				if tc.responds {
					out.Send(e.From, nil)
				}
			}
		})
		addNode(t, w, 1, nil, func(_ world.Time, in []world.Event, out *world.Effects) {
			if len(in) > 0 {
				return
			}
			for _, slack := range tc.slacks {
				out.Sends = append(out.Sends, world.Send{To: world.Addr{Node: 2}, Payload: make([]byte, tc.bytes), Slack: slack})
			}
		})
		if tc.fault != nil {
			w.After(2*ms, func() { tc.fault(w) })
		}
		w.Run(at(time.Second))
		require.Equal(t, tc.want, got, tc.name)
	}
}
