package availability

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"ordeal/checker"
	"ordeal/checker/health"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A failed operation constrains nothing, so a history in which nearly everything has failed is
// valid whatever the system does. A missing table or a wrong password produces such a history. The
// same holds for a part of a history: a kind of request, a set of keys, or the time of the faults.

const (
	// Too few requests have succeeded if fewer than one in successOdds did, of at least
	// attemptsMin.
	successOdds = 20
	attemptsMin = 20
	// successesEnough suffices in any case. A client that retries without a pause fails very often
	// in a short outage.
	successesEnough = 1000
	// A key is untested if none of its reads, or none of its writes, has succeeded, although
	// keyFailuresMin have failed without a fault. Fewer than one in untestedKeysOdds only cause a
	// warning.
	keyFailuresMin   = 4
	untestedKeysOdds = 5
	// Whatever the faults, something must succeed on one in servedKeysOdds keys, or on
	// servedKeysEnough.
	servedKeysOdds   = 4
	servedKeysEnough = 20
	// A history ends in an outage if its last failures without a fault span one in finalOutageOdds
	// parts of its time.
	finalOutageOdds = 5
	// Rejections are quick, so they outnumber the successes of a run with many elections. That
	// causes no warning if there are ampleSuccessesMin successes, and one in ampleSuccessOdds
	// requests is one.
	ampleSuccessesMin = 200
	ampleSuccessOdds  = 5
)

// MostFailed begins the warning that over half of the operations have failed, and few have
// succeeded.
const MostFailed = "most operations failed, so little was tested"

// tally counts requests.
type tally struct {
	succeeded int
	// errs holds the error of each request that has failed or has an unknown outcome.
	errs []string
}

// add counts a request.
func (t *tally) add(r *request) {
	if r.succeeded {
		t.succeeded++
	} else {
		t.errs = append(t.errs, r.err)
	}
}

// total returns the number of requests.
func (t *tally) total() int { return t.succeeded + len(t.errs) }

// checkEnough returns an error if almost none of the requests, which have the given name, have
// succeeded.
func (t *tally) checkEnough(name string) error {
	if t.total() < attemptsMin || t.succeeded*successOdds >= t.total() || t.succeeded >= successesEnough {
		return nil
	}
	return fmt.Errorf("only %d of %d %s succeeded%s",
		t.succeeded, t.total(), name, t.describeErrors("; the others ended"))
}

// checkAny is like checkEnough, but is content with one success.
func (t *tally) checkAny(name string) error {
	if t.succeeded > 0 {
		return nil
	}
	return t.checkEnough(name)
}

// describeErrors returns a phrase with the most frequent error after the prefix, or "" if that
// error has no text.
func (t *tally) describeErrors(prefix string) string {
	example := checker.MostFrequent(t.errs)
	if example == "" {
		return ""
	}
	return fmt.Sprintf("%s most often with %.200q", prefix, example)
}

// kindTally counts the requests of one kind.
type kindTally struct {
	kind checker.OpKind
	all  tally
	// final counts the failures without a fault since the last success. They span finalOutage.
	final       tally
	finalOutage Outage
}

// keyTally counts the reads or the writes of one key.
type keyTally struct {
	hasSucceeded bool
	// failures omits those during faults.
	failures int
}

// isUntested reports whether the requests have failed for no recorded reason, and never succeeded.
func (k keyTally) isUntested() bool { return !k.hasSucceeded && k.failures >= keyFailuresMin }

// keyTallies counts the requests of one key.
type keyTallies struct {
	key           string
	reads, writes keyTally
}

// successes counts the requests of all histories, to tell whether their check means anything.
type successes struct {
	record             *Record
	all, reads, writes tally
	kinds              []*kindTally
	// endsWithCollection is set if a read of a whole set, list or queue has followed the last
	// write. It tests all writes, however many other reads have failed.
	endsWithCollection bool

	// The remaining fields are used only without Record.Repeats.

	// start is the first invocation.
	start world.Time
	// faultsFrom and faultsTo are the start of the first fault and the end of the last one.
	faultsFrom, faultsTo world.Time
	// underFaults and writesUnderFaults count the requests between them.
	underFaults, writesUnderFaults tally
	// duringFaults and writesDuringFaults count the requests while a majority of the nodes was
	// running despite a fault. Successes between the faults do not show that the system tolerates
	// any.
	duringFaults, writesDuringFaults tally
	// faulty holds the times of all faults, and stopped those of the faults that stop a majority.
	faulty, stopped intervals
	// keys holds the tallies of each key, and keyOrder lists them.
	keys     map[string]*keyTallies
	keyOrder []*keyTallies
}

// newSuccesses returns empty counts.
func newSuccesses(record *Record) *successes {
	s := &successes{record: record, start: checker.Never, faultsFrom: checker.Never, keys: map[string]*keyTallies{}}
	for _, f := range record.Faults {
		to := f.To()
		if f.Active && len(f.Nodes) == 0 {
			to = f.From() // a fault of unknown effect may really be the repair of an earlier one
		}
		s.faultsFrom, s.faultsTo = min(s.faultsFrom, f.From()), max(s.faultsTo, to)
	}
	if !record.Repeats {
		s.faulty = intervalsOf(record.Faults)
		s.stopped = intervalsOf(xslices.Filter(record.Faults, record.stopsMajority))
	}
	return s
}

// stopsMajority reports whether a fault leaves no majority of the voters running.
func (record *Record) stopsMajority(f world.FaultRecord) bool {
	nonVoters := xslices.Select(record.Nodes, func(n health.Node) bool { return n.NonVoter },
		func(n health.Node) world.NodeID { return n.ID })
	stops := xslices.Count(f.Impairments, func(i world.Impairment) bool {
		return (i.Kind == world.NodeDown || i.Kind == world.NodePaused) && !slices.Contains(nonVoters, i.Node)
	})
	return stops > 0 && 2*stops >= len(record.Nodes)-len(nonVoters)
}

// interval is a closed interval of time.
type interval struct{ from, to world.Time }

// intervals is sorted, and has no overlaps.
type intervals []interval

// intervalsOf returns the times at which any of the faults was active.
func intervalsOf(faults []world.FaultRecord) (all intervals) {
	faults = xslices.Filter(faults, func(f world.FaultRecord) bool { return f.Skipped == "" })
	slices.SortFunc(faults, func(a, b world.FaultRecord) int { return cmp.Compare(a.From(), b.From()) })
	for _, f := range faults {
		if last := len(all) - 1; last >= 0 && f.From() <= all[last].to {
			all[last].to = max(all[last].to, f.To())
		} else {
			all = append(all, interval{from: f.From(), to: f.To()})
		}
	}
	return all
}

// cover reports whether one interval includes [from, to].
func (all intervals) cover(from, to world.Time) bool {
	i := sort.Search(len(all), func(i int) bool { return all[i].to >= to })
	return i < len(all) && all[i].from <= from
}

// add counts a request.
func (s *successes) add(r *request) {
	reads, stores := r.reads(), r.stores()
	s.all.add(r)
	if reads {
		s.reads.add(r)
	} else if stores {
		s.writes.add(r)
	}
	if r.succeeded && (r.readsCollection || !reads) {
		s.endsWithCollection = r.readsCollection
	}
	if !r.isDemanded() {
		return
	}
	kind := s.tallyOfKind(r.kind)
	kind.all.add(r)
	if s.record.Repeats {
		return
	}

	s.start = min(s.start, r.invoked)
	if s.faultsFrom <= r.invoked && r.invoked < s.faultsTo && (!r.succeeded || r.returned <= s.faultsTo) {
		s.underFaults.add(r)
		if stores {
			s.writesUnderFaults.add(r)
		}
	}
	s.addDuringFaults(r)
	key := s.tallyOfKey(r.key, reads)
	if r.succeeded {
		key.hasSucceeded = true
		kind.final = tally{}
	} else if !s.faulty.cover(r.invoked, r.invoked) {
		key.failures++
		kind.addFinal(r)
	}
}

// addFinal counts a failure that no success has followed so far.
func (k *kindTally) addFinal(r *request) {
	if k.final.total() == 0 {
		k.finalOutage.From = r.invoked
	}
	k.finalOutage.To = r.invoked
	k.final.add(r)
}

// addDuringFaults counts a failure that began during a fault, and a success that also ended during
// it.
func (s *successes) addDuringFaults(r *request) {
	end := r.invoked
	if r.succeeded {
		end = r.returned
	}
	if !s.faulty.cover(r.invoked, end) || s.stopped.cover(r.invoked, r.invoked) {
		return
	}
	s.duringFaults.add(r)
	if r.stores() {
		s.writesDuringFaults.add(r)
	}
}

// tallyOfKind returns the tally of a kind, which it creates if necessary.
func (s *successes) tallyOfKind(kind checker.OpKind) *kindTally {
	i := slices.IndexFunc(s.kinds, func(k *kindTally) bool { return k.kind == kind })
	if i < 0 {
		i = len(s.kinds)
		s.kinds = append(s.kinds, &kindTally{kind: kind})
	}
	return s.kinds[i]
}

// tallyOfKey returns the tally of a key's reads or writes, which it creates if necessary.
func (s *successes) tallyOfKey(key string, reads bool) *keyTally {
	k := s.keys[key]
	if k == nil {
		k = &keyTallies{key: key}
		s.keys[key] = k
		s.keyOrder = append(s.keyOrder, k)
	}
	if reads {
		return &k.reads
	}
	return &k.writes
}

// checkEnough returns an error if so little has succeeded that a part of the system is untested.
func (s *successes) checkEnough() error {
	err := s.writes.checkEnough("writes")
	if !s.endsWithCollection {
		err = cmp.Or(err, s.reads.checkEnough("reads"))
	}
	for _, k := range s.kinds {
		if k.kind != checker.Get || !s.endsWithCollection {
			err = cmp.Or(err, k.all.checkAny(fmt.Sprintf("%s requests", k.kind)))
		}
	}
	if err != nil || s.record.Repeats {
		return err
	}

	if untested := s.untestedKeys(); s.areTooMany(untested) {
		return s.untestedKeysError(untested)
	}
	for _, k := range s.kinds {
		if length := k.finalOutage.Length(); length > 0 && length >= s.record.End.Sub(s.start)/finalOutageOdds {
			err = cmp.Or(err, k.final.checkAny(fmt.Sprintf("%s requests at the end of the history", k.kind)))
		}
	}
	return cmp.Or(
		err,
		s.underFaults.checkAny("requests between the first and the last fault"),
		s.writesUnderFaults.checkAny("writes between the first and the last fault"),
		s.duringFaults.checkEnough("requests during faults"),
		s.writesDuringFaults.checkAny("writes during faults"),
		s.checkServedKeys(),
	)
}

// checkServedKeys returns an error if nothing has succeeded on most keys, be it during faults.
func (s *successes) checkServedKeys() error {
	wasServed := func(k *keyTallies) bool { return k.reads.hasSucceeded || k.writes.hasSucceeded }
	served := xslices.Count(s.keyOrder, wasServed)
	if len(s.all.errs) < attemptsMin || served >= servedKeysEnough || served*servedKeysOdds >= len(s.keys) {
		return nil
	}
	return fmt.Errorf("requests succeeded on only %d of %d keys", served, len(s.keys))
}

// untestedKeys returns the keys whose reads or writes are untested.
func (s *successes) untestedKeys() []*keyTallies {
	return xslices.Filter(s.keyOrder, func(k *keyTallies) bool {
		return k.writes.isUntested() || (k.reads.isUntested() && !s.endsWithCollection)
	})
}

// areTooMany reports whether untested keys make the result unexercised. In a history with only a
// few failures, those may have met one key by chance.
func (s *successes) areTooMany(untested []*keyTallies) bool {
	return len(untested) > 0 && len(untested)*untestedKeysOdds >= len(s.keys) && len(s.all.errs) >= attemptsMin
}

// untestedKeysError describes some untested keys.
func (s *successes) untestedKeysError(untested []*keyTallies) error {
	return fmt.Errorf("all reads or all writes failed on %d of %d keys, such as %q",
		len(untested), len(s.keys), untested[0].key)
}

// warnings returns Result.Warnings.
func (s *successes) warnings() (warnings []string) {
	failed, total := len(s.all.errs), s.all.total()
	isAmple := s.all.succeeded >= ampleSuccessesMin && s.all.succeeded*ampleSuccessOdds >= total
	if 2*failed > total && !isAmple {
		warnings = append(warnings, fmt.Sprintf("%s: %d of %d%s", MostFailed, failed, total, s.all.describeErrors(",")))
	}
	if untested := s.untestedKeys(); len(untested) > 0 && !s.areTooMany(untested) {
		warnings = append(warnings, s.untestedKeysError(untested).Error())
	}
	return warnings
}
