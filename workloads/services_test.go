package workloads_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

// service is an in-memory system with queues, streams, watches and locks. It drops requests and
// responses, and may have a bug.
type service struct {
	// bug names the injected bug. It is empty for a correct service.
	bug string
	// counter generates offsets and fencing tokens.
	counter int64
	// compacted is the oldest offset or revision that can still be read.
	compacted int64

	records map[string][]workloads.Record
	queues  map[string][]*queuedMessage
	locks   map[string]lease
	// periods holds the latest period of leadership of each client.
	periods map[int]string
}

// queuedMessage is an unacknowledged message, which can be delivered once it is due.
type queuedMessage struct {
	value string
	due   world.Time
}

// lease records which client holds a lock, and until when.
type lease struct {
	owner int
	until world.Time
}

func (s *service) Start(*harness.Testbed) error {
	s.records = map[string][]workloads.Record{}
	s.queues = map[string][]*queuedMessage{}
	s.locks = map[string]lease{}
	s.periods = map[int]string{}
	return nil
}

func (*service) Nodes() []target.Node { return []target.Node{{ID: 1}} }
func (*service) Up(world.NodeID) bool { return true }

func (*service) Crash(world.NodeID) (target.LostWrites, error) { return target.LostWrites{}, nil }
func (*service) Restart(world.NodeID) error                    { return nil }

func (s *service) Client(p world.Proc, i int) workloads.KV {
	return serviceClient{service: s, p: p, id: i}
}

// serviceClient is a client of a service. The embedded KV is nil and only satisfies the interface.
type serviceClient struct {
	workloads.KV
	*service
	p  world.Proc
	id int
}

var (
	errTimeout = errors.New("timeout")
	errRefused = errors.New("refused")
)

// triggers reports whether the service has the given bug and triggers it now.
func (c serviceClient) triggers(bug string) bool { return c.bug == bug && xrand.OneIn(c.p.Rand(), 5) }

// do runs f after a delay that occasionally exceeds a lease.
func (c serviceClient) do(f func() error) error {
	delay := func() {
		c.p.Sleep(time.Duration(1+c.p.Rand().IntN(20)) * time.Millisecond)
		if xrand.OneIn(c.p.Rand(), 100) {
			c.p.Sleep(2500 * time.Millisecond)
		}
	}
	delay()
	if xrand.OneIn(c.p.Rand(), 30) {
		return errTimeout
	}
	err := f()
	delay()
	if xrand.OneIn(c.p.Rand(), 30) {
		return errTimeout
	}
	return err
}

func (c serviceClient) Enqueue(_ context.Context, queue, value string) error {
	return c.do(func() error {
		if !c.triggers("loses messages") {
			c.queues[queue] = append(c.queues[queue], &queuedMessage{value: value})
		}
		return nil
	})
}

func (c serviceClient) Take(
	_ context.Context, queue string, redeliverAfter time.Duration,
) (m workloads.Message, err error) {
	err = c.do(func() error {
		if i := slices.IndexFunc(c.queues[queue], func(q *queuedMessage) bool { return q.due <= c.p.Now() }); i >= 0 {
			q := c.queues[queue][i]
			m = workloads.Message{Found: true, Value: q.value}
			q.due = c.p.Now().Add(redeliverAfter)
			if c.bug == "never redelivers" {
				q.due = checker.Never
			}
		}
		return nil
	})
	return m, err
}

func (c serviceClient) Acknowledge(_ context.Context, queue string, m workloads.Message) error {
	return c.do(func() error {
		if !c.triggers("forgets acks") {
			acked := func(q *queuedMessage) bool { return q.value == m.Value }
			c.queues[queue] = slices.DeleteFunc(c.queues[queue], acked)
		}
		return nil
	})
}

func (c serviceClient) Release(_ context.Context, queue string, m workloads.Message) error {
	return c.do(func() error {
		if i := slices.IndexFunc(c.queues[queue], func(q *queuedMessage) bool { return q.value == m.Value }); i >= 0 {
			c.queues[queue][i].due = c.p.Now()
		}
		return nil
	})
}

func (c serviceClient) Backlog(_ context.Context, queue string) (n int, err error) {
	err = c.do(func() error { n = len(c.queues[queue]); return nil })
	return n, err
}

func (c serviceClient) Append(_ context.Context, stream, value string) (offset int64, err error) {
	err = c.do(func() error {
		if c.bug == "starts over" && c.counter == 500 {
			c.counter = 0
			clear(c.records)
		}
		c.counter++
		offset = c.counter
		if c.bug != "loses the first records" || offset > 10 {
			c.records[stream] = append(c.records[stream], workloads.Record{Offset: offset, Value: value})
		}
		return nil
	})
	return offset, err
}

func (c serviceClient) Read(
	_ context.Context, stream string, after int64, limit int,
) (records []workloads.Record, err error) {
	err = c.do(func() error {
		dropsStart := c.bug == "drops the start" && after == 0 && len(c.records[stream]) > 20
		if dropsStart || (after < c.compacted-1 && c.bug != "hides compaction") {
			return workloads.ErrCompacted
		}
		if c.triggers("repeats") {
			after--
		}
		for _, r := range c.records[stream] {
			if r.Offset > after && r.Offset >= c.compacted && len(records) < limit {
				records = append(records, r)
			}
		}
		return nil
	})
	return records, err
}

func (c serviceClient) Change(ctx context.Context, key, value string) (int64, error) {
	c.compacted = c.counter - c.counter%400 // the service compacts by itself
	return c.Append(ctx, key, value)
}

func (c serviceClient) Watch(ctx context.Context, key string, after int64, limit int) ([]workloads.Record, error) {
	if c.bug == "falls silent" && after > 100 {
		c.p.Sleep(100 * time.Millisecond)
		return nil, nil
	}
	return c.Read(ctx, key, after, limit)
}

func (c serviceClient) Lock(_ context.Context, name string, ttl time.Duration) (fence int64, err error) {
	err = c.do(func() error {
		if c.locks[name].until > c.p.Now() {
			return errRefused
		}
		if !c.triggers("repeats fences") || c.counter == 0 {
			c.counter++
		}
		fence = c.counter
		c.locks[name] = lease{owner: c.id, until: c.p.Now().Add(ttl)}
		return nil
	})
	return fence, err
}

// Campaign is like Lock or Renew. The fencing token identifies the period.
func (c serviceClient) Campaign(ctx context.Context, name string, ttl time.Duration) (period string, err error) {
	if c.Renew(ctx, name, ttl) != nil {
		fence, err := c.Lock(ctx, name, ttl)
		if err != nil {
			return "", nil
		}
		c.periods[c.id] = fmt.Sprint(fence)
	}
	return c.periods[c.id], nil
}

func (c serviceClient) Resign(ctx context.Context, name string) error { return c.Unlock(ctx, name) }

func (c serviceClient) Renew(_ context.Context, name string, ttl time.Duration) error {
	return c.do(func() error {
		if l := c.locks[name]; l.owner != c.id || l.until <= c.p.Now() {
			return errRefused
		}
		if c.bug != "ignores renewals" {
			c.locks[name] = lease{owner: c.id, until: c.p.Now().Add(ttl)}
		}
		return nil
	})
}

func (c serviceClient) Unlock(_ context.Context, name string) error {
	return c.do(func() error {
		if c.locks[name].owner == c.id {
			delete(c.locks, name)
		}
		return nil
	})
}

// TestServices checks that a correct service passes despite lost and late responses, and that each
// bug is detected and named.
func TestServices(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		workload, bug string
		verdict       checker.Verdict
		reason        string
	}{
		{workload: "queue", verdict: checker.OK},
		{workload: "queue", bug: "loses messages", verdict: checker.FAIL, reason: "Lost message"},
		{workload: "queue", bug: "forgets acks", verdict: checker.FAIL, reason: "Redelivery after ack"},
		{workload: "queue", bug: "never redelivers", verdict: checker.FAIL, reason: "Message never redelivered"},
		{workload: "stream", verdict: checker.OK},
		{workload: "stream", bug: "loses the first records", verdict: checker.FAIL, reason: "Skipped record"},
		{workload: "stream", bug: "starts over", verdict: checker.FAIL, reason: "Stream started over"},
		{workload: "stream", bug: "repeats", verdict: checker.FAIL, reason: "Record out of order"},
		{workload: "watch", verdict: checker.OK},
		{workload: "watch", bug: "hides compaction", verdict: checker.FAIL, reason: "Skipped record"},
		{workload: "watch", bug: "falls silent", verdict: checker.FAIL, reason: "received no records"},
		{workload: "watch", bug: "falls silent", verdict: checker.FAIL, reason: "a consumer does not catch up"},
		{workload: "lock", verdict: checker.OK},
		{workload: "lock", bug: "ignores renewals", verdict: checker.FAIL, reason: "Lock held by two clients"},
		{workload: "lock", bug: "repeats fences", verdict: checker.FAIL, reason: "Non-increasing fencing token"},
	} {
		t.Run(c.workload+" "+c.bug, func(t *testing.T) {
			t.Parallel()
			for seed := uint64(1); seed <= 3; seed++ {
				r, err := harness.Run(harness.Config{
					System:   &service{bug: c.bug},
					Workload: c.workload,
					Nemesis:  "none",
					Seed:     seed,
					Duration: 40 * time.Second,
				})
				require.NoError(t, err)
				require.Equal(t, c.verdict, r.Verdict, "seed %d: %v", seed, r.Reasons)
				require.Contains(t, strings.Join(r.Reasons, "\n"), c.reason, "seed %d", seed)
			}
		})
	}
}

// JumpWallClock implements target.WallClocks.
func (*service) JumpWallClock(world.NodeID, time.Duration) error { return nil }

// TestClockFaultExplainsAStuckMessage checks that a large clock fault excuses a message that remains
// in the queue, but not one that is lost.
func TestClockFaultExplainsAStuckMessage(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		bug, schedule string
		want          checker.Verdict
	}{
		{"never redelivers", "+1s clock all back(60s)", checker.INCONCLUSIVE},
		{"never redelivers", "+1s clock all back(0.6s)\n+2s clock all back(0.6s)", checker.INCONCLUSIVE},
		{"never redelivers", "+1s clock all back(0.001s)", checker.FAIL},
		{"loses messages", "+1s clock all back(60s)", checker.FAIL},
	} {
		r, err := harness.Run(harness.Config{
			System: &service{bug: c.bug}, Workload: "queue", Duration: 5 * time.Second, Schedule: c.schedule,
		})
		require.NoError(t, err)
		require.Equal(t, c.want, r.Verdict, "%+v: %v", c, r.Reasons)
	}
}

func TestCompactionExcusesOnlyWatches(t *testing.T) {
	t.Parallel()
	for workload, passes := range map[string]bool{"watch": true, "stream": false} {
		r, err := harness.Run(harness.Config{
			System: &service{bug: "drops the start"}, Workload: workload, Nemesis: "none", Duration: 3 * time.Second,
		})
		require.NoError(t, err)
		require.Equal(t, passes, r.Verdict == checker.OK, "%s: %v", workload, r.Reasons)
	}
}

// comparedService is a service whose comparison of replicas returns err.
type comparedService struct {
	service
	err error
}

func (s *comparedService) Extend(*harness.Handle) harness.Extension { return lastCheck(s.err) }

// lastCheck returns an extension with one check, which follows the final reads and returns err.
func lastCheck(err error) harness.Extension {
	check := harness.Check{Name: "comparison", Diagnostic: true, Run: func() error { return err }}
	return harness.Extension{Quiet: harness.Phase{check}}
}

// TestErrorsOfTheComparison checks which errors of the final comparison of replicas fail a run.
// The others make it INCONCLUSIVE.
func TestErrorsOfTheComparison(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]string{
		harness.ErrVanished:   known.KindVanished,
		harness.ErrCatchingUp: known.KindNotServing,
		harness.ErrNoResponse: known.KindNotServing,
		errTimeout:            known.KindUnchecked,
	} {
		r, runErr := harness.Run(harness.Config{
			System:   &comparedService{err: err},
			Workload: "stream",
			Nemesis:  "none",
			Duration: time.Second,
		})
		require.NoError(t, runErr)
		require.Equal(t, want, r.Kind, err)
	}
}

// backloggedService is a service that delivers nothing until the final reads begin.
type backloggedService struct {
	service
	until world.Time
}

func (s *backloggedService) Client(p world.Proc, i int) workloads.KV {
	return backloggedClient{serviceClient{service: &s.service, p: p, id: i}, s.until}
}

// backloggedClient finds every queue empty until the given time.
type backloggedClient struct {
	serviceClient
	until world.Time
}

func (c backloggedClient) Take(
	ctx context.Context, queue string, redeliverAfter time.Duration,
) (workloads.Message, error) {
	if c.p.Now() < c.until {
		return workloads.Message{}, c.do(func() error { return nil })
	}
	return c.serviceClient.Take(ctx, queue, redeliverAfter)
}

// TestFinalDrainEmptiesALongQueue checks that the final drain continues as long as it gets
// messages.
func TestFinalDrainEmptiesALongQueue(t *testing.T) {
	t.Parallel()
	const duration = 8 * time.Second
	system := &backloggedService{until: world.Time(0).Add(duration)}
	r, err := harness.Run(harness.Config{
		System:   system,
		Workload: "queue",
		Nemesis:  "none",
		Duration: duration,
		Clients:  3,
	})
	require.NoError(t, err)
	require.Equal(t, checker.OK, r.Verdict, r.Reasons)
	for name, left := range system.queues {
		require.Empty(t, left, name)
	}
}

// silentService is a service whose renewals of locks never arrive, so that its leases expire.
type silentService struct{ service }

func (s *silentService) Client(p world.Proc, i int) workloads.KV {
	return silentClient{serviceClient{service: &s.service, p: p, id: i}}
}

// silentClient is a client of a silentService.
type silentClient struct{ serviceClient }

func (silentClient) Renew(context.Context, string, time.Duration) error { return errTimeout }

// TestRunThatEndsDuringAHold checks that the history releases an expired lock, although the run ends before
// its holder has stopped trying to renew it.
func TestRunThatEndsDuringAHold(t *testing.T) {
	t.Parallel()
	for seed := uint64(1); seed <= 3; seed++ {
		r, err := harness.Run(harness.Config{
			System:   &silentService{},
			Workload: "lock",
			Nemesis:  "none",
			Seed:     seed,
			Duration: 40 * time.Second,
			CutAt:    world.Time(10 * time.Second),
		})
		require.NoError(t, err)
		require.NotEqual(t, checker.FAIL, r.Verdict, "seed %d: %v", seed, r.Reasons)
	}
}
