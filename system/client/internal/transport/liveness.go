package transport

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/wire"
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

// probe is a call that only asks for a response.
type probe struct {
	// done is closed when it has one, or when the stream has ended with err.
	done  chan struct{}
	err   error
	began time.Time
}

// Complete implements multiplex.Caller.
func (p *probe) Complete(_ proto.Message, err error) {
	p.err = err
	close(p.done)
}

// isUnrepeatable reports whether a call must not be sent again if its response is lost.
func isUnrepeatable(call wire.Call) bool {
	switch call.(type) {
	case *kvrpcpb.RawPutRequest, *kvrpcpb.RawDeleteRequest, *kvrpcpb.RawCASRequest, *kvrpcpb.RawBatchPutRequest,
		*kvrpcpb.RawDeleteRangeRequest:
		return true
	}
	return false
}

// awaitLiveness returns nil once a store is known to run, or an error that wraps world.ErrRefused.
func (c *Caller) awaitLiveness(to world.NodeID, timeout time.Duration) error {
	s, err := c.net.stream(to)
	if err != nil {
		return fmt.Errorf("%w: %w", world.ErrRefused, err)
	}
	p := s.probeIfSilent()
	if p == nil {
		return nil
	}
	// Callers share the probe, so that a store which stays silent delays only the first ones.
	c.timer.Reset(min(timeout, time.Until(p.began.Add(probeWaitMax))))
	defer c.timer.Stop()
	if _, responded := receive(c, p.done); !responded {
		return fmt.Errorf("%w: the store has not responded for %v", world.ErrRefused,
			time.Since(p.began).Round(time.Millisecond))
	}
	if p.err != nil {
		return fmt.Errorf("%w: probe: %s", world.ErrRefused, p.err.Error())
	}
	return nil
}

// probeIfSilent returns nil if the store has just responded, and otherwise a probe that is under way.
func (s *stream) probeIfSilent() *probe {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.lastResponse) < silenceMax {
		return nil
	}
	if s.probe != nil && !isClosed(s.probe.done) {
		return s.probe
	}
	s.probe = &probe{done: make(chan struct{}), began: time.Now()}
	if _, err := s.calls.Add(&kvrpcpb.GetHealthFeedbackRequest{}, s.probe); err != nil {
		s.probe.Complete(nil, err)
	}
	s.wakeSender()
	return s.probe
}
