package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestDepartures checks that a message is reported when it leaves, after its barrier and even if
// the link is cut, and that a turn is reported before its effects.
func TestDepartures(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Net: fixedLatency()})
	var seen []string
	w.OnTurn(func(_ world.NodeID, in []world.Event) {
		if len(in) > 0 && in[0].Kind == world.EventRequest {
			seen = append(seen, "turn")
		}
	})
	w.OnDeparture(func(d Departure) {
		_, durable := w.Commits(d.From)
		seen = append(seen, fmt.Sprintf("%s to %d, reply %t, durable %d", d.Payload, d.To, d.Call != 0, durable))
	})
	disk := &memDisk{}
	addNode(t, w, 1, disk, func(_ world.Time, in []world.Event, out *world.Effects) {
		if len(in) > 0 && in[0].Kind == world.EventRequest {
			disk.commit(1)
			out.Sync(1, []world.Send{{To: world.Addr{Node: 2}, Payload: []byte("held")}})
			out.Send(world.Addr{Node: 2}, []byte("direct"))
			out.Reply(in[0].From, in[0].Call, []byte("response"))
		}
	})
	w.Cut(1, 2)
	w.Go(3, "caller", func(p world.Proc) { _, _ = p.Call(world.Addr{Node: 1}, nil, time.Second) })
	w.Run(at(time.Minute))
	require.Equal(t, []string{
		"turn",
		"direct to 2, reply false, durable 0",
		"response to 3, reply true, durable 0",
		"held to 2, reply false, durable 1",
	}, seen)
}
