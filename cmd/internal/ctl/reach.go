package ctl

import (
	"time"

	"ordeal/cluster/daemon"
	"ordeal/internal/proto/ordealpb"
	"ordeal/system/kvclient"
	"ordeal/world"
	"ordeal/world/real"
)

// reachEvery is how often ctl asks where stores are.
const reachEvery = 200 * time.Millisecond

// reach learns where stores are that a node did not name: one that has just started does not know all, and others came
// later than the file that `ordeal up` has written.
func (o Options) reach(w *real.World) func(world.Proc) {
	return func(p world.Proc) {
		c := kvclient.New(p, o.Places.PDs(), kvclient.Options{
			CallTimeout: callMax, PDChanged: func(list *ordealpb.PDMembers) { o.reachMembers(w, list) },
		})
		for ; ; p.Sleep(reachEvery) {
			all, err := c.Stores()
			if err != nil {
				continue // the command will say so
			}
			for _, s := range all {
				at := daemon.PlaceOf(s)
				if node := daemon.StoreNode(at.ID); at.Peers != "" && w.Addr(node) != at.Peers {
					w.Reach(node, at.Peers)
				}
			}
		}
	}
}
