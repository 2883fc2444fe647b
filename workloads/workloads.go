package workloads

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/workloads/internal/keyspace"
)

// Workload is one kind of client traffic. [ByName] returns each of those that [Names] lists.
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
	// initialBuckets returns the buckets that clients use first. The default is hotBuckets.
	initialBuckets func(Knobs) []int
	// probes describes the requests that the harness may choose. Registers, lists, sets and counters
	// have a default. Without it, no request is repeated.
	probes probing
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
	all := slices.Concat(keyValueWorkloads(), serviceWorkloads(), libraryWorkloads(), []Workload{
		electionWorkload(),
	})
	return xslices.Map(all, Workload.withDefaults)
}

// withDefaults completes the row of a workload whose clients use hot keys.
func (w Workload) withDefaults() Workload {
	if w.initialBuckets == nil && w.IsKeyValue() {
		w.initialBuckets = hotBuckets
	}
	if w.probes.send != nil {
		return w
	}
	if update, hasObjects := updates[w.Model]; hasObjects {
		w.probes = probesOf(probeObject, update.kind, checker.Get)
	} else if w.Model == "" {
		w.probes = registerProbes(probeRegister)
	}
	return w
}

// keyValueWorkloads returns the workloads that the built-in store can run.
func keyValueWorkloads() []Workload {
	return []Workload{
		{
			Name:   "register",
			Client: register,
		},
		{
			Name:           "scan",
			Setup:          scanSetup,
			Client:         scan,
			initialBuckets: windowBuckets,
			domain:         allDomains,
			needs:          []capability{rangesCapability},
			probes:         registerProbes(probeRegister, checker.Scan),
		},
		{
			Name:           ManyKeys,
			Setup:          fillWaveKeys,
			Client:         churn,
			initialBuckets: churnBuckets,
		},
		{
			Name:   "batch",
			Client: batch,
			needs:  []capability{rangesCapability, batchesCapability},
			probes: registerProbes(probeGroup, checker.Scan),
		},
		{
			Name:     "append",
			Client:   lists,
			Model:    modelAppend,
			isNative: canAppend,
		},
		{
			Name:   "set",
			Client: sets,
			Model:  modelSet,
		},
		{
			Name:     "counter",
			Client:   counters,
			Model:    modelCounter,
			isNative: canIncrement,
		},
		{
			Name:         "txn",
			Client:       accounts,
			Model:        modelAppend,
			Transactions: true,
			needs:        []capability{txnCapability},
			probes:       probesOf(probeAccount, checker.Append, checker.Get),
		},
	}
}

// ManyKeys is the name of the workload that uses thousands of keys.
const ManyKeys = "churn"

// PD is the name of the workload that tests the built-in store's PD without a cluster. It has no
// clients, and only `ordeal run` can run it, so no list of this package includes it.
const PD = "pd"

// HasClients reports whether the workload has clients, and thus a history.
func (w Workload) HasClients() bool { return w.Name != PD }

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
			probes:    probesOf(probeQueue, checker.Enqueue, checker.Dequeue).on(named(QueueNames()...)),
		},
		{
			Name:   "stream",
			Client: streams,
			Final:  finalStream,
			Model:  "stream",
			Paced:  true,
			domain: streamDomain,
			needs:  []capability{streamsCapability},
			probes: probesOf(probeStream, checker.Send, checker.Poll).on(streamKeys),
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
			probes: probesOf(probeWatch, checker.Send, checker.Commit, checker.Poll).on(watchKeys),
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
			probes: probesOf(probeLock, checker.Acquire).on(named("lock-probe")),
		},
		{
			Name:   "revisions",
			Client: revisions,
			Final:  finalRevision,
			Model:  "revisions",
			domain: historyDomain,
			needs:  []capability{requestsCapability},
			probes: probesOf(probeRevision, checker.Put, checker.Get, checker.Delete),
		},
	}
}

// libraryWorkloads returns the workloads that keep several requests of one client in flight.
func libraryWorkloads() []Workload {
	return []Workload{
		{
			Name:         "pipeline",
			Client:       pipelines,
			Model:        modelAppend,
			testsLibrary: true,
			needs:        []capability{pipelinesCapability},
			probes:       probesOf(probeCommand(callPipeline), checker.Append, checker.Get),
		},
		{
			Name:         "concurrent",
			Client:       concurrentCalls,
			Model:        modelAppend,
			testsLibrary: true,
			needs:        []capability{concurrentCapability},
			probes:       probesOf(probeCommand(callConcurrently), checker.Append, checker.Get),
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
	return xslices.Select(allWorkloads(), matches, func(w Workload) string { return w.Name })
}

// ByName returns the named workload, or an error that lists the valid names.
func ByName(name string) (Workload, error) {
	if name == PD {
		return Workload{Name: PD, domain: allDomains}, nil
	}
	for _, w := range allWorkloads() {
		if w.Name == name {
			return w, nil
		}
	}
	advice := phrase.SuggestOr(name, append(Names(), PD), "valid: "+strings.Join(Names(), ", "))
	return Workload{}, fmt.Errorf("unknown workload %q %s", name, advice)
}

// domain is a part of a system's state that a workload needs for itself. Each domain has its own
// keys, so workloads of different domains can run on one cluster and be checked separately.
type domain int

const (
	// The zero value holds the keys of a grid.
	_ domain = iota
	// historyDomain holds the past revisions. A compaction affects all keys, and would take away the
	// revisions that another workload is about to read.
	historyDomain
	queueDomain
	streamDomain
	lockDomain
	electionDomain
	// allDomains is for a workload that reads up to the end of the key space.
	allDomains
)

// CanShare reports whether two workloads can run on one cluster at the same time.
func (w Workload) CanShare(other Workload) bool {
	return w.domain != other.domain && w.domain != allDomains && other.domain != allDomains
}

// IsKeyValue reports whether the workload only reads and writes the current values of keys.
func (w Workload) IsKeyValue() bool { return w.Final == nil && w.HasClients() }
