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
	// where returns the address to dial. It may have to query a sentinel.
	where func(context.Context) (string, error)
}

// refusal is an error that the server answered. Redis checks a command before it does anything, and the scripts here
// write last, so nothing was written.
type refusal string

func (r refusal) Error() string { return "redis: " + string(r) }

// do sends one command, once. An error wraps workloads.ErrNoEffect if the server did not get it or refused it.
func (l *link) do(ctx context.Context, args ...string) (any, error) {
	var answer any
	err := l.Do(ctx, l.connect, func() (err error) {
		if _, err = l.Write(request(args)); err == nil {
			answer, err = reply(l.Reader, deepest)
		}
		if r, ok := answer.(refusal); ok {
			// This closes the connection: a server that became a replica refuses writes, and the
			// sentinel may know the new master.
			return workloads.NoEffect(r)
		}
		if err == nil && echoes(answer, args) {
			return workloads.NoEffect(errors.New("the connection leads back to the client"))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// echoes says whether an answer is the command itself. A client that dials a port on which no server listens may get that
// port as its own, and is then connected to itself. A command has the form of an answer.
func echoes(answer any, args []string) bool {
	list, _ := answer.([]any)
	return slices.EqualFunc(list, args, func(part any, arg string) bool { return part == any(arg) })
}

// expect sends a command whose only right answer is want.
func (l *link) expect(ctx context.Context, want string, args ...string) error {
	answer, err := l.do(ctx, args...)
	if err == nil && answer != any(want) {
		l.Close()
		return fmt.Errorf("redis answered %s with %v, want %s", args[0], answer, want)
	}
	return err
}

// as returns an answer that must be of type T.
func as[T any](answer any, err error) (T, error) {
	v, ok := answer.(T)
	if err == nil && !ok {
		err = fmt.Errorf("redis answered with %v, want a %T", answer, v)
	}
	return v, err
}

func (l *link) connect(ctx context.Context) error {
	addr, err := l.where(ctx)
	if err != nil {
		return err
	}
	return l.Dial(ctx, addr)
}

// fixed is for a link that always asks the same.
func fixed(addr string) func(context.Context) (string, error) {
	return func(context.Context) (string, error) { return addr, nil }
}

func request(args []string) []byte {
	b := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, a := range args {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b
}

// Bounds of what is believed of an answer.
const (
	longest = 512 << 20 // bytes of a string, as Redis has it
	most    = 1 << 20   // parts of a list
	deepest = 8         // lists in lists
)

var errProtocol = errors.New("the answer is not of Redis's protocol (RESP2)")

// reply reads an answer: a string, an int64, nil, a refusal, or a []any of these.
func reply(r *bufio.Reader, depth int) (any, error) {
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
		return refusal(rest), nil
	}
	n, err := strconv.ParseInt(rest, 10, 64)
	switch {
	case err != nil:
		return nil, errProtocol
	case kind == ':':
		return n, nil
	case n == -1 && (kind == '$' || kind == '*'):
		return nil, nil
	case kind == '$' && n >= 0 && n <= longest:
		return bulk(r, n)
	case kind == '*' && n >= 0 && n <= most && depth > 0:
		all := []any{}
		for range n {
			part, err := reply(r, depth-1)
			if err != nil {
				return nil, err
			}
			all = append(all, part)
		}
		return all, nil
	}
	return nil, errProtocol
}

// bulk reads n bytes and the end of the line. It takes memory only for what arrives.
func bulk(r io.Reader, n int64) (any, error) {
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

// part returns part i of a list, or nil.
func part(answer any, i int) any {
	if list, _ := answer.([]any); i < len(list) {
		return list[i]
	}
	return nil
}

// text returns part i of a list of strings, or "".
func text(answer any, i int) string {
	s, _ := part(answer, i).(string)
	return s
}
