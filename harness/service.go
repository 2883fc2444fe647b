package harness

import (
	"cmp"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// This file measures the outages that a report shows, whether or not faults explain them. No verdict
// depends on it. A gap is a period in which the clients kept making requests of one kind, and none
// succeeded. Time without requests ends a gap.

// Outage is a period in which a system has served no reads or no writes.
type Outage = report.Outage

// service is a kind of request whose availability is measured.
type service string

const (
	noService service = ""
	reads     service = "reads"
	writes    service = "writes"
)

// services lists the measured kinds.
var services = []service{reads, writes}

// serviceOf returns the service that an operation needs. It is noService for those that may fail in a
// healthy system, such as the acquisition of a lock, and for those that may succeed without a response.
func serviceOf(op *checker.Op) service {
	switch op.Kind {
	case checker.Get, checker.Scan, checker.Poll:
		return reads
	case checker.CAS, checker.CAD:
		if op.Outcome == checker.Ok && !op.Swapped {
			return noService // a server can reject it without writing
		}
		return writes
	case checker.Put, checker.Delete, checker.Append, checker.Add, checker.Remove,
		checker.Increment, checker.Enqueue, checker.Send, checker.Commit:
		return writes
	}
	return noService
}

// gap is a period without service.
type gap struct{ from, to world.Time }

// length returns the duration of the gap.
func (g gap) length() time.Duration { return g.to.Sub(g.from) }

// findGaps returns the gaps between from and to that last at least lengthMin, in order. A gap continues
// across pauses of the clients of up to idleMax.
func findGaps(ops []*checker.Op, from, to world.Time, lengthMin, idleMax time.Duration) (gaps []gap) {
	ops = xslices.Filter(ops, func(op *checker.Op) bool { return op.Return > from })
	slices.SortStableFunc(ops, func(a, b *checker.Op) int { return cmp.Compare(a.Return, b.Return) })
	for len(ops) > 0 {
		// The requests up to and including the next success have all waited for service.
		n := 1 + slices.IndexFunc(ops, func(op *checker.Op) bool { return op.Outcome == checker.Ok })
		n = cmp.Or(n, len(ops))
		end := min(ops[n-1].Return, to)
		if end.Sub(from) >= lengthMin {
			gaps = append(gaps, mergeWaits(ops[:n], from, end, idleMax)...)
		}
		ops, from = ops[n:], end
	}
	return slices.DeleteFunc(gaps, func(g gap) bool { return g.length() < lengthMin })
}

// mergeWaits returns the parts of a period without any success in which some of the requests were waiting.
// It sorts ops.
func mergeWaits(ops []*checker.Op, from, to world.Time, idleMax time.Duration) (gaps []gap) {
	slices.SortStableFunc(ops, func(a, b *checker.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	for _, op := range ops {
		if n := len(gaps); n == 0 || op.Invoke.Sub(gaps[n-1].to) > idleMax {
			gaps = append(gaps, gap{from: max(op.Invoke, from)})
		}
		g := &gaps[len(gaps)-1]
		g.to = max(g.to, min(op.Return, to))
	}
	return gaps
}

// idleElections is the longest pause of the clients within a gap, in election times.
const idleElections = 2

// scope is a part of a system whose availability is measured separately.
type scope struct {
	// suffix follows the name of a service, as in " of region 7". It is empty for the whole system.
	suffix phrase.Text
	// covers reports whether a request concerns the part.
	covers func(*checker.Op) bool
}

// wholeSystem is the scope of all requests.
var wholeSystem = scope{covers: func(*checker.Op) bool { return true }}

// regionScope returns the scope of the keys that a region has now.
func regionScope(feed target.ChangeFeed, r target.Region) scope {
	keys := feed.KeysOf(r)
	return scope{
		suffix: phrase.Format(" of %s", phrase.Region(r.ID)),
		covers: func(op *checker.Op) bool { return op.Kind != checker.Scan && keys.Affects(op.Key) },
	}
}

// requests returns the operations of all workloads that need a service.
func (rec *record) requests() (ops []*checker.Op) {
	for _, t := range rec.traffic {
		for _, recorder := range t.recs {
			ops = append(ops, xslices.Filter(recorder.Since(0), func(op *checker.Op) bool { return serviceOf(op) != noService })...)
		}
	}
	return ops
}

// outagesKeptMax bounds the outages of a run. The longest are kept.
const outagesKeptMax = 50

// measureOutages sets rec.outages to the gaps of the whole run that have lasted for an election time. In a
// sharded system, it measures the keys of each region that exists now.
func (rec *record) measureOutages(election time.Duration) {
	ops := rec.requests()
	scopes := []scope{wholeSystem}
	feed, hasFeed := target.As[target.ChangeFeed](rec.env.target)
	if regions, isSharded := target.As[target.RegionMap](rec.env.target); hasFeed && isSharded {
		scopes = xslices.Map(regions.Regions(), func(r target.Region) scope { return regionScope(feed, r) })
	}
	requests := make([][]*checker.Op, len(scopes))
	scopeOfKey := map[string]int{}
	for _, op := range ops {
		i, known := scopeOfKey[op.Key]
		if !known {
			i = slices.IndexFunc(scopes, func(s scope) bool { return s.covers(op) })
			scopeOfKey[op.Key] = i
		}
		if i >= 0 {
			requests[i] = append(requests[i], op)
		}
	}

	for i, s := range scopes {
		for _, kind := range services {
			own := xslices.Filter(requests[i], func(op *checker.Op) bool { return serviceOf(op) == kind })
			for _, g := range findGaps(own, 0, rec.env.Now(), election, idleElections*election) {
				rec.outages = append(rec.outages, Outage{From: g.from, To: g.to, What: string(kind) + s.suffix.String()})
			}
		}
	}
	slices.SortStableFunc(rec.outages, func(a, b Outage) int { return cmp.Compare(b.Length(), a.Length()) })
	rec.outages = rec.outages[:min(len(rec.outages), outagesKeptMax)]
	slices.SortStableFunc(rec.outages, func(a, b Outage) int { return cmp.Compare(a.From, b.From) })
}

// addOutage adds an outage to those of measureOutages.
func (rec *record) addOutage(o Outage) {
	earlier := xslices.Count(rec.outages, func(other Outage) bool { return other.From <= o.From })
	rec.outages = slices.Insert(rec.outages, earlier, o)
}

// longestOutages returns the longest outage of the run, and the longest one of a healthy majority. Either
// may be zero.
func (rec *record) longestOutages() (overall, ofMajority Outage) {
	for _, o := range rec.outages {
		if o.Length() > overall.Length() {
			overall = o
		}
		if o.HealthyMajority && o.Length() > ofMajority.Length() {
			ofMajority = o
		}
	}
	return overall, ofMajority
}
