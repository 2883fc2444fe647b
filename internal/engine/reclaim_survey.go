package engine

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble schedules compactions by the sizes of tables, and reclaim_tables.go estimates garbage from average
// sizes. Both miss a few small writes that have superseded large values. A survey therefore measures the
// garbage. It reads the keys and the lengths of the values, one stretch of user data after another, and
// compares what is live with what the iterator had to pass. It compacts a stretch that has much garbage, so
// that each rewritten byte frees at least half a byte. That is cheap enough for a busy engine.

const (
	// stretchBytes is the approximate size of the live and the superseded pairs in a stretch.
	stretchBytes = 64 << 20
	// A stretch is compacted if 1/surveyDivisor of it is garbage.
	surveyDivisor = 3
	// A pass may read surveyPairsPerPass pairs, and surveyPairsPerWrite more for each write since the last one.
	surveyPairsPerPass  = 200_000
	surveyPairsPerWrite = 4
	// statsInterval is the number of live pairs after which the size of a stretch is checked.
	statsInterval = 64
)

// survey is the progress of the rounds over all user data. The zero value starts a round.
type survey struct {
	// next is the start of the next stretch, or nil between two rounds.
	next []byte
	// isThorough is set if the last round has had neither an error nor the tolerance of a busy engine.
	isThorough bool
	// opsAtRound and opsAtPass are engineLog.dataOps at the start of the last round and of the last pass.
	opsAtRound, opsAtPass int64
	// credit is the number of pairs that may be read. A stretch is always finished, so it can be negative.
	credit int64
}

// stretch is the result of measuring a range of keys.
type stretch struct {
	// end is the first key after the range, or nil at the end of the user data.
	end []byte
	// pairs and storedBytes include superseded pairs and deletions, unlike liveBytes.
	pairs, storedBytes, liveBytes uint64
}

// continueSurvey measures and compacts stretches until the credit is used up or the round ends. The caller
// must hold r.running.
func (r *reclaimer) continueSurvey(p pass) error {
	s := &r.survey
	ops := r.log.dataOps.Load()
	s.credit = min(s.credit, 0) + surveyPairsPerPass + surveyPairsPerWrite*(ops-s.opsAtPass)
	s.opsAtPass = ops
	first, end := DataRange(nil, nil)
	if s.next == nil && (!s.isThorough || ops != s.opsAtRound) {
		s.next = first
		s.opsAtRound = ops
		s.isThorough = true
	}

	// The memtables of a busy engine lose their garbage without help.
	garbageMin := uint64(r.log.sizes.IdleBytes)
	if p.busy {
		garbageMin = 2 * r.fs.memTableBytes
	}
	for s.next != nil && s.credit > 0 && r.ctx.Err() == nil && r.shouldCompact(p) {
		surveyed := span{start: s.next, last: end}
		found, err := measureStretch(r.db, s.next, end)
		s.next = found.end
		s.credit -= int64(found.pairs)
		if found.end != nil {
			surveyed.last = found.end
		}
		if err == nil && found.storedBytes >= found.liveBytes+max(garbageMin, found.storedBytes/surveyDivisor) {
			err = r.compact(surveyed)
		}
		s.isThorough = s.isThorough && !p.busy && err == nil
		if err != nil {
			// As after a span that has failed, shouldCompact waits for a change.
			r.failure = &failedPass{tableBytes: r.tableBytes(), freeBytes: r.fs.freeBytes()}
			return err
		}
	}
	return nil
}

// measureStretch measures the first stretch in [start, end). It reads no blob file, and may miss pairs that a
// range deletion covers.
func measureStretch(db database, start, end []byte) (found stretch, err error) {
	it, err := db.(pebble.Reader).NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return found, err
	}
	update := func() {
		passed := it.Stats().InternalStats
		found.pairs = passed.PointCount
		found.storedBytes = passed.KeyBytes + passed.ValueBytes + passed.SeparatedPointValue.ValueBytes
	}
	for ok, live := it.First(), 1; ok; ok, live = it.Next(), live+1 {
		value := it.LazyValue()
		found.liveBytes += uint64(len(it.Key()) + value.Len())
		if live%statsInterval != 0 {
			continue
		}
		if update(); found.storedBytes >= stretchBytes {
			found.end = bytes.Clone(it.Key())
			break
		}
	}
	update()
	return found, it.Close()
}
