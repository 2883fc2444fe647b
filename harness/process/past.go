package process

// Past describes the events of a run so far that limit which state a correct system still has. An
// adapter needs it for objects with weaker guarantees than the data of the workloads, such as those
// that are held in memory or have one replica.
type Past struct {
	// Restart is set once any node has been started for the second time.
	Restart bool
	// PowerLoss is set once any node has lost power.
	PowerLoss bool
	// Damage is set once a file of any node was damaged, or a node was wiped in place.
	Damage bool
	// Replacement is set once the replacement of any member has begun.
	Replacement bool
	// Unrestored is set if the latest attempt at Generator.Restore has failed.
	Unrestored bool
}

// Past returns the past of the node's whole cluster. It is safe for concurrent use.
func (n *Node) Past() Past {
	run := n.shared().Run
	return Past{
		Restart:     run.Restart.Load(),
		PowerLoss:   run.PowerLoss.Load(),
		Damage:      run.Damage.Load(),
		Replacement: run.Replacement.Load(),
		Unrestored:  run.Unrestored.Load(),
	}
}
