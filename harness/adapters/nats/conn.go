package nats

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"ordeal/harness/adapters/internal/tcp"
	"ordeal/workloads"
)

// conn implements the NATS client protocol for one server. A request is a message with a reply
// subject.
type conn struct {
	tcp.Conn
	addr string
	// inbox is the prefix of all reply subjects. The counter numbers the requests.
	inbox    string
	requests int
}

// idleTimeout is how long an unused connection is reused. The server pings every 2 minutes and closes
// connections that do not respond.
const idleTimeout = 30 * time.Second

// message is a received message. Most messages have no header.
type message struct{ subject, reply, head, data string }

// ackPrefix is the prefix of the reply subject of a message that a consumer delivers.
const ackPrefix = "$JS.ACK."

// isDelivery reports whether a consumer delivered the message. Such a message has its original
// subject rather than the request's reply subject.
func (m message) isDelivery() bool { return strings.HasPrefix(m.reply, ackPrefix) }

// noResponders is the status header for a request that reached no subscriber.
const noResponders = "NATS/1.0 503"

// request sends one message without retrying and returns the reply. The error wraps
// workloads.ErrNoEffect if no subscriber received the message.
func (c *conn) request(ctx context.Context, subject, head, data string) (m message, err error) {
	err = c.Do(ctx, c.connect, func() (err error) {
		c.requests++
		if _, err = c.Write(encodePublish(subject, c.replyTo(), head, data)); err == nil {
			m, err = c.nextReply(strings.Contains(subject, pullSubject))
		}
		return err
	})
	if err == nil && strings.HasPrefix(m.head, noResponders) {
		err = workloads.NoEffect(errors.New("nats: no responders (a leader election may be in progress)"))
	}
	return m, err
}

func (c *conn) connect(ctx context.Context) error {
	if err := c.Dial(ctx, c.addr); err != nil {
		return err
	}
	c.inbox, c.IdleMax = "_INBOX."+strconv.FormatUint(rand.Uint64(), 36), idleTimeout
	hello := `CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true,"lang":"go","version":"1"}`
	_, err := fmt.Fprintf(c, "%s\r\nSUB %s.* 1\r\n", hello, c.inbox)
	return err
}

// pullSubject is in the subject of a request for a consumer's messages.
const pullSubject = "CONSUMER.MSG.NEXT."

func (c *conn) replyTo() string { return c.inbox + "." + strconv.Itoa(c.requests) }

// nextReply returns the next reply to the last request or, after a pull, the next delivery.
func (c *conn) nextReply(pulled bool) (message, error) {
	for {
		m, err := readMessage(c.Reader, c)
		// Skip replies to earlier requests, which arrive if two servers acted as leader.
		if err != nil || m.subject == c.replyTo() || pulled && m.isDelivery() {
			return m, err
		}
	}
}

func encodePublish(subject, reply, head, data string) []byte {
	if head == "" {
		return fmt.Appendf(nil, "PUB %s %s %d\r\n%s\r\n", subject, reply, len(data), data)
	}
	head = "NATS/1.0\r\n" + head + "\r\n\r\n"
	return fmt.Appendf(nil, "HPUB %s %s %d %d\r\n%s%s\r\n", subject, reply, len(head), len(head)+len(data), head, data)
}

// maxMessageSize is the maximum accepted message size in bytes. The server's default limit is 1 MiB, and
// its JSON encoding adds a third.
const maxMessageSize = 8 << 20

var errProtocol = errors.New("invalid NATS protocol response")

// readMessage reads the next message and responds to any pings that precede it.
func readMessage(r *bufio.Reader, w io.Writer) (message, error) {
	for {
		line, err := r.ReadSlice('\n')
		if err != nil {
			return message{}, err
		}
		words := strings.Fields(string(line))
		if len(words) == 0 {
			return message{}, errProtocol
		}
		switch words[0] {
		case "INFO", "+OK", "PONG":
		case "PING":
			if _, err := io.WriteString(w, "PONG\r\n"); err != nil {
				return message{}, err
			}
		case "-ERR":
			return message{}, fmt.Errorf("nats: %s", strings.Join(words[1:], " "))
		case "MSG", "HMSG":
			return readPayload(r, words)
		default:
			return message{}, errProtocol
		}
	}
}

// readPayload reads the payload that follows "MSG subject id [reply] size" or "HMSG subject id [reply]
// head size".
func readPayload(r io.Reader, words []string) (message, error) {
	sizes := 1
	if words[0] == "HMSG" {
		sizes = 2
	}
	if given := len(words) - 3 - sizes; given != 0 && given != 1 {
		return message{}, errProtocol
	}
	size, err := strconv.ParseUint(words[len(words)-1], 10, 63)
	if err != nil || size > maxMessageSize {
		return message{}, errProtocol
	}
	head := uint64(0)
	if sizes == 2 {
		if head, err = strconv.ParseUint(words[len(words)-2], 10, 63); err != nil || head > size {
			return message{}, errProtocol
		}
	}
	b := make([]byte, size+2)
	if _, err := io.ReadFull(r, b); err != nil {
		return message{}, err
	}
	if string(b[size:]) != "\r\n" {
		return message{}, errProtocol
	}
	m := message{subject: words[1], head: string(b[:head]), data: string(b[head:size])}
	if len(words) == 4+sizes {
		m.reply = words[3]
	}
	return m, nil
}
