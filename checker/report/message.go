package report

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"ordeal/world"
)

// Clients is the name that stands for all clients in a Message.
const Clients = "clients"

// Message is a message between two nodes, or between a client and a node.
type Message struct {
	// Sent is the time at which it left its sender.
	Sent world.Time
	// Arrived is the time at which it reached its receiver, or 0 if it never has.
	Arrived world.Time
	// From and To are names of nodes, or Clients.
	From, To string
	// Region is the region that it concerns, or 0.
	Region uint64
	// Text begins with its type, as in "MsgVote term 6 index 30 logterm 5". It has one line.
	Text string
	// About has the keys and names that it concerns, separated by spaces. It is "" if the message
	// may concern any, as one of Raft does.
	About string
	// Loss is the reason why it has not arrived, or "".
	Loss string
}

// Mentions reports whether the text of the message has a key or a value, even with the escapes of a URL.
func (m Message) Mentions(word string) bool {
	return mentions(m.Text, word) || mentions(unescape(m.Text), word)
}

// isSame reports whether two records describe one message.
func (m Message) isSame(other Message) bool {
	return m.Sent == other.Sent && m.From == other.From && m.To == other.To && m.Text == other.Text
}

// RaftMessage holds the fields of a Raft message, with the names that etcd's library gives them.
type RaftMessage struct {
	// Type is a name such as "MsgApp".
	Type                         string
	Term, Index, LogTerm, Commit uint64
	// Entries is the number of entries, which follow Index.
	Entries int
	// Snapshot is the index of the snapshot, or 0.
	Snapshot uint64
	Reject   bool
	// Hint is the last index that the sender of a rejection may have in common with the receiver.
	Hint uint64
}

// String returns the type and the fields that are set, for Message.Text.
func (m RaftMessage) String() string {
	b := []byte(m.Type)
	add := func(name string, value uint64) {
		if value != 0 {
			b = strconv.AppendUint(append(b, " "+name+" "...), value, 10)
		}
	}
	if m.Reject {
		b = append(b, " REJECT"...)
	}
	add("term", m.Term)
	add("index", m.Index)
	add("logterm", m.LogTerm)
	add("entries", uint64(m.Entries))
	add("commit", m.Commit)
	add("snapshot", m.Snapshot)
	add("hint", m.Hint)
	return string(b)
}

// messagesHeader is the first line of a file of messages. Its version changes with the columns.
const messagesHeader = "# v1: sent\tarrived\tfrom\tto\tregion\tmessage\tabout\tloss"

// WriteMessages writes one line for each message, with tabs between the fields and times in
// seconds.
func WriteMessages(w io.Writer, all []Message) error {
	out := bufio.NewWriter(w)
	fmt.Fprintln(out, messagesHeader)
	for _, m := range all {
		line := append(appendSeconds(out.AvailableBuffer(), m.Sent), '\t')
		line = appendSeconds(line, m.Arrived)
		for _, field := range []string{m.From, m.To, strconv.FormatUint(m.Region, 10), m.Text, m.About, m.Loss} {
			line = appendText(append(line, '\t'), field)
		}
		_, _ = out.Write(append(line, '\n')) // Flush returns the error
	}
	return out.Flush()
}

// appendText appends a field. It escapes control characters and invalid bytes as a URL does, because they would
// end the field, or make grep take the file for binary.
func appendText(b []byte, field string) []byte {
	for i, r := range field {
		if r < ' ' || (r == utf8.RuneError && !strings.HasPrefix(field[i:], string(r))) {
			b = fmt.Appendf(b, "%%%02x", field[i])
		} else {
			b = utf8.AppendRune(b, r)
		}
	}
	return b
}

// appendSeconds appends a time in seconds, with nine decimal places. It is much faster than fmt's
// %.9f.
func appendSeconds(b []byte, t world.Time) []byte {
	const second = int64(time.Second)
	b = strconv.AppendInt(b, int64(t)/second, 10)
	point := len(b)
	b = strconv.AppendInt(b, second+int64(t)%second, 10) // the leading 1 preserves the zeros after it
	b[point] = '.'
	return b
}

// ReadMessages reads the output of WriteMessages. It returns an error for any other text.
func ReadMessages(r io.Reader) (all []Message, err error) {
	lines := bufio.NewScanner(r)
	if !lines.Scan() || lines.Text() != messagesHeader {
		return nil, fmt.Errorf("read messages: unsupported first line %.40q", lines.Text())
	}
	for lines.Scan() {
		f := strings.Split(lines.Text(), "\t")
		invalid := len(f) != strings.Count(messagesHeader, "\t")+1
		number := func(i int) uint64 {
			n, err := strconv.ParseUint(strings.Replace(itemAt(f, i), ".", "", 1), 10, 64)
			invalid = invalid || err != nil
			return n
		}
		m := Message{Sent: world.Time(number(0)), Arrived: world.Time(number(1)), Region: number(4)}
		if invalid {
			return nil, fmt.Errorf("read messages: line %d is invalid", len(all)+2)
		}
		m.From, m.To, m.Text, m.About, m.Loss = f[2], f[3], f[5], f[6], f[7]
		all = append(all, m)
	}
	return all, lines.Err()
}

// messagesPerStep is the number of messages that a report keeps on each side of a step.
const messagesPerStep = 300

// SelectMessages returns the messages that the report of d needs: those that concern its first
// violation, and are near one of its steps. all must be sorted by the time of sending.
func SelectMessages(d *Data, all []Message) (kept []Message) {
	if len(d.Violations) == 0 {
		return nil
	}
	subject := d.failedSubject()
	related := slices.DeleteFunc(slices.Clone(all), func(m Message) bool { return !subject.hasMessage(&m) })
	needed := make([]bool, len(related))
	keepAround := func(at world.Time) {
		middle := firstSentFrom(related, at)
		for i := max(0, middle-messagesPerStep); i < min(len(related), middle+messagesPerStep); i++ {
			needed[i] = true
		}
	}
	// The run may turn out to be the result of shrinking, which changes its steps.
	shrunk := *d
	shrunk.Shrinking = &Shrinking{}
	for _, page := range []*Data{d, &shrunk} {
		steps, _ := listSteps(page)
		for _, s := range steps {
			keepAround(s.from)
			if s.Kind == stepRequest && s.to != Open {
				keepAround(s.to)
			}
		}
	}
	keepAround(subject.end)
	for i, m := range related {
		if needed[i] {
			kept = append(kept, m)
		}
	}
	return kept
}

// firstSentFrom returns the index of the first of the sorted messages that was not sent before t.
func firstSentFrom(all []Message, t world.Time) int {
	return sort.Search(len(all), func(i int) bool { return all[i].Sent >= t })
}

// repeatedMessage stands for a message and its repetitions, such as heartbeats that report no
// change.
type repeatedMessage struct {
	Message
	// count is the number of all of them.
	count int
	// last is the time at which the last one was sent.
	last world.Time
}

// label returns the text of the message, with its region if asked, and with its repetitions.
func (m repeatedMessage) label(withRegion bool) string {
	text := m.Text
	if withRegion && m.Region != 0 {
		text = fmt.Sprintf("region %d: %s", m.Region, text)
	}
	if m.count > 1 {
		text += fmt.Sprintf(" (%d times, until %.3f s)", m.count, m.last.Seconds())
	}
	return text
}

// foldRepeats merges each message into the previous one of its link and its region, if they are
// equal. Messages of clients are never merged, because equal requests are different operations.
func foldRepeats(all []Message) (folded []repeatedMessage) {
	type channel struct {
		from, to string
		region   uint64
	}
	latest := map[channel]int{} // an index in folded
	for _, m := range all {
		c := channel{from: m.From, to: m.To, region: m.Region}
		i, found := latest[c]
		isRepeated := found && folded[i].Text == m.Text && folded[i].Loss == m.Loss
		if isRepeated && m.From != Clients && m.To != Clients {
			folded[i].count++
			folded[i].last = m.Sent
			continue
		}
		latest[c] = len(folded)
		folded = append(folded, repeatedMessage{Message: m, count: 1, last: m.Sent})
	}
	return folded
}
