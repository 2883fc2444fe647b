package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"

	"ordeal/servers"
	"ordeal/workloads"
)

// link is one connection to a server or a sentinel. It is opened on demand and closed after any
// failure. The library sends each command once, and never replaces the connection by itself, which
// would separate an EXEC from its WATCH.
type link struct {
	// addr is the address to dial, or that of a sentinel if master is set.
	addr string
	// master, unless it is "", is the name of the master whose address the sentinel provides.
	master string
	// commands is zero for Redis. The error replies of other servers are never rejections.
	commands commands

	// asking makes each command follow ASKING, with which a server accepts keys of a slot that it is
	// importing.
	asking bool
	// conn carries all commands. It is nil while the link is closed.
	conn redis.Conn
}

// open connects, unless the link is open, and checks that the peer is a server. A client that dials
// a port without a listener may be assigned that port and connect to itself, and a command is also
// a valid reply to many commands.
func (l *link) open(ctx context.Context) error {
	if l.conn != nil {
		return nil
	}
	conn, err := l.dial(ctx)
	if err != nil {
		return err
	}
	l.conn = redis.NewConn(conn, 0 /* readTimeout */, 0 /* writeTimeout */)
	_, err = redis.String(redis.DoContext(l.conn, ctx, "PING"))
	if _, replied := errors.AsType[redis.Error](err); err == nil || replied {
		return nil
	}
	l.close()
	return err
}

// dial connects to the server. With a sentinel, it first resolves the master's current address.
func (l *link) dial(ctx context.Context) (net.Conn, error) {
	addr := l.addr
	if l.master != "" {
		reply, err := callOnce(ctx, addr, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", l.master)
		if err != nil {
			return nil, fmt.Errorf("redis: resolve master %s: %w", l.master, err)
		}
		addr = net.JoinHostPort(stringElem(reply, 0), stringElem(reply, 1))
		if addr == ":" {
			return nil, fmt.Errorf("redis: the sentinel has no master named %s", l.master)
		}
	}
	return servers.Dial(ctx, "tcp", addr)
}

// close closes the connection, if there is one.
func (l *link) close() {
	if l.conn != nil {
		_ = l.conn.Close() // nothing more is sent or read
		l.conn = nil
	}
}

// rejections holds the prefixes of the error replies that a server sends instead of executing a
// command. Any other reply is indeterminate: a replicated server with Redis's protocol may report a
// timeout or a lost leadership for a write that commits later.
var rejections = []string{
	"READONLY ", "LOADING ", "MASTERDOWN ", "NOREPLICAS ", "MISCONF ", "OOM ", "BUSY ", "NOAUTH ",
	"MOVED ", "ASK ", "TRYAGAIN ", "CLUSTERDOWN ", "CROSSSLOT ",
	"EXECABORT ", "WRONGTYPE ", "NOGROUP ", "unknown command",
}

// isRejection reports whether err is an error reply that implies that nothing was written.
func isRejection(err error) bool {
	return slices.ContainsFunc(rejections, func(prefix string) bool { return hasErrorPrefix(err, prefix) })
}

// hasErrorPrefix reports whether err is an error reply that starts with prefix. It ignores the
// generic code ERR in both.
func hasErrorPrefix(err error, prefix string) bool {
	reply, ok := errors.AsType[redis.Error](err)
	text := strings.TrimPrefix(string(reply), "ERR ")
	return ok && strings.HasPrefix(text, strings.TrimPrefix(prefix, "ERR "))
}

// do sends a command and returns its reply: nil, a string, an int64, or a []any of replies. An
// error wraps workloads.ErrNoEffect if the command was not sent or was rejected.
func (l *link) do(ctx context.Context, args ...any) (any, error) {
	if err := l.open(ctx); err != nil {
		return nil, workloads.NoEffect(err)
	}
	if l.asking {
		if _, err := redis.DoContext(l.conn, ctx, "ASKING"); err != nil {
			l.close()
			return nil, workloads.NoEffect(err)
		}
	}
	reply, err := redis.DoContext(l.conn, ctx, fmt.Sprint(args[0]), args[1:]...)
	if err == nil {
		return withStrings(reply), nil
	}
	if l.commands.Absent != "" && hasErrorPrefix(err, l.commands.Absent) {
		return nil, nil
	}

	isRedis := l.commands == (commands{})
	if isRedis && isRejection(err) {
		err = workloads.NoEffect(err)
	}
	// Close after a rejection too: a demoted master rejects writes, and the sentinel may have the
	// new master's address.
	l.close()
	return nil, err
}

// withStrings converts the bulk strings in a reply, so that they compare equal to simple strings.
func withStrings(reply any) any {
	switch r := reply.(type) {
	case []byte:
		return string(r)
	case []any:
		for i := range r {
			r[i] = withStrings(r[i])
		}
	}
	return reply
}

// expect sends a command and returns an error unless the reply is want.
func (l *link) expect(ctx context.Context, want string, args ...any) error {
	reply, err := l.do(ctx, args...)
	if err != nil {
		return err
	}
	if reply != any(want) {
		l.close()
		return fmt.Errorf("redis: %s returned %v, want %s", args[0], reply, want)
	}
	return nil
}

// callOnce sends a single command on a new connection.
func callOnce(ctx context.Context, addr string, args ...any) (any, error) {
	l := link{addr: addr}
	defer l.close()
	return l.do(ctx, args...)
}

// elem returns element i of an array, or nil.
func elem(reply any, i int) any {
	if list, _ := reply.([]any); i < len(list) {
		return list[i]
	}
	return nil
}

// stringElem returns element i of an array of strings, or "".
func stringElem(reply any, i int) string { return decodeValue(elem(reply, i)).Value }
