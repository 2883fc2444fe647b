package workloads

import (
	"context"
	"math/rand/v2"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// Ctx holds the state of one client of a workload.
type Ctx struct {
	// Proc is the proc in which the client runs, and its source of time.
	Proc world.Proc
	// Client is the client of the system, or a Wrapper around it.
	Client KV
	// Rec records this client's operations. Each client ID must have exactly one recorder, because
	// unique values are built from the ID and the recorder's operation count.
	Rec *checker.Recorder
	// ID is the client's zero-based index.
	ID int
	// Clients is the number of clients.
	Clients int
	// Rand is the client's only source of randomness, so that a seed determines its operations.
	Rand *rand.Rand
	// Stop reports whether the client should return after its current operation.
	Stop func() bool
	// Keys is the state that all clients of the run share, such as the keys that they have used.
	Keys *KeySet
	// Knobs may have zero fields, for which each workload applies the defaults.
	Knobs Knobs
	// Pace, if not nil, limits the rate of all clients together.
	Pace *RateLimiter
	// Burst, if not nil, concentrates the operations of all clients around the faults.
	Burst *Burst
	// Attention, if not nil, sends the client to the keys of the regions that change.
	Attention *Attention
	// Transitions, if not nil, makes the client react to the changes of leader of a single group.
	Transitions *Transitions
	// Throttle, if not nil, returns the longest additional pause before the next operation.
	Throttle func() time.Duration
	// Suspended, if not nil, reports whether the client must wait before it begins another operation.
	Suspended func() bool
	// Prober, if not nil, has requests that precede the client's own, even while it is suspended.
	Prober Prober
	// Hold, if not nil, lets a fault pause some of the clients.
	Hold *Hold
	// OtherHold, if not nil, is the Hold of another workload on the same cluster. A client that it
	// holds only waits.
	OtherHold *Hold
	// Model is Workload.Model.
	Model string
	// Final is Workload.Final.
	Final func(c *Ctx, key string) bool
	// Fail reports a violation that the history cannot show.
	Fail func(p checker.Property, format string, args ...any)
	// Excuse reports whether the run's record shows causes since a time whose sizes add up to more than
	// tolerated. If so, the summary counts an excuse for what, which names an observation that the caller
	// then ignores. Otherwise size is that sum, for which the caller must still allow.
	Excuse func(
		what string, since world.Time, tolerated time.Duration, causes ...Cause,
	) (size time.Duration, isExcused bool)
	// Transcript, if not nil, records the calls.
	Transcript *Transcript

	// current is the call in progress, if it is recorded.
	current *recordedCall
	// isProbing is set during Workload.SendProbe.
	isProbing bool
	// spotCalls holds the calls with which the client follows Attention.
	spotCalls spotCalls
	// seenEvents is the number of the latest event of Transitions to which the client has reacted.
	seenEvents int
	// currentRoute is the argument of the latest call of Routable.Route.
	currentRoute Route
	// routes holds those of the last request, if the client implements Routes.
	routes []checker.Route
	// lacks is true for the kinds of calls that have failed with errors.ErrUnsupported, and false for
	// those that have succeeded.
	lacks map[CallKind]bool
	// timeout limits each request of a Wrapper; 0 selects its default.
	timeout time.Duration
}

// Cause is a circumstance that can excuse misbehavior, because the tested code cannot produce it.
type Cause string

// The causes that a run records.
const (
	// ClockFault is an injected change of any node's clock. Its size is that of the jump.
	ClockFault Cause = "clock fault"
	// ClientPause is an injected pause of this client. Its size is its length.
	ClientPause Cause = "client pause"
	// MachineStall is a period in which the machine did not run the harness. It needs real time.
	// Its size is unknown, because other processes may have stalled for longer.
	MachineStall Cause = "machine stall"
)

func (c *Ctx) isReadOnly() bool { return c.ID < c.Knobs.Readers }

// isSuspended reports whether the client must not begin an operation.
func (c *Ctx) isSuspended() bool { return c.Suspended != nil && c.Suspended() }

// instantPause is the pause after a step that took no time, so that virtual time advances.
const instantPause = time.Millisecond

// afterLossPause is the interval at which a client with the keys of KeySet.AfterLoss checks Stop.
const afterLossPause = time.Second

// suspendedPause is the interval at which a client checks Suspended.
const suspendedPause = 250 * time.Millisecond

// loop repeats step until Stop returns true. It applies the shared pauses, bursts, holds and the
// rate limit between steps, so workloads need not. It also makes the client follow Attention.
func (c *Ctx) loop(step func()) {
	c.defaultSpotCalls()
	c.route(c.usualRoute())
	for !c.Stop() {
		if c.Keys.isAfterLoss {
			c.attend(afterLossPause)
			continue
		}
		c.sharedPause()
		if c.Transitions != nil && !c.hasProbe() {
			c.followTransitions(c.pauseBetweenBursts())
		} else {
			c.attend(c.pauseBetweenBursts())
		}
		c.throttle()
		c.sendProbes()
		if c.isSuspended() {
			c.sleepUntilEvent(suspendedPause)
			continue
		}
		if c.stepIfHeld() {
			continue
		}
		c.waitForRateLimit()
		if (c.Pace != nil || c.Attention != nil || c.Prober != nil) && c.Stop() {
			return
		}

		began := c.Proc.Now()
		step()
		if c.Knobs.ThinkMax > 0 {
			c.attend(c.randomDuration(c.Knobs.ThinkMax))
		}
		if c.Proc.Now() == began {
			c.Proc.Sleep(instantPause)
		}
	}
}

// throttle pauses the client for a random part of the time that Throttle returns.
func (c *Ctx) throttle() {
	if c.Throttle == nil {
		return
	}
	if limit := c.Throttle(); limit > 0 {
		c.Proc.Sleep(c.randomDuration(limit))
	}
}

// randomDuration returns a random duration in [0, limit].
func (c *Ctx) randomDuration(limit time.Duration) time.Duration {
	return time.Duration(c.Rand.Int64N(int64(limit) + 1))
}

// percent returns true in pct percent of its calls. It draws a number even if pct is 0 or 100.
func (c *Ctx) percent(pct int) bool { return c.Rand.IntN(100) < pct }

// sharedPause sleeps until the end of the current shared pause, if there is one. A client makes its first
// operation without it, because one pause may outlast a short run.
func (c *Ctx) sharedPause() {
	if c.Knobs.PauseEvery <= 0 || c.isSparse() || c.Rec.Len() == 0 {
		return
	}
	since := time.Duration(c.Proc.Now()) % c.Knobs.PauseEvery
	if left := c.Knobs.PauseEvery - since; left <= c.Knobs.PauseFor {
		c.attend(left)
	}
}

// opRoll is a random roll that selects one of several operations by their percentages.
type opRoll int

// roll returns a new roll, on which selects has not been called.
func (c *Ctx) roll() *opRoll {
	return new(opRoll(c.Rand.IntN(100)))
}

// selects reports whether the roll falls into the next pct percent of the range. For one roll, at
// most one call returns true. If the selected operation is not possible, the caller performs its
// default operation instead.
func (r *opRoll) selects(pct int) bool {
	hit := *r >= 0 && *r < opRoll(pct)
	*r -= opRoll(pct)
	return hit
}

// Wrapper is a client that wraps each request of another client. For a real server, it sets a
// deadline and lets other procs run while the request blocks. Workloads never call the KV methods
// of a Wrapper. They call the client returned by Unwrap, and only from within Request.
type Wrapper interface {
	// Unwrap returns the client that performs the requests, or nil if there is none yet.
	Unwrap() KV
	// Request calls f at most once, while Unwrap is not nil. A timeout of 0 selects the default.
	// f reports whether the system acknowledged a change.
	Request(timeout time.Duration, f func(context.Context) (wrote bool, err error)) error
}

// Disconnect closes the connections of a client that has a method Disconnect, as the clients of
// real servers do. The next request connects again.
func Disconnect(kv KV) {
	if d, ok := kv.(interface{ Disconnect() }); ok {
		d.Disconnect()
	}
}

// unwrap returns the client that performs the requests of kv. Use it only to test for optional
// interfaces.
func unwrap(kv KV) KV {
	if w, ok := kv.(Wrapper); ok {
		return w.Unwrap()
	}
	return kv
}

// access specifies whether a request changes the system.
type access bool

const (
	reading access = false
	writing access = true
)

// request makes one request through the client's interface A. Workloads make all their requests
// this way.
func request[A, R any](c *Ctx, a access, f func(context.Context, A) (R, error)) (R, error) {
	if r, ok := c.Client.(Routes); ok {
		defer func() { c.routes = r.TakeRoutes() }()
	}
	w, ok := c.Client.(Wrapper)
	if !ok {
		return f(context.Background(), c.Client.(A))
	}
	var result R
	err := w.Request(c.timeout, func(ctx context.Context) (wrote bool, err error) {
		result, err = f(ctx, w.Unwrap().(A))
		// A conditional write whose comparison failed has changed nothing.
		swap, compared := any(result).(Swap)
		refused := compared && !swap.Swapped
		return a == writing && err == nil && !refused, err
	})
	return result, err
}

// write calls request for a mutation that has no result.
func write[A any](c *Ctx, f func(context.Context, A) error) error {
	_, err := request(c, writing, func(ctx context.Context, to A) (any, error) { return nil, f(ctx, to) })
	return err
}

// requestGet reads a key without recording the operation.
func (c *Ctx) requestGet(key string) (Value, error) {
	return request(c, reading, func(ctx context.Context, kv KV) (Value, error) { return kv.Get(ctx, key) })
}

// requestSwap performs a compare-and-swap without recording the operation.
func (c *Ctx) requestSwap(key string, old Value, value string) (Swap, error) {
	return request(c, writing, func(ctx context.Context, kv KV) (Swap, error) {
		return kv.CompareAndSwap(ctx, key, old, value)
	})
}
