package sim

import (
	"time"

	"ordeal/internal/kv/event"
	"ordeal/world"
)

// The world charges one unit of work for each turn and event. These are the units for the work
// within a turn of a store. With a cost of 1 µs per unit and the default settings, an awake replica
// takes 0.1 ms per second, as it does in a real process.
const (
	// tickWork is the work for one tick of one replica.
	tickWork = 4
	// messageWork is the work for sending or receiving one message of a region.
	messageWork = 4
	// campaignWork is the work for a campaign, apart from its messages. A real election costs
	// several times as much. In a cluster whose costs are scaled up for a few regions, it would then
	// outlast the election timeout.
	campaignWork = 32
)

// AwakeWork returns the mean units of work per tick for a replica of a region that is idle but
// does not hibernate. Each heartbeat and each response is sent once and received once.
func AwakeWork(replicas, heartbeatTicks int) float64 {
	return tickWork + float64(4*(replicas-1)*messageWork)/float64(replicas*heartbeatTicks)
}

// workCosts is the component of [Sim] that makes the work of stores take time.
type workCosts struct {
	sim *Sim
	// isCharging is set by the first call of Throttle. Most runs never count any work.
	isCharging bool
}

// Throttle implements target.Internals.
func (wc *workCosts) Throttle(n world.NodeID, cost time.Duration) (slowTurns uint64) {
	if !wc.isCharging {
		wc.isCharging = true
		wc.chargeWork(wc.sim.cfg.Store.Events)
	}
	wc.sim.World.SetWorkCost(n, cost)
	return wc.sim.World.SlowTurns(n)
}

// chargeWork charges the stores for the work that their events report.
func (wc *workCosts) chargeWork(stores *event.Bus) {
	w := wc.sim.World
	event.On(&stores.Ticked, func(e event.Ticked) { w.Charge(tickWork * wc.sim.store(e.Store).store.ActivePeers()) })
	event.On(&stores.PacketReceived, func(e event.PacketReceived) {
		w.Charge(messageWork * len(e.Packet.GetRaft()))
	})
	event.On(&stores.MessageSent, func(event.PeerMessage) { w.Charge(messageWork) })
	event.On(&stores.Campaigned, func(event.Campaigned) { w.Charge(campaignWork) })
}
