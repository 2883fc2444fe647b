package daemon

import (
	"errors"
	"flag"
	"fmt"
	"time"

	"ordeal/system/store"
)

// snapshotRateMin is the lowest rate limit of snapshots. A store sends a chunk every few ticks
// whatever its limit, so it could not keep a lower one.
const snapshotRateMin = 1 << 20

// SnapshotLimits limits the snapshots with which a store copies replicas.
type SnapshotLimits struct {
	// Rate is the number of bytes per second that the store sends in all its snapshots together.
	Rate uint64
	// BusyRate is the number of bytes per second that the store receives from stores that serve
	// clients.
	BusyRate uint64
	// Sending is the number of snapshots that the store sends at a time.
	Sending int
	// Receiving is the number of snapshots that the store receives at a time.
	Receiving int
}

// register sets l to the defaults, and adds the flags that change it to fs.
func (l *SnapshotLimits) register(fs *flag.FlagSet) {
	def := store.DefaultConfig()
	l.Rate = uint64(def.SnapshotBytesPerTick) * uint64(time.Second/def.TickInterval)
	fs.Var((*byteSize)(&l.Rate), "snapshot-rate",
		"`size` that the store may send per second to copy replicas, with a unit")
	l.BusyRate = uint64(def.SnapshotBusyBytesPerTick) * uint64(time.Second/def.TickInterval)
	fs.Var((*byteSize)(&l.BusyRate), "snapshot-busy-rate",
		"`size` that the store may receive per second from stores that are serving clients, with a unit")
	fs.IntVar(&l.Sending, "snapshots-sending", def.SnapshotsSendingMax,
		"`number` of snapshots that the store sends at a time")
	fs.IntVar(&l.Receiving, "snapshots-receiving", def.SnapshotsReceivingMax,
		"`number` of snapshots that the store receives at a time")
}

// check returns an error for each invalid limit.
func (l SnapshotLimits) check() error {
	var errs []error
	if l.Rate < snapshotRateMin {
		errs = append(errs, fmt.Errorf("snapshot-rate = %v: want %v or more",
			(*byteSize)(&l.Rate), new(byteSize(snapshotRateMin))))
	}
	if l.BusyRate < snapshotRateMin {
		errs = append(errs, fmt.Errorf("snapshot-busy-rate = %v: want %v or more",
			(*byteSize)(&l.BusyRate), new(byteSize(snapshotRateMin))))
	}
	if l.Sending < 1 || l.Sending > store.SnapshotsSendingMax {
		errs = append(errs, fmt.Errorf("snapshots-sending = %d: want 1 to %d", l.Sending, store.SnapshotsSendingMax))
	}
	if l.Receiving < 1 {
		errs = append(errs, fmt.Errorf("snapshots-receiving = %d: want 1 or more", l.Receiving))
	}
	return errors.Join(errs...)
}

// apply sets the limits in the configuration of a store with the given tick interval.
func (l SnapshotLimits) apply(c *store.Config, tick time.Duration) {
	c.SnapshotBytesPerTick = int(float64(l.Rate) * tick.Seconds())
	c.SnapshotBusyBytesPerTick = int(float64(l.BusyRate) * tick.Seconds())
	c.SnapshotsSendingMax = l.Sending
	c.SnapshotsReceivingMax = l.Receiving
}
