// Package workloads is the clients' side of a test: workloads whose recorded histories show what the system did wrong.
//
// A workload is blocking code over a world.Proc, a client and a recorder: the same in the simulated and in the real
// world, and for every system whose client is a KV. Five rules decide how much a checker can find in its history, and
// how long that takes:
//
//   - no value is written twice, so that a read names its writer;
//   - most deletes name the value that they expect: a blind delete of unknown outcome excuses any later absence;
//   - conditional writes that fail report what they saw, and are recorded with it;
//   - keys are hot, but not for long: after some hundred operations a key is retired and another takes its place, since
//     a checker's work grows much faster than the history of one key;
//   - retired keys are read again now and then, and at the end: no deleted or old value may come back.
package workloads

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// Workload is one kind of client traffic.
type Workload struct {
	Name string
	// About describes it in one line.
	About string
	// Setup writes what the clients expect to exist. One client runs it before the others begin; nil for nothing.
	// Failed writes are recorded as failed and not repeated.
	Setup func(*Ctx)
	// Client is what each client does until Ctx.Stop.
	Client func(*Ctx)
	// Final checks a key after all faults, and returns false if it must be tried again. nil reads the key.
	Final func(c *Ctx, key string) bool
	// Model is what its keys are, of package checker/objects; "" for registers.
	Model string
	// Transactions says that clients do several operations at once.
	Transactions bool
	// Lease is the length of the leases that clients hold, 0 for none. Faults must outlast it to show anything.
	Lease time.Duration
	// busy returns the buckets that clients use first.
	busy func(Knobs) []int
	// needs is what the client must have beside KV.
	needs []ability
}

// Busy returns the places, in the order of keys, of regions that clients work in first, if there are Knobs.Regions of
// them.
func (w Workload) Busy(k Knobs) []uint64 {
	k = k.withDefaults()
	var places []uint64
	for _, bucket := range w.busy(k) {
		place, _ := slices.BinarySearch(borders(k.Regions),
			bucket%int(gridFor(k.Regions))+1) // a border belongs behind it
		places = append(places, uint64(place))
	}
	return places
}

// All returns the workloads.
func All() []Workload { return append(onKeys(), onServices()...) }

// onKeys returns the workloads of a key-value store.
func onKeys() []Workload {
	return []Workload{
		{
			Name:   "register",
			About:  "get, put, compare-and-swap and delete on a few hot keys, spread over all regions",
			Client: register,
			busy:   hotBuckets,
		},
		{
			Name:   "scan",
			About:  "writes on both sides of region borders, and scans across them",
			Setup:  scanSetup,
			Client: scan,
			busy:   windowBuckets,
			needs:  []ability{canRanges},
		},
		{
			Name:   "churn",
			About:  "new keys with values of some size, until regions split; old ones are read, changed and deleted",
			Client: churn,
			busy:   churnBuckets,
		},
		{
			Name:   "batch",
			About:  "groups of keys written and deleted together, and read at one moment: no batch is ever torn",
			Client: batch,
			busy:   hotBuckets,
			needs:  []ability{canRanges, canBatches},
		},
		{
			Name:   "append",
			About:  "lists that are appended to by a read and a compare-and-swap, and read",
			Client: lists,
			Model:  modelAppend,
			busy:   hotBuckets,
		},
		{
			Name:   "set",
			About:  "sets that are added to by a read and a compare-and-swap, and read",
			Client: sets,
			Model:  modelSet,
			busy:   hotBuckets,
		},
		{
			Name:   "counter",
			About:  "counters that are incremented by a read and a compare-and-swap, and read",
			Client: counters,
			Model:  modelCounter,
			busy:   hotBuckets,
		},
		{
			Name:         "txn",
			About:        "transactions on lists: transfers that append to two, and reads of several",
			Client:       accounts,
			Model:        modelAppend,
			Transactions: true,
			busy:         hotBuckets,
			needs:        []ability{canTransactions},
		},
	}
}

// onServices returns the workloads of queues, streams, watches and locks.
func onServices() []Workload {
	return []Workload{
		{Name: "queue", About: "messages are enqueued, taken and acknowledged: none is lost, none returns after its acknowledgement",
			Client: queues, Final: finalQueue, Model: "work-queue", needs: []ability{canQueues}},
		{Name: "stream", About: "records are appended and read from an offset: none is lost, doubled or out of order",
			Client: streams, Final: finalStream, Model: "stream", needs: []ability{canStreams}},
		{Name: "watch", About: "keys are changed and watched from a revision, also slowly: each change comes once, in order",
			Client: watches, Final: finalWatch, Model: "stream", needs: []ability{canWatches}},
		{Name: "lock", About: "locks with leases are taken, renewed and given back: one holder at a time, and fences rise",
			Client: locks, Final: finalLock, Model: "mutex", Lease: lockTTL, needs: []ability{canLocks}},
	}
}

// Names returns the names of the workloads.
func Names() []string { return namesOf(func(Workload) bool { return true }) }

// OfStore returns the names of the workloads that Ordeal's own store can run.
func OfStore() []string { return namesOf(func(w Workload) bool { return w.Final == nil }) }

// Usual returns the names of the default workloads: they use all operations of the store, while lists, sets and
// counters need only two.
func Usual() []string {
	return namesOf(func(w Workload) bool { return w.Model == "" || w.Transactions })
}

// Select returns the workloads that a flag names, joined by commas. "all" is those that every KV can do.
func Select(flag string) []string {
	if flag == "all" {
		return namesOf(func(w Workload) bool { return len(w.needs) == 0 })
	}
	return strings.Split(flag, ",")
}

func namesOf(which func(Workload) bool) []string {
	var names []string
	for _, w := range All() {
		if which(w) {
			names = append(names, w.Name)
		}
	}
	return names
}

// ByName returns the workload of that name.
func ByName(name string) (Workload, error) {
	for _, w := range All() {
		if w.Name == name {
			return w, nil
		}
	}
	return Workload{}, fmt.Errorf("unknown workload %q, want one of: %s", name, strings.Join(Names(), ", "))
}

// Knobs tune workloads. A zero field has the default.
type Knobs struct {
	// Idle clients do nothing at all.
	Idle bool
	// Rate is how many operations a second all clients do together, from RateMin to RateMax, if they share a Pace; 0 is as
	// many as they can. It decides the defaults of HotKeys and RotateAfter.
	Rate int
	// ThinkMax is the longest pause between two operations of a client; pauses are drawn from 0 up to it. Without
	// it there is none.
	ThinkMax time.Duration
	// PauseEvery and PauseFor make all clients pause at the same time: for the last PauseFor of each PauseEvery; 0 for never.
	PauseEvery, PauseFor time.Duration
	// Regions is how many regions there are at the start, cut at SplitKeys(Regions): scan goes for their borders.
	// Default 1.
	Regions int
	// HotKeys is how many keys register works on at a time. Default 16, or what suits Rate.
	HotKeys int
	// RotateAfter is after how many operations a hot key is retired. Default 500, or what suits Rate. Clients that do not
	// share their KeySet see only their own operations and should have this divided by their number.
	RotateAfter int
	// ValueMin and ValueMax bound the sizes of values, in bytes. Values without need to be larger are about 8 B.
	// Default for churn 100 and 1000, for the others 0.
	ValueMin, ValueMax int
	// Readers is how many clients, those with the lowest IDs, only read. A writer soon waits for a leader that is cut
	// off; a reader keeps asking it. Below 0 there are none, where 0 stands for a default.
	Readers int
	// KeysMax is how many keys one client of churn makes. Default 4000.
	KeysMax int
	// FinalWithin is how long FinalReads tries. Default 60 s.
	FinalWithin time.Duration
	// PageBytes is how many bytes of keys and values the answer to a scan has at least if a region has cut it. 0 says that
	// nobody knows; then scans may see a region at several moments.
	PageBytes int
}

func (k Knobs) withDefaults() Knobs {
	or := func(v *int, def int) {
		if *v <= 0 {
			*v = def
		}
	}
	or(&k.Regions, 1)
	or(&k.HotKeys, hotKeys(k.Rate))
	or(&k.RotateAfter, rotateAfter(k.Rate, k.HotKeys))
	or(&k.KeysMax, 4000)
	if k.FinalWithin <= 0 {
		k.FinalWithin = time.Minute
	}
	return k
}

// Ctx is one client of a workload.
type Ctx struct {
	Proc   world.Proc
	Client KV
	// Rec records what this client does. Each ID has one recorder: values are unique by the two of them.
	Rec *checker.Recorder
	// ID counts the clients from 0; Clients is how many there are.
	ID, Clients int
	Rand        *rand.Rand
	// Stop says that it is time to return, after the operation that is going on.
	Stop  func() bool
	Keys  *KeySet
	Knobs Knobs
	// Pace, Burst and Hold are shared by all clients; nil for none.
	Pace  *RateLimiter
	Burst *Burst
	Hold  *Hold
	// Model and Final are those of the workload.
	Model string
	Final func(c *Ctx, key string) bool
	// Fail reports what no history shows but must not happen.
	Fail func(p checker.Property, format string, args ...any)

	// timeout limits each request of a Wrapper; 0 selects its default.
	timeout time.Duration
}

// reads says whether this client only reads.
func (c *Ctx) reads() bool { return c.ID < c.Knobs.Readers }

const (
	// idlePause is how long an idle client waits before it asks again whether to stop.
	idlePause = 500 * time.Millisecond
	// instantPause is the pause after a step that took no time, so that virtual time goes on.
	instantPause = time.Millisecond
)

// loop repeats step until it is time to stop.
func (c *Ctx) loop(step func()) {
	for !c.Stop() {
		if c.Knobs.Idle {
			c.Proc.Sleep(idlePause)
			continue
		}
		c.nap()
		c.idle()
		if c.isHeld() {
			continue
		}
		if c.await(); c.Pace != nil && c.Stop() {
			return
		}
		began := c.Proc.Now()
		step()
		if c.Knobs.ThinkMax > 0 {
			c.Proc.Sleep(c.upTo(c.Knobs.ThinkMax))
		}
		if c.Proc.Now() == began {
			c.Proc.Sleep(instantPause)
		}
	}
}

// upTo draws a time from 0 to limit.
func (c *Ctx) upTo(limit time.Duration) time.Duration {
	return time.Duration(c.Rand.Int64N(int64(limit) + 1))
}

// nap sleeps until the end of the common pause, if there is one now.
func (c *Ctx) nap() {
	if c.Knobs.PauseEvery <= 0 {
		return
	}
	since := time.Duration(c.Proc.Now()) % c.Knobs.PauseEvery
	if left := c.Knobs.PauseEvery - since; left <= c.Knobs.PauseFor {
		c.Proc.Sleep(left)
	}
}

// opMix choose one of several operations, each with its percentage.
type opMix int

func (c *Ctx) roll() *opMix {
	d := opMix(c.Rand.IntN(100))
	return &d
}

// in reports whether the roll falls into the next pct percent. It is true for one call at most; if that operation is
// not possible, the default is done.
func (d *opMix) in(pct int) bool {
	hit := *d >= 0 && *d < opMix(pct)
	*d -= opMix(pct)
	return hit
}

// FinalReads reads keys one by one, each until it succeeds, for at most Knobs.FinalWithin in all, and returns those
// that were not read. It belongs to the end of a run, when everything is healed: a key that can't be read then is a
// failure.
func FinalReads(c *Ctx, keys []string) (unread []string) {
	deadline := c.Proc.Now().Add(c.Knobs.withDefaults().FinalWithin)
	final := c.Final
	if final == nil {
		final = func(c *Ctx, key string) bool { return c.get(key).known }
	}
	for i, key := range keys {
		for began := c.Proc.Now(); !final(c, key); began = c.Proc.Now() {
			if c.Proc.Now() >= deadline {
				return keys[i:]
			}
			if c.Proc.Now().Sub(began) < instantPause {
				c.Proc.Sleep(instantPause)
			}
		}
	}
	return nil
}

// Share returns the keys of client id, if clients divide them.
func Share(keys []string, id, clients int) []string {
	var mine []string
	for i := id; i < len(keys); i += clients {
		mine = append(mine, keys[i])
	}
	return mine
}
