package event

import (
	"time"

	"ordeal/internal/proto/ordealpb"
	"ordeal/world"
)

// BackgroundTopics groups the topics about the measurements and the periodic work of a store.
type BackgroundTopics struct {
	SizeScanStarted Topic[PeerAction]
	SizeScanned     Topic[SizeScanned]
	LoadWindowEnded Topic[LoadWindowEnded]
	ReadServed      Topic[ReadServed]
	SyncCompleted   Topic[SyncCompleted]
	DiskJudged      Topic[DiskJudged]
	AliveSent       Topic[AliveSent]
	WakeAdmitted    Topic[PeerAction] // the pacer is about to wake a hibernating peer
	CheckScheduled  Topic[PeerAction] // a leader is about to propose a periodic consistency check
	HandedOver      Topic[PeerAction] // a leader has started a transfer to a healthier store
	SpaceLacked     Topic[PeerAction] // a leader rejects a write because disks are nearly full
}

// Background holds the settings of a store's background work, which store.Config describes.
type Background struct {
	HeartbeatTicks, StoreHeartbeatTicks, RegionHeartbeatTicks uint64
	HibernateTicks, HibernateReportTicks, WakesPerTick        uint64
	SplitCheckTicks, SplitCandidatesMax                       uint64
	ConsistencyCheckTicks, PDCallTicks, StaleCheckTicks       uint64
	LoadSplitRequests, LoadSplitBytes                         uint64
	LoadSplitPercent, LoadSplitTicks                          uint64
	TrafficInterval                                           time.Duration
}

// SplitLimits holds the size and the number of keys at which a store splits a region. 0 means no
// limit.
type SplitLimits struct{ Bytes, Keys uint64 }

// PeerAction reports an action of a store's peer, which the topic describes.
type PeerAction struct {
	Store  world.NodeID
	Region uint64
}

// SizeScanned reports the result of a scan of a region's data.
type SizeScanned struct {
	Store       world.NodeID
	Region      uint64
	Bytes, Keys uint64
	// SplitKeys holds the keys at which the leader is going to split the region, if any.
	SplitKeys []string
}

// LoadWindowEnded reports the end of a window in which a store has measured the load of its
// regions.
type LoadWindowEnded struct {
	Store world.NodeID
	// Region is the hot region, or 0.
	Region uint64
	// Sample holds keys of the requests to the region that was hot in the window before.
	Sample [][]byte
	// Candidate is the split key that the next window is to confirm, or nil.
	Candidate []byte
}

// ReadServed reports that a peer is responding to a read with data.
type ReadServed struct {
	Store    world.NodeID
	Region   uint64
	Response *ordealpb.Response
}

// SyncCompleted reports that a sync has ended. Took is its duration on the store's clock.
type SyncCompleted struct {
	Store world.NodeID
	Took  time.Duration
}

// DiskJudged reports the verdict of package diskhealth at each tick, even one that a stall drops.
type DiskJudged struct {
	Store      world.NodeID
	SyncMillis uint32
	Health     ordealpb.DiskHealth
}

// AliveSent reports that a store sends a liveness message to another.
type AliveSent struct {
	Store, To world.NodeID
	Message   *ordealpb.StoreAlive
}
