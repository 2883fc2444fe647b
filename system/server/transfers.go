package server

import (
	"sync"
	"sync/atomic"
	"time"
)

// A slow client keeps its share of the budget for as long as other clients do not need it. Many
// such clients can exhaust a pool together, however, and only closing their connections frees it.

const (
	// transferCheckInterval is the interval at which a connection's transfers are checked. Their
	// times count these checks, so a pause of the server's process is not blamed on its clients.
	transferCheckInterval = 250 * time.Millisecond
	// transferRateMin is the rate below which a transfer falls behind, in bytes per second of its
	// connection.
	transferRateMin = 256 << 10
	// transferLagMax is how far a transfer may fall behind while it delays other connections.
	transferLagMax = 2 * time.Second
	// transferTimeMax is how long a transfer may take at any rate, if it delays other connections or
	// its connection has an overdraft.
	transferTimeMax = 30 * time.Second
)

// direction is that of a transfer, as the server sees it.
type direction int

const (
	receiving direction = iota
	sending
	numDirections
)

// transfer is a message that holds memory until the client has sent or read it.
type transfer struct {
	direction direction
	// calls holds the calls whose responses are sent. They are released when the transfer ends.
	calls []*call
	// lag is the time by which the transfer has fallen behind transferRateMin.
	lag time.Duration
	// age is the time for which it has been open.
	age time.Duration
}

// transfers watches the open transfers of one connection.
type transfers struct {
	conn *connBudget
	// disconnect closes the connection.
	disconnect func()
	// moved counts the bytes of the connection's socket since the last check.
	moved [numDirections]atomic.Int64

	// mu guards the following fields, and those of the open transfers.
	mu   sync.Mutex
	open map[*transfer]struct{}
	// checking is set while a check is scheduled.
	checking bool
	// closed is set once the connection has ended.
	closed bool
}

// begin opens a transfer. One that was open before continues with its lag and age.
func (all *transfers) begin(t *transfer) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.closed {
		t.releaseCalls()
		return
	}
	if all.open == nil {
		all.open = map[*transfer]struct{}{}
	}
	all.open[t] = struct{}{}
	if !all.checking {
		all.checking = true
		time.AfterFunc(transferCheckInterval, all.check)
	}
}

// end closes a transfer, and releases its calls. It is idempotent.
func (all *transfers) end(t *transfer) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.open, t)
	t.releaseCalls()
}

// close ends all present and future transfers. gRPC does not report the messages that it drops with
// a connection.
func (all *transfers) close() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for t := range all.open {
		t.releaseCalls()
	}
	all.open = nil
	all.closed = true
}

func (t *transfer) releaseCalls() {
	for _, c := range t.calls {
		c.release()
	}
	t.calls = nil
}

// check closes the connection if it is slow at the expense of others.
func (all *transfers) check() {
	lag, age := all.advance()
	isOverdue := age >= transferTimeMax
	isSlow := isOverdue || lag >= transferLagMax
	for id := range all.conn.accounts {
		a := &all.conn.accounts[id]
		// A lag of one interval means only that a transfer was open during a check.
		a.setLagging(lag > transferCheckInterval)
		if (isSlow && a.delaysOthers()) || (isOverdue && a.isOverdrawn()) {
			all.conn.budget.evictions.Add(1)
			all.disconnect()
			return
		}
	}
}

// advance adds one interval to the open transfers, and returns their highest lag and age. It
// schedules the next check unless none is open.
func (all *transfers) advance() (lag, age time.Duration) {
	var earned [numDirections]time.Duration
	for d := range earned {
		earned[d] = time.Duration(all.moved[d].Swap(0)) * (time.Second / transferRateMin)
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	for t := range all.open {
		t.lag = max(t.lag+transferCheckInterval-earned[t.direction], 0)
		t.age += transferCheckInterval
		lag, age = max(lag, t.lag), max(age, t.age)
	}
	all.checking = len(all.open) > 0
	if all.checking {
		time.AfterFunc(transferCheckInterval, all.check)
	}
	return lag, age
}
