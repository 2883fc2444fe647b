package kvclient

import (
	"cmp"
	"fmt"
	"sync" //tidy:sync the concurrent calls of system/client share a Liveness
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// A frozen store, or one whose machine has lost power, closes no connection. A raw write that was sent to
// it has an unknown outcome, and cannot go to the new leader. Such a write is therefore sent only to a
// store that has just shown that it runs.

const (
	// silenceMax is the time without a response after which a store is probed. It is shorter than an election.
	silenceMax = 200 * time.Millisecond
	// probeWaitMax is the time after which the calls that wait for a probe try another store.
	probeWaitMax = 500 * time.Millisecond
)

// IsUnrepeatable reports whether a call must not be sent again if its response is lost.
func IsUnrepeatable(call wire.Call) bool {
	switch call.(type) {
	case *kvrpcpb.RawPutRequest, *kvrpcpb.RawDeleteRequest, *kvrpcpb.RawCASRequest, *kvrpcpb.RawBatchPutRequest,
		*kvrpcpb.RawDeleteRangeRequest:
		return true
	}
	return false
}

// Liveness decides whether an unrepeatable call may be sent to the store at the other end of a stream.
// Real and simulated transports keep one for each stream. The zero value is that of a new stream. It is
// safe for concurrent use.
type Liveness struct {
	// mu guards the following fields.
	mu sync.Mutex
	// silentAt is the time from which the store counts as silent.
	silentAt world.Time
	// giveUpAt is the end of the wait for the first probe since the store's last message, or 0.
	giveUpAt world.Time
}

// OnResponse records a message of the store, even one for which no call waits any longer.
func (l *Liveness) OnResponse(now world.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silentAt, l.giveUpAt = now.Add(silenceMax), 0
}

// Await returns nil once the store is known to run, and probes it through c if necessary. The error wraps
// only world.ErrRefused, whatever has become of the probe.
//
// Callers share one deadline, so that a store which stays silent delays only the first ones. Later ones
// still send their probes, whose responses end the silence.
func (l *Liveness) Await(c Caller, to world.Addr, now world.Time, timeout time.Duration) error {
	l.mu.Lock()
	if now < l.silentAt {
		l.mu.Unlock()
		return nil
	}
	l.giveUpAt = cmp.Or(l.giveUpAt, now.Add(probeWaitMax))
	timeout = min(timeout, max(l.giveUpAt.Sub(now), 0))
	l.mu.Unlock()
	if _, err := c.CallStore(to, &kvrpcpb.GetHealthFeedbackRequest{Context: &kvrpcpb.Context{}}, timeout); err != nil {
		return fmt.Errorf("%w: the store has not responded to a probe: %s", world.ErrRefused, err.Error())
	}
	return nil
}
