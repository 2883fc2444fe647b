package nats

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"ordeal/servers"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

// conn is a connection to one server. It is opened on demand and closed after a failure. The
// library's own reconnection is disabled: it would move to another server, and send buffered writes
// after their calls have failed.
type conn struct {
	// addr is the server's client address, as host:port.
	addr string
	// login is "user" or "user:password", or "" for none.
	login string
	// socket is the TCP connection under nc, or nil while the connection is closed.
	socket net.Conn
	// nc is nil until the handshake has succeeded.
	nc *nats.Conn
}

// statusHeader is the header in which the library stores the code of a status message.
const statusHeader = "Status"

// Values of statusHeader.
const (
	// statusEnd follows the last message of a response.
	statusEnd = "204"
	// statusNoMessages means that a request for messages found none.
	statusNoMessages = "404"
	// statusRequestExpired means that a pull request reached its expiry.
	statusRequestExpired = "408"
)

// Dial implements nats.CustomDialer. It returns the socket that do has opened.
func (c *conn) Dial(_, _ string) (net.Conn, error) { return c.socket, nil }

// Close closes the connection if it is open.
func (c *conn) Close() {
	if c.socket != nil {
		_ = c.socket.Close() // first, because the library's Close sends what it has buffered
		c.nc.Close()         // accepts nil
		c.socket = nil
		c.nc = nil
	}
}

// do connects if necessary and calls exchange once. The error wraps workloads.ErrNoEffect if no
// subscriber received a message. It also does so if the connection or the handshake failed, or if
// the message was too large to send. Any other error leaves the outcome unknown.
func (c *conn) do(ctx context.Context, exchange func() error) (err error) {
	if c.nc == nil || c.nc.IsClosed() {
		c.Close()
		c.socket, err = servers.Dial(ctx, "tcp", c.addr)
		if err != nil {
			return workloads.NoEffect(err)
		}
	}

	// The library's handshake and writes ignore contexts, so closing the socket enforces ctx.
	socket := c.socket
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
	if c.nc == nil {
		err = workloads.NoEffect(c.handshake()) // nothing is sent before the handshake
	}
	if err == nil {
		err = exchange()
	}

	noResponders := errors.Is(err, nats.ErrNoResponders)
	if noResponders || errors.Is(err, nats.ErrMaxPayload) {
		err = workloads.NoEffect(err)
	}
	if noResponders {
		wait.Sleep(ctx, leaderlessPause)
	}

	// Keep the connection only if it is known to work: ctx has not closed it, and the server has
	// responded.
	stillOpen := stop()
	responded := err == nil || noResponders
	if !stillOpen || !responded {
		c.Close()
	}
	return err
}

// handshake creates the library's connection on c.socket.
func (c *conn) handshake() (err error) {
	user, password, _ := strings.Cut(c.login, ":")
	c.nc, err = nats.Connect(c.addr,
		nats.SetCustomDialer(c),
		nats.SkipHostLookup(),
		nats.NoReconnect(),
		nats.ReconnectBufSize(-1), // no buffer
		nats.UserInfo(user, password),
		nats.ErrorHandler(printAsyncError),
	)
	return err
}

// printAsyncError prints an error of the library's goroutines, as the library does by default. It
// omits errors of the socket, which are normal under faults, and also fail the pending request.
func printAsyncError(_ *nats.Conn, _ *nats.Subscription, err error) {
	if _, isOfSocket := errors.AsType[*net.OpError](err); !isOfSocket {
		fmt.Fprintln(os.Stderr, "nats client:", err)
	}
}

// leaderlessPause delays the error of a request that found no leader. An election takes seconds,
// and requests that fail at once would meanwhile use most of a run's processor time.
const leaderlessPause = 100 * time.Millisecond

// request sends one message without retrying and returns the reply.
func (c *conn) request(
	ctx context.Context, subject string, header nats.Header, data string,
) (reply *nats.Msg, err error) {
	err = c.do(ctx, func() (err error) {
		reply, err = c.nc.RequestMsgWithContext(ctx, &nats.Msg{Subject: subject, Header: header, Data: []byte(data)})
		return err
	})
	return reply, err
}

// listen is like do, and passes exchange a subscription that ends with it. The subject "" selects a
// new inbox. group is the queue group, or "" for none.
func (c *conn) listen(ctx context.Context, subject, group string, exchange func(*nats.Subscription) error) error {
	return c.do(ctx, func() error {
		if subject == "" {
			subject = c.nc.NewInbox()
		}
		inbox, err := c.nc.QueueSubscribeSync(subject, group)
		if err != nil {
			return workloads.NoEffect(err)
		}
		defer func() { _ = inbox.Unsubscribe() }() // fails only if the connection is closed
		return exchange(inbox)
	})
}

// oldestMinor is the minor version of the oldest supported servers.
const oldestMinor = 10

// minorVersion returns the minor version of the connected server, such as 12 for 2.12.1.
func (c *conn) minorVersion() int {
	minor := oldestMinor
	_, _ = fmt.Sscanf(c.nc.ConnectedServerVersion(), "2.%d", &minor) // an unknown version counts as the oldest
	return minor
}

// hasCode reports whether err wraps an error of the JetStream API with one of the codes.
func hasCode(err error, codes ...nats.ErrorCode) bool {
	r, ok := errors.AsType[*nats.APIError](err)
	return ok && slices.Contains(codes, r.ErrorCode)
}

// Error codes of requests that a server refuses, although their status is that of a server error.
const (
	invalidStreamConfig = 10052
	messageNotDeleted   = 10057
	streamNotPurged     = 10110
)

// classify marks an error as a rejection if the server blames the request.
func classify(err error) error {
	r, ok := errors.AsType[*nats.APIError](err)
	if ok && (r.Code < http.StatusInternalServerError ||
		hasCode(err, invalidStreamConfig, messageNotDeleted, streamNotPurged)) {
		return workloads.NoEffect(r)
	}
	return err
}

// isRejection reports whether an error rules out any effect.
func isRejection(err error) bool { return errors.Is(err, workloads.ErrNoEffect) }

// inconclusive hides that an error is a rejection, for a call whose earlier steps had an effect.
func inconclusive(err error) error {
	if isRejection(err) {
		return errors.New(err.Error())
	}
	return err
}
