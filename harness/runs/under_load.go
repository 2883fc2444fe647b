package runs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Keys of Summary.Overlaps.
const (
	// AnyFamily stands for all fault families together.
	AnyFamily = "any"
	// PartitionFamily counts the faults of any family that have cut links.
	PartitionFamily = "partition"
	// CrashFamily counts each crash of a node, whichever fault has caused it.
	CrashFamily = "crash"
)

// UnderLoad counts the faults and the changes that have happened while the clients ran, in one run
// or in several. A fault that meets no request and no change has tested little.
//
// Only faults that have taken effect count. Other records, such as those of requests that must be
// rejected, would overstate what the runs have tested.
type UnderLoad struct {
	// Changes counts the changes to the cluster that clients have observed, by kind.
	// A change is observed if operations on its keys were invoked shortly before and shortly after
	// it took effect, and have succeeded. That means 250 ms, or half of a real server's election
	// time if that is longer. A kind is absent unless the run could have had it.
	Changes map[world.ChangeKind]int `json:"changes,omitempty"`
	// Unobserved counts the other changes during the workload. Those that no fault has requested
	// are known only of a system that implements target.ChangeFeed.
	Unobserved map[world.ChangeKind]int `json:"unobserved_changes,omitempty"`
	// Waits holds the waits of the requests that have met a change of their keys, by its kind. It omits those
	// during and just after a fault.
	Waits map[world.ChangeKind]Waits `json:"waits_ms,omitempty"`
	// LeaderChanges counts the changes of leader since the clients started. It is nil if there were
	// none, and none could be expected or seen.
	LeaderChanges *int `json:"leader_changes,omitempty"`
	// Overlaps counts the faults during the workload, and the changes that they have met, by family
	// and for AnyFamily. Requests for changes are no such faults.
	Overlaps map[string]Overlap `json:"overlaps,omitempty"`
	// Interruptions has an element for each steps.Cell that the step interruptions has attempted, by its
	// name. It counts the faults that have met the cell's state.
	Interruptions map[string]int `json:"interruptions,omitempty"`
}

// Add adds the counts of other, and keeps no reference to it.
func (u *UnderLoad) Add(other UnderLoad) {
	u.Changes = AddCounts(u.Changes, other.Changes)
	u.Unobserved = AddCounts(u.Unobserved, other.Unobserved)
	u.Interruptions = AddCounts(u.Interruptions, other.Interruptions)
	for _, kind := range slices.Sorted(maps.Keys(other.Waits)) {
		u.addWaits(kind, other.Waits[kind])
	}
	if other.LeaderChanges != nil {
		u.LeaderChanges = new(*cmp.Or(u.LeaderChanges, new(0)) + *other.LeaderChanges)
	}
	for _, family := range slices.Sorted(maps.Keys(other.Overlaps)) {
		if u.Overlaps == nil {
			u.Overlaps = map[string]Overlap{}
		}
		sum, o := u.Overlaps[family], other.Overlaps[family]
		u.Overlaps[family] = Overlap{Faults: sum.Faults + o.Faults, Changes: AddCounts(sum.Changes, o.Changes)}
	}
}

// AddCounts adds counts to sum, and returns sum. It allocates a nil sum only if there is a count.
func AddCounts[M ~map[K]int, K cmp.Ordered](sum, counts M) M {
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		if sum == nil {
			sum = M{}
		}
		sum[kind] += counts[kind]
	}
	return sum
}

// Overlap counts the changes that the faults of one family have met. A fault meets a change if it
// impairs a node of the change's region, or a link of that node, between the start of the change
// and its effect.
type Overlap struct {
	// Faults counts the faults of the family that took effect during the workload.
	Faults int `json:"faults"`
	// Changes counts the changes that at least one of them has met, by kind.
	Changes map[world.ChangeKind]int `json:"changes,omitempty"`
}

// FaultCounts returns the numbers of partitions, of crashes and of all other faults, as the
// terminal and all pages show them. others names the families of the other faults, the most
// frequent first.
func (u UnderLoad) FaultCounts() (counts []report.Count, others []string) {
	overlaps := u.Overlaps
	partitions, crashes := overlaps[PartitionFamily].Faults, overlaps[CrashFamily].Faults
	counts = []report.Count{
		{N: partitions, One: "partition", Many: "partitions"},
		{N: crashes, One: "crash", Many: "crashes"},
		{N: overlaps[AnyFamily].Faults - partitions - crashes, One: "other fault", Many: "other faults"},
	}
	others = slices.DeleteFunc(slices.Sorted(maps.Keys(overlaps)), func(family string) bool {
		return family == AnyFamily || family == PartitionFamily || family == CrashFamily
	})
	slices.SortStableFunc(others, func(a, b string) int { return overlaps[b].Faults - overlaps[a].Faults })
	return counts, others
}

// CountedChanges lists the kinds of changes that a summary counts.
var CountedChanges = []world.ChangeKind{
	world.LeaderTransfer, world.MembershipChange, world.RegionSplit, world.RegionMerge, world.KeyMove,
}

// ChangeCounts returns the numbers of the observed and unobserved changes together. It omits the
// kinds that the runs could not have had.
func (u UnderLoad) ChangeCounts() (counts []report.Count) {
	for _, kind := range CountedChanges {
		if n, isPossible := u.Changes[kind]; isPossible {
			name := string(kind)
			counts = append(counts, report.Count{N: n + u.Unobserved[kind], One: name, Many: name + "s"})
		}
	}
	return counts
}

// Waits counts requests by the time for which their clients have waited, in milliseconds. Times are
// rounded up, so the counts of many runs stay few.
type Waits map[int64]int

// times returns the rounded times in ascending order.
func (w Waits) times() []int64 { return slices.Sorted(maps.Keys(w)) }

// median returns the median of the rounded times. w must not be empty.
func (w Waits) median() int64 {
	remaining := (xslices.Sum(w.times(), func(millis int64) int { return w[millis] }) + 1) / 2
	for _, millis := range w.times() {
		if remaining -= w[millis]; remaining <= 0 {
			return millis
		}
	}
	return 0
}

// AddWait counts the wait of a request that has met a change of the given kind.
func (u *UnderLoad) AddWait(kind world.ChangeKind, d time.Duration) {
	const significantMax = 100 // a rounded time has two significant digits
	unit := time.Millisecond
	for d > significantMax*unit {
		unit *= 10
	}
	u.addWaits(kind, Waits{(d + unit - 1).Truncate(unit).Milliseconds(): 1})
}

// addWaits adds to the waits of a kind.
func (u *UnderLoad) addWaits(kind world.ChangeKind, waits Waits) {
	if u.Waits == nil {
		u.Waits = map[world.ChangeKind]Waits{}
	}
	u.Waits[kind] = AddCounts(u.Waits[kind], waits)
}

// WaitsTitle names the result of DescribeWaits.
const WaitsTitle = "waits in ms (median/longest)"

// DescribeWaits returns the median and the longest wait for each kind of change, or "" if no request has
// met one.
func (u UnderLoad) DescribeWaits() string {
	kinds := xslices.Filter(CountedChanges, func(kind world.ChangeKind) bool { return len(u.Waits[kind]) > 0 })
	return xslices.Join(kinds, ", ", func(kind world.ChangeKind) string {
		return fmt.Sprintf("%s %d/%d", kind, u.Waits[kind].median(), slices.Max(u.Waits[kind].times()))
	})
}
