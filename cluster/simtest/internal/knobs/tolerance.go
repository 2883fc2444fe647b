package knobs

import (
	"time"

	"ordeal/checker/health"
	"ordeal/cluster/simtest/invariants"
	"ordeal/internal/kv/diskhealth"
)

const (
	// negligibleDivisor divides a tick to give a delay that excuses nothing.
	negligibleDivisor = 16
	// The cluster serves while the longest syncs of a minority take slowDiskTicks, or
	// SlowDiskFactor times the delay at which a disk counts as slow. In the mildest pattern of
	// delays, the mean is a fifth of the longest, so a store notices each such disk.
	slowDiskTicks = 4
	// SlowDiskFactor also bounds the delays of the steps that slow a disk down.
	SlowDiskFactor = 10
	// retryTime is the time within which the nodes notice the end of a fault. They repeat their
	// messages by ticks, and the simulated network has no backoff.
	retryTime = time.Second
	// RecoverTimePerRegion is added to the time of a failover for each region, since all regions may
	// have to elect leaders and report to PD at once.
	RecoverTimePerRegion = 2 * time.Millisecond
)

// Tolerance returns all that a cluster with these knobs and a number of regions declares to the model of
// health.
func (k *Knobs) Tolerance(regions int) health.Tolerance {
	failover := k.Late + k.WakeUpMax() + k.Elections(invariants.LeaderlessMax)
	return health.Tolerance{
		Negligible: min(k.Ticks(1), k.PD.Tick) / negligibleDivisor,
		SyncDelay:  max(k.Ticks(slowDiskTicks), slowDiskTicks*k.PD.Tick, SlowDiskFactor*k.SlowDiskThreshold()),
		HandsOver:  true,
		Retry:      retryTime,
		Settling:   failover + time.Duration(regions)*RecoverTimePerRegion,
	}
}

// SlowDiskThreshold returns the delay of syncs from which a disk certainly counts as slow.
func (k *Knobs) SlowDiskThreshold() time.Duration {
	return max(diskhealth.NoticeableDelay, diskhealth.SlowFactor*k.Disk.SyncMax)
}
