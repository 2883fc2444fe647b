package nats

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"ordeal/checker"
	"ordeal/internal/phrase"
)

// The properties of the responses to generated calls. They hold for every configuration.
var (
	sequenceProperty = checker.Property{
		Title: "two messages at one sequence",
		Text:  "All acknowledgments, reads and deliveries agree on the message that a sequence holds.",
	}
	onceProperty = checker.Property{
		Title: "message stored twice",
		Text:  "A stream holds at most one copy of a message that was published once, or that a source has once.",
	}
	retentionProperty = checker.Property{
		Title: "stored message is missing",
		Text:  "A stream keeps a message unless a limit, its retention policy or a request removes it.",
	}
	deletionProperty = checker.Property{
		Title: "deleted message is back",
		Text:  "A message stays deleted once its deletion was acknowledged.",
	}
	counterProperty = checker.Property{
		Title: "increment not applied once",
		Text:  "The value of a counter includes the increment that it acknowledges, and none twice.",
	}
	expectationProperty = checker.Property{
		Title: "expectation ignored",
		Text:  "A message that expects a last sequence is stored only at the next sequence.",
	}
)

// sighting is the evidence of one response that a stream held a message.
type sighting struct {
	// sequence is the position of the message in the stream.
	sequence uint64
	// id identifies the message, or is "" if the message has no identity of its own.
	id string
	// by names the kind of the response, such as "a delivery".
	by string
}

const (
	// idHeader holds the unique number of a generated message. Unlike the payload, it is also
	// present in an increment and in a delivery of headers only.
	idHeader = "Id"
	// sourceHeader holds the stream and the sequence from which a message was copied.
	sourceHeader = "Nats-Stream-Source"
	// schedulerHeader marks a message that a schedule has copied from another.
	schedulerHeader = "Nats-Scheduler"
)

// identify returns sighting.id for a stored message. A message that arrives by two routes has two
// identities.
func identify(header nats.Header) string {
	id := header.Get(idHeader)
	if id == "" || header.Get(schedulerHeader) != "" {
		return ""
	}
	if source := header.Get(sourceHeader); source != "" {
		return id + " from " + source
	}
	return id
}

// ledger holds the sightings of one stream.
type ledger struct {
	// bySequence holds the first sighting of each sequence.
	bySequence map[uint64]sighting
	// byID holds the first sighting of each message.
	byID map[string]sighting
	// deleted has the sequences whose deletion was requested. The value is true once it was
	// acknowledged.
	deleted map[uint64]bool
	// last is the highest sequence seen.
	last uint64
	// increments is the number of increments generated.
	increments int
}

// newLedger returns an empty ledger.
func newLedger() ledger {
	return ledger{bySequence: map[uint64]sighting{}, byID: map[string]sighting{}, deleted: map[uint64]bool{}}
}

// note adds a sighting to the ledger, and returns a violation if it contradicts an earlier one.
func (s *streamRecord) note(now sighting) error {
	l := &s.ledger
	l.last = max(l.last, now.sequence)
	if old, ok := l.bySequence[now.sequence]; ok {
		if old.id != now.id {
			return sequenceProperty.Violation("sequence %d of %s has message %q in %s, but %q in %s",
				now.sequence, phrase.Key(s.name), old.id, old.by, now.id, now.by)
		}
		return nil
	}
	l.bySequence[now.sequence] = now

	// A stream may derive its position in a source from the messages that it still has. So only an
	// audit, which finds both copies at once, can accuse a stream that removes messages.
	mayCopyAgain := s.isFed() && (s.lossy || s.repeats || len(l.deleted) > 0)
	if old, ok := l.byID[now.id]; ok && now.id != "" && !mayCopyAgain {
		return s.storedTwice(old, now)
	}
	l.byID[now.id] = now
	return nil
}

// storedTwice returns the violation for two sightings of a message at different sequences.
func (s *streamRecord) storedTwice(a, b sighting) error {
	return onceProperty.Violation("message %q has sequence %d of %s in %s, and %d in %s",
		a.id, a.sequence, phrase.Key(s.name), a.by, b.sequence, b.by)
}

// checkGap checks that the stream may lack the sequences from from up to, but excluding, to.
func (s *streamRecord) checkGap(from, to uint64) error {
	for sequence := from; sequence < min(to, s.ledger.last+1) && !s.lossy; sequence++ {
		old, seen := s.ledger.bySequence[sequence]
		if _, deleted := s.ledger.deleted[sequence]; seen && !deleted {
			return retentionProperty.Violation("sequence %d of %s has message %q in %s, but a read skips to %d",
				sequence, phrase.Key(s.name), old.id, old.by, to)
		}
	}
	return nil
}

// observe notes sightings, and returns the first violation, provided that the stream is intact.
func (g *generator) observe(s *streamRecord, sightings ...sighting) error {
	return g.check(s, func() (err error) {
		for _, one := range sightings {
			err = cmp.Or(err, s.note(one))
		}
		return err
	})
}

// check calls f with the lock held, and returns its error, provided that the stream is intact.
func (g *generator) check(s *streamRecord, f func() error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	err := f()
	if !g.isIntact(s) {
		return nil
	}
	return err
}

// incrementsMax is the number of increments of a stream that are not zero.
const incrementsMax = 300

// nextIncrement returns a power of ten that no other increment of the stream has. Counters have any
// number of digits, so each digit of a value counts the applications of one increment.
func (l *ledger) nextIncrement() string {
	if l.increments == incrementsMax {
		return "0"
	}
	l.increments++
	return "1" + strings.Repeat("0", l.increments-1)
}

// checkAck checks an acknowledgment against the headers of its message.
func (s *streamRecord) checkAck(header nats.Header, ack pubAck) error {
	expected := header.Get(nats.ExpectedLastSeqHdr)
	if expected != "" && expected != strconv.FormatUint(ack.Sequence-1, 10) {
		return expectationProperty.Violation("%s stored a message at %d that expected %s",
			phrase.Key(s.name), ack.Sequence, expected)
	}
	increment := header.Get(incrementHeader)
	if increment == "" || increment == "0" || ack.Value == "" || s.isFed() {
		return nil
	}
	digit := len(ack.Value) - len(increment)
	if digit < 0 || ack.Value[digit] != '1' || strings.Trim(ack.Value, "01") != "" {
		return counterProperty.Violation("a counter of %s, whose increments are distinct powers of ten, is %s after +%s",
			phrase.Key(s.name), ack.Value, increment)
	}
	return nil
}
