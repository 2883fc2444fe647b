package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"ordeal/workloads"
)

// Silence the library: broken connections are expected and are recorded in the history.
func init() { logging.Disable() }

// link is one connection to a server or a sentinel. It is opened on demand and closed after any
// failure. It does not use the library's pool, which could replace the connection between WATCH and
// EXEC.
type link struct {
	// addr is the address to dial, or that of a sentinel if master is set.
	addr string
	// master, unless it is "", is the name of the master whose address the sentinel provides.
	master string
	// commands is zero for Redis. The error replies of other servers are never rejections.
	commands Commands

	// pool exists only to create conn. It is nil while the link is closed.
	pool *redis.Client
	// conn carries all commands. It is nil while the link is closed.
	conn *redis.Conn
	// connected is set once the handshake has succeeded. No command is sent before that.
	connected bool
}

// open returns the connection, which dials when it sends its first command. The outcome of each
// command must be passed to [result].
func (l *link) open(ctx context.Context) *redis.Conn {
	if l.pool == nil {
		l.pool = redis.NewClient(&redis.Options{
			// The library dials with a context of its own, which lacks the caller's deadline.
			Dialer:    func(context.Context, string, string) (net.Conn, error) { return l.dial(ctx) },
			OnConnect: l.handshake,
			// Send each command once, and dial once.
			MaxRetries:    -1,
			DialerRetries: 1,
			// Apply the caller's deadline and no other.
			ContextTimeoutEnabled: true,
			ReadTimeout:           -1,
			// Use RESP2, and do not announce the library.
			Protocol:        2,
			DisableIdentity: true,
		})
		l.conn = l.pool.Conn()
	}
	return l.conn
}

// dial connects to the server. With a sentinel, it first resolves the master's current address.
func (l *link) dial(ctx context.Context) (net.Conn, error) {
	addr := l.addr
	if l.master != "" {
		at, err := callOnce(ctx, addr, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", l.master)
		if err != nil {
			return nil, fmt.Errorf("redis: resolve master %s: %w", l.master, err)
		}
		addr = net.JoinHostPort(stringElem(at, 0), stringElem(at, 1))
		if addr == ":" {
			return nil, fmt.Errorf("redis: the sentinel has no master named %s", l.master)
		}
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// handshake checks that the peer is a server. A client that dials a port without a listener may be
// assigned that port and connect to itself, and a command is also a valid reply to many commands.
func (l *link) handshake(ctx context.Context, conn *redis.Conn) error {
	err := conn.Ping(ctx).Err()
	_, replied := errors.AsType[redis.Error](err)
	l.connected = err == nil || replied
	if l.connected {
		return nil
	}
	return err
}

func (l *link) close() {
	if l.pool != nil {
		_ = l.pool.Close() // nothing more is sent or read
		l.pool = nil
		l.conn = nil
		l.connected = false
	}
}

// rejections holds the prefixes of the error replies that a server sends instead of executing a
// command. Any other reply is indeterminate: a replicated server with Redis's protocol may report a
// timeout or a lost leadership for a write that commits later.
var rejections = []string{
	"READONLY ", "LOADING ", "MASTERDOWN ", "NOREPLICAS ", "MISCONF ", "OOM ", "BUSY ", "NOAUTH ",
	"MOVED ", "EXECABORT ", "WRONGTYPE ", "NOGROUP ", "unknown command",
}

// isRejection reports whether err is an error reply that implies that nothing was written.
func isRejection(err error) bool {
	return slices.ContainsFunc(rejections, func(prefix string) bool { return redis.HasErrorPrefix(err, prefix) })
}

// result returns the reply to a command that was sent on l, or the zero value for a nil reply. An
// error wraps workloads.ErrNoEffect if the command was not sent or was rejected.
func result[T any](l *link, cmd interface{ Result() (T, error) }) (T, error) {
	reply, err := cmd.Result()
	absent := strings.TrimPrefix(l.commands.Absent, "ERR ") // HasErrorPrefix trims the reply likewise
	isAbsent := errors.Is(err, redis.Nil) || (absent != "" && redis.HasErrorPrefix(err, absent))
	if err == nil || isAbsent {
		return reply, nil
	}

	isRedis := l.commands == (Commands{})
	if !l.connected || (isRedis && isRejection(err)) {
		err = workloads.NoEffect(err)
	}
	// Close after a rejection too: a demoted master rejects writes, and the sentinel may have the
	// new master's address.
	l.close()
	return reply, err
}

// do sends a command and returns its untyped reply, as [result] does.
func (l *link) do(ctx context.Context, args ...any) (any, error) {
	cmd := l.open(ctx).Do(ctx, args...)
	return result(l, cmd)
}

// expect sends a command and returns an error unless the reply is want.
func (l *link) expect(ctx context.Context, want string, args ...any) error {
	reply, err := l.do(ctx, args...)
	if err == nil && reply != any(want) {
		l.close()
		return fmt.Errorf("redis: %s returned %v, want %s", args[0], reply, want)
	}
	return err
}

// callOnce sends a single command on a new connection.
func callOnce(ctx context.Context, addr string, args ...any) (any, error) {
	l := link{addr: addr}
	defer l.close()
	return l.do(ctx, args...)
}

// stringElem returns element i of an array of strings, or "".
func stringElem(reply any, i int) (s string) {
	if list, _ := reply.([]any); i < len(list) {
		s, _ = list[i].(string)
	}
	return s
}
