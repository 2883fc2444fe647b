package zookeeper

import (
	"context"
	"fmt"
	"time"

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
)

// errorCode is an error code returned by the server.
type errorCode int32

const (
	noNode     errorCode = -101
	badVersion errorCode = -103
	nodeExists errorCode = -110
)

func (e errorCode) Error() string { return fmt.Sprintf("zookeeper: error code %d", int32(e)) }

// noEffectCodes is the set of error codes for requests that were not executed: no auth, session
// expired, session moved and throttled. The same is true of the three codes above, but callers
// handle those themselves.
var noEffectCodes = map[errorCode]bool{-102: true, -112: true, -118: true, -127: true}

// call sends one request and returns the response body.
func (c *client) call(ctx context.Context, request int32, body frame) (p *decoder, err error) {
	err = c.conn.Do(ctx, c.connect, func() (err error) {
		if p, err = c.exchange(request, body); err == nil && noEffectCodes[p.status] {
			return workloads.NoEffect(p.status)
		}
		return err
	})
	if err == nil && p.status != 0 {
		err = p.status
	}
	return p, err
}

// sessionTimeout is the default requested session timeout. A server grants between 2 and 20 ticks.
const sessionTimeout = 4 * time.Second

// connect opens a connection and a session. Unlike a long-lived client, it does not send the last
// zxid it saw. Servers that lost acknowledged writes would reject that zxid, which would hide the
// loss.
func (c *client) connect(ctx context.Context) error {
	c.watch = activeWatch{} // watches end with their session
	if err := c.conn.Dial(ctx, c.addr); err != nil {
		return err
	}
	const version, seen, session, password = 0, 0, 0, ""
	hello := frame(nil).int32(version).int64(seen).int32(int32(c.timeout.Milliseconds())).int64(session).bytes(password)
	if err := hello.send(&c.conn); err != nil {
		return err
	}
	p, err := receive(&c.conn)
	if err != nil {
		return fmt.Errorf("%s refused a session (it may have no leader): %w", c.addr, err)
	}
	p.int32()
	// After a longer idle time the server may have expired the session and would not respond.
	c.conn.IdleMax = time.Duration(p.int32()) * time.Millisecond / 2
	return p.err
}

func (c *client) exchange(request int32, body frame) (*decoder, error) {
	c.xid++
	if err := append(frame(nil).int32(c.xid).int32(request), body...).send(&c.conn); err != nil {
		return nil, err
	}
	for {
		p, err := receive(&c.conn)
		if err != nil {
			return nil, err
		}
		const notification = -1
		switch xid := p.int32(); {
		case xid == notification:
			c.watch = activeWatch{}
			continue
		case p.err == nil && xid != c.xid:
			return nil, errProtocol
		}
		p.int64() // the server's last zxid
		p.status = errorCode(p.int32())
		return p, p.err
	}
}
