// Package workloads implements the client side of a test: workloads whose recorded histories expose
// a system's bugs.
//
// A workload is blocking code that uses a world.Proc, a client and a recorder. The same code runs
// in the simulated and the real world, against any system whose client implements KV. Five rules
// determine how much a checker can detect in a history, and how long that takes:
//
//   - No value is written twice, so each read identifies its write.
//   - Most deletes are conditional, because an indeterminate unconditional delete can explain any
//     later absence.
//   - Failed conditional writes are recorded with the value that they observed.
//   - A hot key is retired and replaced after a few hundred operations, because checking time grows
//     superlinearly with the history of one key.
//   - Retired keys are read occasionally and at the end, to detect deleted or old values that
//     reappear.
package workloads

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/workloads/internal/keyspace"
	"ordeal/world"
)

// Workload is one kind of client traffic.
type Workload struct {
	// Name is the value of -workload that selects the workload.
	Name string
	// Setup, if not nil, writes the initial data before the faults and Client start; see SetupClients.
	// Failed writes are recorded and not retried.
	Setup func(*Ctx)
	// Client runs one client until Ctx.Stop returns true. The doc comment of this function is the
	// workload's description in the manual.
	Client func(*Ctx)
	// Final checks a key after all faults have healed, and returns false if it must be retried. If
	// Final is nil, the key is read.
	Final func(c *Ctx, key string) bool
	// FinalWait is how long Final may wait even on a system that has recovered.
	FinalWait time.Duration
	// Model is the name of the keys' model in package checker/objects, "revisions" for package
	// checker/revision, or "" for registers.
	Model string
	// Transactions is true if clients run multi-operation transactions.
	Transactions bool
	// Lease is the duration of the leases that clients hold, or 0. A fault must last longer to have
	// an effect.
	Lease time.Duration
	// Paced is set if the clients limit their own rate.
	Paced bool
	// testsLibrary is set if the workload needs calls that the client of the built-in store lacks,
	// although it only uses keys.
	testsLibrary bool
	// domain is the state that no other workload of the run may use.
	domain domain
	// initialBuckets returns the buckets that clients use first.
	initialBuckets func(Knobs) []int
	// needs lists the interfaces that the client must implement in addition to KV.
	needs []capability
	// isNative, if not nil, reports whether a client updates the workload's objects in one request.
	isNative func(KV) bool
}

// SetupClients returns how many of a run's clients run Setup, concurrently.
func (w Workload) SetupClients(k Knobs, clients int) int {
	switch {
	case w.Name == ManyKeys && k.WaveKeys > 0:
		return clients
	case w.Name == ManyKeys || w.Setup == nil:
		return 0
	}
	return 1
}

// Busy returns the indexes, in key order, of the regions that clients use first, given k.Regions
// initial regions.
func (w Workload) Busy(k Knobs) []uint64 {
	k = k.withDefaults()
	var indexes []uint64
	for _, bucket := range w.initialBuckets(k) {
		bucket %= int(keyspace.GridFor(k.Regions))
		// Count the boundaries up to and including the bucket, because a boundary belongs to the
		// region after it.
		index, _ := slices.BinarySearch(keyspace.Boundaries(k.Regions), bucket+1)
		indexes = append(indexes, uint64(index))
	}
	return indexes
}

// allWorkloads returns all workloads. docs/reference/workloads.md describes them. New ones go to the
// end, because the faults of a seed depend on the workload's index.
func allWorkloads() []Workload {
	return slices.Concat(keyValueWorkloads(), serviceWorkloads(), libraryWorkloads())
}

// keyValueWorkloads returns the workloads that the built-in store can run.
func keyValueWorkloads() []Workload {
	return []Workload{
		{Name: "register", Client: register, initialBuckets: hotBuckets},
		{
			Name:           "scan",
			Setup:          scanSetup,
			Client:         scan,
			initialBuckets: windowBuckets,
			domain:         allDomains,
			needs:          []capability{rangesCapability},
		},
		{Name: ManyKeys, Setup: fillWaveKeys, Client: churn, initialBuckets: churnBuckets},
		{
			Name:           "batch",
			Client:         batch,
			initialBuckets: hotBuckets,
			needs:          []capability{rangesCapability, batchesCapability},
		},
		{Name: "append", Client: lists, Model: modelAppend, initialBuckets: hotBuckets, isNative: canAppend},
		{Name: "set", Client: sets, Model: modelSet, initialBuckets: hotBuckets},
		{Name: "counter", Client: counters, Model: modelCounter, initialBuckets: hotBuckets, isNative: canIncrement},
		{
			Name:           "txn",
			Client:         accounts,
			Model:          modelAppend,
			Transactions:   true,
			initialBuckets: hotBuckets,
			needs:          []capability{txnCapability},
		},
	}
}

// ManyKeys is the name of the workload that uses thousands of keys.
const ManyKeys = "churn"

// watchWorkload is the name of the workload that watches keys.
const watchWorkload = "watch"

// serviceWorkloads returns the workloads for which IsKeyValue does not hold. Each has an interface of
// its own.
func serviceWorkloads() []Workload {
	return []Workload{
		{
			Name:      "queue",
			Setup:     queueSetup,
			Client:    queues,
			Final:     finalQueue,
			FinalWait: drainPollsUncounted * drainPollInterval,
			Model:     "work-queue",
			Paced:     true,
			domain:    queueDomain,
			needs:     []capability{queuesCapability},
		},
		{
			Name:   "stream",
			Client: streams,
			Final:  finalStream,
			Model:  "stream",
			Paced:  true,
			domain: streamDomain,
			needs:  []capability{streamsCapability},
		},
		{
			Name:   watchWorkload,
			Setup:  watchSetup,
			Client: watches,
			Final:  finalWatch,
			Model:  "stream",
			Paced:  true,
			domain: historyDomain,
			needs:  []capability{watchesCapability},
		},
		{
			Name:   "lock",
			Client: locks,
			Final:  finalLock,
			Model:  "mutex",
			Lease:  lockTTL,
			Paced:  true,
			domain: lockDomain,
			needs:  []capability{locksCapability},
		},
		{
			Name:   "revisions",
			Client: revisions,
			Final:  finalRevision,
			Model:  "revisions",
			domain: historyDomain,
			needs:  []capability{requestsCapability},
		},
	}
}

// libraryWorkloads returns the workloads that keep several requests of one client in flight.
func libraryWorkloads() []Workload {
	return []Workload{
		{
			Name:           "pipeline",
			Client:         pipelines,
			Model:          modelAppend,
			testsLibrary:   true,
			initialBuckets: hotBuckets,
			needs:          []capability{pipelinesCapability},
		},
		{
			Name:           "concurrent",
			Client:         concurrentCalls,
			Model:          modelAppend,
			testsLibrary:   true,
			initialBuckets: hotBuckets,
			needs:          []capability{concurrentCapability},
		},
	}
}

// Names returns the names of the workloads.
func Names() []string { return namesOf(func(Workload) bool { return true }) }

// ForStore returns the names of the workloads that Ordeal's own store can run.
func ForStore() []string {
	return namesOf(func(w Workload) bool { return w.IsKeyValue() && !w.testsLibrary })
}

// Defaults returns the names of the default workloads. They exercise all operations of the store,
// whereas lists, sets and counters use only two.
func Defaults() []string {
	return namesOf(func(w Workload) bool { return w.Model == "" || w.Transactions })
}

// Select returns the workload names in a comma-separated flag value. "all" selects the workloads
// that need only KV.
func Select(flag string) []string {
	if flag == "all" {
		return namesOf(func(w Workload) bool { return len(w.needs) == 0 })
	}
	return strings.Split(flag, ",")
}

// namesOf returns the names of the workloads that satisfy matches, in the order of allWorkloads.
func namesOf(matches func(Workload) bool) []string {
	var names []string
	for _, w := range allWorkloads() {
		if matches(w) {
			names = append(names, w.Name)
		}
	}
	return names
}

// ByName returns the named workload, or an error that lists the valid names.
func ByName(name string) (Workload, error) {
	for _, w := range allWorkloads() {
		if w.Name == name {
			return w, nil
		}
	}
	return Workload{}, fmt.Errorf("unknown workload %q (valid: %s)", name, strings.Join(Names(), ", "))
}

// Knobs tune workloads. A zero field selects the default.
type Knobs struct {
	// Rate is the total number of operations per second of clients that share a RateLimiter, from
	// RateMin to RateMax, or 0 for unlimited. It determines the defaults of HotKeys and
	// RotateAfter.
	Rate int
	// ThinkMax is the longest pause between two operations of a client. Pauses are uniformly
	// distributed from 0 to ThinkMax.
	ThinkMax time.Duration
	// PauseEvery is the length of the periods that end with a pause of all clients, or 0 for no
	// pauses.
	PauseEvery time.Duration
	// PauseFor is the length of that pause.
	PauseFor time.Duration
	// Regions is the initial number of regions, split at SplitKeys(Regions). The scan workload
	// targets their boundaries. The default is 1.
	Regions int
	// HotKeys is the number of keys in use at a time. The default is 16, or derived from Rate.
	HotKeys int
	// RotateAfter is the number of operations after which a hot key is retired. The default is 500,
	// or derived from Rate. If clients do not share a KeySet, each counts only its own operations,
	// so divide it by the number of clients.
	RotateAfter int
	// ValueMin is the minimum size of values in bytes. Unpadded values take about 8 bytes. The
	// default is 100 for churn, and 0 otherwise.
	ValueMin int
	// ValueMax is the maximum size. The default is 1000 for churn, and 0 otherwise.
	ValueMax int
	// LargeValueMax, if not 0, replaces those two sizes for keys and messages. The size of each value is
	// then log-uniform up to this many bytes.
	LargeValueMax int
	// ValueLimit, if not 0, is the size in bytes that no padding may exceed.
	ValueLimit int
	// WaveKeys, if not 0, is the number of keys that churn fills before the faults, and then changes in
	// waves.
	WaveKeys int
	// Readers is the number of read-only clients, which have the lowest IDs. A writer soon blocks
	// on a partitioned leader, whereas a reader keeps querying that leader. In callers that replace
	// 0 with a default, a negative value means no readers.
	Readers int
	// KeysMax is the maximum number of keys that one churn client creates. The default is 4000.
	KeysMax int
	// FinalWithin is how long FinalReads may go without a success. The default is 60 s.
	FinalWithin time.Duration
	// PageBytes is the size, in bytes of keys and values, at which a region may truncate a scan
	// response. 0 means unknown, in which case scans are allowed to observe several states of one
	// region.
	PageBytes int
}

// Defaults of Knobs that do not depend on the rate.
const (
	keysMaxDefault     = 4000
	finalWithinDefault = time.Minute
)

// withDefaults returns k with the defaults of the fields that are zero or negative.
func (k Knobs) withDefaults() Knobs {
	k.Regions = cmp.Or(max(k.Regions, 0), 1)
	k.HotKeys = cmp.Or(max(k.HotKeys, 0), hotKeys(k.Rate))
	k.RotateAfter = cmp.Or(max(k.RotateAfter, 0), rotateAfter(k.Rate, k.HotKeys))
	k.KeysMax = cmp.Or(max(k.KeysMax, 0), keysMaxDefault)
	k.FinalWithin = cmp.Or(max(k.FinalWithin, 0), finalWithinDefault)
	return k
}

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
	// Keys holds what the workload knows about its keys, such as those used and those retired.
	Keys *KeySet
	// Knobs may have zero fields, for which each workload applies the defaults.
	Knobs Knobs
	// Pace, if not nil, limits the rate of all clients together.
	Pace *RateLimiter
	// Burst, if not nil, concentrates the operations of all clients around the faults.
	Burst *Burst
	// Throttle, if not nil, returns the longest additional pause before the next operation.
	Throttle func() time.Duration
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
	// ClockFault reports whether a fault has changed the clock of any node so far.
	ClockFault func() bool
	// Transcript, if not nil, records the calls.
	Transcript *Transcript

	// current is the call in progress, if it is recorded.
	current *recordedCall
	// lacks has the kinds of calls that have failed with errors.ErrUnsupported.
	lacks map[CallKind]bool
	// timeout limits each request of a Wrapper; 0 selects its default.
	timeout time.Duration
}

// isReadOnly reports whether this client is read-only.
func (c *Ctx) isReadOnly() bool { return c.ID < c.Knobs.Readers }

// instantPause is the pause after a step that took no time, so that virtual time advances.
const instantPause = time.Millisecond

// loop repeats step until Stop returns true. It applies the shared pauses, bursts, holds and the
// rate limit between steps, so workloads need not.
func (c *Ctx) loop(step func()) {
	for !c.Stop() {
		c.sharedPause()
		c.waitForBurst()
		c.throttle()
		if c.stepIfHeld() {
			continue
		}
		c.waitForRateLimit()
		if c.Pace != nil && c.Stop() {
			return
		}

		began := c.Proc.Now()
		step()
		if c.Knobs.ThinkMax > 0 {
			c.Proc.Sleep(c.randomDuration(c.Knobs.ThinkMax))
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

// sharedPause sleeps until the end of the current shared pause, if there is one.
func (c *Ctx) sharedPause() {
	if c.Knobs.PauseEvery <= 0 {
		return
	}
	since := time.Duration(c.Proc.Now()) % c.Knobs.PauseEvery
	if left := c.Knobs.PauseEvery - since; left <= c.Knobs.PauseFor {
		c.Proc.Sleep(left)
	}
}

// opMix is a random roll that selects one of several operations by their percentages.
type opMix int

// roll returns a new roll, on which selects has not been called.
func (c *Ctx) roll() *opMix {
	return new(opMix(c.Rand.IntN(100)))
}

// selects reports whether the roll falls into the next pct percent of the range. For one roll, at
// most one call returns true. If the selected operation is not possible, the caller performs its
// default operation instead.
func (d *opMix) selects(pct int) bool {
	hit := *d >= 0 && *d < opMix(pct)
	*d -= opMix(pct)
	return hit
}

// Share returns the keys assigned to client id when keys are distributed round-robin among clients.
func Share(keys []string, id, clients int) []string {
	var owned []string
	for i := id; i < len(keys); i += clients {
		owned = append(owned, keys[i])
	}
	return owned
}
