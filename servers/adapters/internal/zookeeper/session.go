package zookeeper

import (
	"context"
	"fmt"
	"net"
	"time"

	"ordeal/servers"
	"ordeal/workloads"
)

// Opcodes of the requests that the client uses.
const (
	opExists       = 3
	opGetData      = 4
	opSetData      = 5
	opSync         = 9
	opCheck        = 13
	opMulti        = 14
	opCreate       = 15
	opCloseSession = -11
	// opError marks the end of a multi, and each result of a multi that has failed.
	opError = -1
)

// errorCode is an error code returned by the server.
type errorCode int32

// The error codes that the client distinguishes.
const (
	noNode         errorCode = -101
	noAuth         errorCode = -102
	badVersion     errorCode = -103
	nodeExists     errorCode = -110
	sessionExpired errorCode = -112
	sessionMoved   errorCode = -118
	throttled      errorCode = -127
)

func (e errorCode) Error() string { return fmt.Sprintf("zookeeper: error code %d", int32(e)) }

// noEffectCodes is the set of error codes for requests that were not executed. The same is true of
// noNode, badVersion and nodeExists, but callers handle those themselves.
var noEffectCodes = map[errorCode]bool{noAuth: true, sessionExpired: true, sessionMoved: true, throttled: true}

// session is a connection with its ZooKeeper session. It is opened on demand and closed after any
// failure, because a late response would be mistaken for that of the next request.
type session struct {
	addr string
	// timeout is the requested session timeout.
	timeout time.Duration
	// conn is nil while the session is closed.
	conn net.Conn
	// last is when the last request began.
	last time.Time
	// idleMax is how long the session may be without a request before it is replaced: half of the
	// timeout that the server granted.
	idleMax time.Duration
	// xid is the ID of the last request, which its response must repeat.
	xid int32
	// watch is the watch that is set in this session, or zero.
	watch activeWatch
}

func (s *session) close() {
	if s.conn != nil {
		_ = s.conn.Close() // nothing more is sent or read
		s.conn = nil
	}
}

// dial opens the connection, with the deadline of ctx.
func (s *session) dial(ctx context.Context) (err error) {
	s.conn, err = servers.Dial(ctx, "tcp", s.addr)
	if err != nil {
		return err
	}
	return s.begin(ctx)
}

// begin starts a request on the open connection: it sets the deadline to that of ctx.
func (s *session) begin(ctx context.Context) error {
	s.last = time.Now()
	deadline, _ := ctx.Deadline() // the zero time means no deadline
	return s.conn.SetDeadline(deadline)
}

// call sends one request and returns the response body. It opens a session if necessary. An error
// code that is not in noEffectCodes is returned as a bare errorCode, and leaves the session open.
func (s *session) call(ctx context.Context, opcode int32, body frame) (*decoder, error) {
	if s.conn == nil || time.Since(s.last) > s.idleMax {
		if err := s.connect(ctx); err != nil {
			s.close()
			return nil, workloads.NoEffect(err)
		}
	}
	resp, err := s.exchange(ctx, opcode, body)
	switch {
	case err != nil:
		s.close()
		return nil, err
	case noEffectCodes[resp.status]:
		s.close()
		return nil, workloads.NoEffect(resp.status)
	case resp.status != 0:
		return nil, resp.status
	}
	return resp, nil
}

// sessionTimeout is the default requested session timeout. A server grants between 2 and 20 ticks.
const sessionTimeout = 4 * time.Second

// connect opens a connection and a session. Unlike a long-lived client, it does not send the last
// zxid it saw. Servers that lost acknowledged writes would reject that zxid, which would hide the
// loss.
func (s *session) connect(ctx context.Context) error {
	s.close()
	s.watch = activeWatch{} // watches end with their session
	if err := s.dial(ctx); err != nil {
		return err
	}

	hello := frame(nil).
		int32(0). // protocol version
		int64(0). // last zxid seen
		int32(int32(s.timeout.Milliseconds())).
		int64(0). // session ID, which requests a new session
		bytes("") // password
	if err := hello.send(s.conn); err != nil {
		return err
	}
	resp, err := receive(s.conn)
	if err != nil {
		return fmt.Errorf("%s refused a session (it may have no leader): %w", s.addr, err)
	}
	resp.int32() // the protocol version
	granted := time.Duration(resp.int32()) * time.Millisecond
	// After a longer idle time the server may have expired the session and would not respond.
	s.idleMax = granted / 2
	return resp.err
}

// notificationXID takes the place of a request's ID in the notification of a watch.
const notificationXID = -1

// exchange sends a request on the open session and reads its response, whose error code is left in
// the decoder's status. A notification that arrives first clears s.watch.
func (s *session) exchange(ctx context.Context, opcode int32, body frame) (*decoder, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	s.xid++
	message := frame(nil).int32(s.xid).int32(opcode)
	message = append(message, body...)
	if err := message.send(s.conn); err != nil {
		return nil, err
	}

	for {
		resp, err := receive(s.conn)
		if err != nil {
			return nil, err
		}
		xid := resp.int32()
		switch {
		case xid == notificationXID:
			s.watch = activeWatch{}
			continue
		case resp.err == nil && xid != s.xid:
			return nil, errProtocol
		}
		resp.int64() // the server's last zxid
		resp.status = errorCode(resp.int32())
		return resp, resp.err
	}
}
