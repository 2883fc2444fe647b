package redis

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"ordeal/harness/adapters/internal/tcp"
	"ordeal/workloads"
)

// link is a connection to a server or a sentinel.
type link struct {
	tcp.Conn
	// resolve returns the address to dial. It may have to query a sentinel.
	resolve func(context.Context) (string, error)
}

// serverError is an error reply from the server. It implies that nothing was written, because Redis
// validates a command before executing it and this package's scripts write last.
type serverError string

func (e serverError) Error() string { return "redis: " + string(e) }

// do sends one command without retrying. An error wraps workloads.ErrNoEffect if the server did not
// receive the command or rejected it.
func (l *link) do(ctx context.Context, args ...string) (any, error) {
	var resp any
	err := l.Do(ctx, l.connect, func() (err error) {
		if _, err = l.Write(encodeCommand(args)); err == nil {
			resp, err = readReply(l.Reader, maxDepth)
		}
		if r, ok := resp.(serverError); ok {
			// Returning an error closes the connection. A demoted master rejects writes, and the
			// sentinel may have the new master's address.
			return workloads.NoEffect(r)
		}
		if err == nil && isEcho(resp, args) {
			return workloads.NoEffect(errors.New("client is connected to itself"))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// isEcho reports whether a reply is the command itself. A client that dials a port without a
// listener may be assigned that port and connect to itself, and a command is also a valid reply.
func isEcho(resp any, args []string) bool {
	list, _ := resp.([]any)
	return slices.EqualFunc(list, args, func(part any, arg string) bool { return part == any(arg) })
}

// expect sends a command and returns an error unless the reply is want.
func (l *link) expect(ctx context.Context, want string, args ...string) error {
	resp, err := l.do(ctx, args...)
	if err == nil && resp != any(want) {
		l.Close()
		return fmt.Errorf("redis: %s returned %v, want %s", args[0], resp, want)
	}
	return err
}

// replyAs converts a reply to type T or returns an error.
func replyAs[T any](resp any, err error) (T, error) {
	v, ok := resp.(T)
	if err == nil && !ok {
		err = fmt.Errorf("redis: unexpected reply %v, want a %T", resp, v)
	}
	return v, err
}

func (l *link) connect(ctx context.Context) error {
	addr, err := l.resolve(ctx)
	if err != nil {
		return err
	}
	return l.Dial(ctx, addr)
}

// fixedResolver returns a resolver that always returns addr.
func fixedResolver(addr string) func(context.Context) (string, error) {
	return func(context.Context) (string, error) { return addr, nil }
}

func encodeCommand(args []string) []byte {
	b := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, a := range args {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b
}

// Limits on the size of a reply.
const (
	maxStringSize = 512 << 20 // bytes per string, as in Redis
	maxArrayLen   = 1 << 20   // elements per array
	maxDepth      = 8         // nesting depth of arrays
)

var errProtocol = errors.New("invalid RESP2 reply")

// readReply reads one reply: a string, an int64, nil, a server error, or a []any of these.
func readReply(r *bufio.Reader, depth int) (any, error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	if len(line) < 3 || line[len(line)-2] != '\r' {
		return nil, errProtocol
	}
	kind, rest := line[0], string(line[1:len(line)-2])
	switch kind {
	case '+':
		return rest, nil
	case '-':
		return serverError(rest), nil
	}
	n, err := strconv.ParseInt(rest, 10, 64)
	switch {
	case err != nil:
		return nil, errProtocol
	case kind == ':':
		return n, nil
	case n == -1 && (kind == '$' || kind == '*'):
		return nil, nil
	case kind == '$' && n >= 0 && n <= maxStringSize:
		return readBulk(r, n)
	case kind == '*' && n >= 0 && n <= maxArrayLen && depth > 0:
		all := []any{}
		for range n {
			part, err := readReply(r, depth-1)
			if err != nil {
				return nil, err
			}
			all = append(all, part)
		}
		return all, nil
	}
	return nil, errProtocol
}

// readBulk reads n bytes and the line terminator. It allocates only for bytes that are received.
func readBulk(r io.Reader, n int64) (any, error) {
	b, err := io.ReadAll(io.LimitReader(r, n+2))
	switch {
	case err != nil:
		return nil, err
	case int64(len(b)) < n+2:
		return nil, io.ErrUnexpectedEOF
	case string(b[n:]) != "\r\n":
		return nil, errProtocol
	}
	return string(b[:n]), nil
}

// arrayElem returns element i of an array reply, or nil.
func arrayElem(resp any, i int) any {
	if list, _ := resp.([]any); i < len(list) {
		return list[i]
	}
	return nil
}

// stringElem returns element i of an array of strings, or "".
func stringElem(resp any, i int) string {
	s, _ := arrayElem(resp, i).(string)
	return s
}
