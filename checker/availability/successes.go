package availability

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A failed operation constrains nothing, so a history in which nearly everything has failed is valid
// whatever the system does. A missing table or a wrong password produces such a history. The same holds
// for a part of a history: a kind of request, a set of keys, or the time of the faults.

const (
	// Too few requests have succeeded if fewer than one in successOdds did, of at least attemptsMin.
	successOdds = 20
	attemptsMin = 20
	// successesEnough suffices in any case. A client that retries without a pause fails very often in a
	// short outage.
	successesEnough = 1000
	// A key is untested if none of its reads, or none of its writes, has succeeded, although
	// keyFailuresMin have failed without a fault. Fewer than one in untestedKeysOdds only cause a warning.
	keyFailuresMin   = 4
	untestedKeysOdds = 5
	// A history ends in an outage if its last failures without a fault span one in finalOutageOdds parts
	// of its time.
	finalOutageOdds = 5
)

// MostFailed begins the warning that over half of the operations have failed.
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

// checkEnough returns an error if almost none of the requests, which have the given name, have succeeded.
func (t *tally) checkEnough(name string) error {
	if t.total() < attemptsMin || t.succeeded*successOdds >= t.total() || t.succeeded >= successesEnough {
		return nil
	}
	return fmt.Errorf("only %d of %d %s succeeded%s", t.succeeded, t.total(), name, t.describeErrors("; the others ended"))
}

// checkAny is like checkEnough, but is content with one success.
func (t *tally) checkAny(name string) error {
	if t.succeeded > 0 {
		return nil
	}
	return t.checkEnough(name)
}

// describeErrors returns a phrase with the most frequent error after the prefix, or "" if that error has
// no text.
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
	// endsWithCollection is set if a read of a whole set, list or queue has followed the last write. It
	// tests all writes, however many other reads have failed.
	endsWithCollection bool

	// The remaining fields are used only without Record.Repeats.

	// start is the first invocation.
	start world.Time
	// faultsFrom and faultsTo are the start of the first fault and the end of the last one.
	faultsFrom, faultsTo world.Time
	// underFaults and writesUnderFaults count the requests between them.
	underFaults, writesUnderFaults tally
	// keys holds the tallies of each key, and keyOrder lists them.
	keys     map[string]*keyTallies
	keyOrder []*keyTallies
}

// newSuccesses returns empty counts.
func newSuccesses(record *Record) *successes {
	s := &successes{record: record, start: checker.Never, faultsFrom: checker.Never, keys: map[string]*keyTallies{}}
	for _, f := range record.Faults {
		s.faultsFrom, s.faultsTo = min(s.faultsFrom, f.From()), max(s.faultsTo, f.To())
	}
	return s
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
	key := s.tallyOfKey(r.key, reads)
	if r.succeeded {
		key.hasSucceeded = true
		kind.final = tally{}
	} else if !s.isDuringFault(r) {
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

// isDuringFault reports whether a fault was active when a request was invoked.
func (s *successes) isDuringFault(r *request) bool {
	for i := range s.record.Faults {
		if s.record.Faults[i].During(r.invoked, r.invoked) {
			return true
		}
	}
	return false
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

	if untested := s.untestedKeys(); len(untested) > 0 && len(untested)*untestedKeysOdds >= len(s.keys) {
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
	)
}

// untestedKeys returns the keys whose reads or writes are untested.
func (s *successes) untestedKeys() []*keyTallies {
	return xslices.Filter(s.keyOrder, func(k *keyTallies) bool {
		return k.writes.isUntested() || (k.reads.isUntested() && !s.endsWithCollection)
	})
}

// untestedKeysError describes some untested keys.
func (s *successes) untestedKeysError(untested []*keyTallies) error {
	return fmt.Errorf("all reads or all writes failed on %d of %d keys, such as %q",
		len(untested), len(s.keys), untested[0].key)
}

// warnings returns Result.Warnings.
func (s *successes) warnings() (warnings []string) {
	if failed, total := len(s.all.errs), s.all.total(); 2*failed > total {
		warnings = append(warnings, fmt.Sprintf("%s: %d of %d%s", MostFailed, failed, total, s.all.describeErrors(",")))
	}
	if untested := s.untestedKeys(); len(untested) > 0 && len(untested)*untestedKeysOdds < len(s.keys) {
		warnings = append(warnings, s.untestedKeysError(untested).Error())
	}
	return warnings
}
