package httpkv

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"ordeal/servers"
	"ordeal/servers/adapters/spec"
	"ordeal/workloads"
)

const (
	// redirectsMax is the number of redirects that one operation follows.
	redirectsMax = 5
	// responseMax is the maximum size of a response's body in bytes.
	responseMax = 16 << 20
)

// client sends requests to one node, and to the nodes to which it is redirected.
type client struct {
	// addrs holds the address of the client's own node, followed by the fallbacks: the addresses to
	// try if that node rejects an operation.
	addrs []string
	// headers holds the templates of the headers of every request.
	headers map[string]string
	// header holds those headers for the current operation.
	header http.Header
	// scheme is "http://" or "https://".
	scheme string
	// id and sequence are the values of $CLIENT and $SEQ. id is 0 if the next operation needs a new one.
	id, sequence uint64
	// lastResponse holds the headers and the body of the last rejection, which may name the leader.
	lastResponse string

	// These are the compiled templates. One that was omitted has an empty Path.
	get       operation
	put       operation
	delete    operation
	swap      operation
	create    operation
	append    operation
	increment operation

	// conns holds a connection for each host. Unlike http.Transport, which repeats some requests if
	// a reused connection breaks, http.ClientConn never sends a request twice.
	conns map[string]*http.ClientConn
	// target is the URL of the last request.
	target string
	// failing is the set of the fallbacks whose latest request has failed without a rejection.
	failing map[string]bool
	// asked is the fallback to blame for the failure of the last operation, or "" if there is none.
	asked string
}

// lastID is the latest value of $CLIENT in this process.
var lastID atomic.Uint64

// errRepeatable marks a response to a write that may have taken effect, but can be sent again.
var errRepeatable = errors.New("not the leader")

// Protocol is the client of [NewClient] for an ordeal.yaml, whose keys are those of [Templates].
var Protocol = spec.NewProtocol("http", NewClient).Verbatim().Escaping(encode)

// NewClient returns a client of the server at addr (host:port). The
// client connects on its first call and after any failure. It is not safe for concurrent use.
//
// For a server whose followers neither forward nor redirect, addr may be a comma-separated list. If
// the response of the first address matches t.NoEffect or t.NotLeader, the operation goes to the
// others in turn, for as long as they reject it too. One of those that fails in another way, as by a timeout, is
// tried last from then on.
//
// Otherwise, a write is sent again only to follow a redirect that has status 307 or 308 or matches
// t.NoEffect; any other redirect may be the response to an executed write. A read follows all
// redirects. The method and the body never change.
func NewClient(addr string, t Templates) (servers.Client, error) {
	addrs := strings.FieldsFunc(addr, func(r rune) bool { return r == ',' })
	if len(addrs) == 0 {
		return nil, errors.New("want an address, such as $HOST:8080")
	}
	if strings.Contains(addr, ",") && t.NoEffect == "" && t.NotLeader == "" {
		return nil, errors.New("a list of addresses needs no_effect or not_leader, the pattern of a follower's response")
	}

	c := &client{addrs: addrs, headers: t.Headers, conns: map[string]*http.ClientConn{}, failing: map[string]bool{}}
	c.scheme = "http://"
	if t.TLS {
		c.scheme = "https://"
	}
	absent := cmp.Or(t.Absent, "404")
	notSwapped := cmp.Or(t.NotSwapped, "412")
	var getErr, putErr, deleteErr, swapErr, createErr, appendErr, incrementErr error
	c.get, getErr = t.compile("get", t.Get, http.MethodGet, absent, "KEY")
	c.put, putErr = t.compile("put", t.Put, http.MethodPut, never, "KEY", "VALUE")
	c.delete, deleteErr = t.compile("delete", t.Delete, http.MethodDelete, absent, "KEY")
	c.swap, swapErr = t.compile("swap", t.Swap, http.MethodPut, notSwapped, "KEY", "VALUE", "OLD")
	c.create, createErr = t.compile("create", t.Create, http.MethodPut, notSwapped, "KEY", "VALUE")
	c.append, appendErr = t.compile("append", t.Append, http.MethodPost, never, "KEY", "VALUE")
	c.increment, incrementErr = t.compile("increment", t.Increment, http.MethodPost, never, "KEY")
	_, headersErr := t.headerVariables()
	if err := cmp.Or(headersErr, getErr, putErr, deleteErr, swapErr, createErr, appendErr, incrementErr); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *client) Close() {
	for _, conn := range c.conns {
		_ = conn.Close() // no request is in flight
	}
	clear(c.conns)
}

// Redirected implements servers.Redirected. It reports whether the last request went to another
// node than the client's own.
func (c *client) Redirected() bool { return !strings.HasPrefix(c.target, c.scheme+c.addrs[0]+"/") }

// Receiver implements servers.Receiver.
func (c *client) Receiver() string { return c.target }

// Asked implements servers.Router.
func (c *client) Asked() (address string, ok bool) { return c.asked, c.asked != "" }

func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	match, err := c.do(ctx, c.get, key, "", "")
	if match == nil {
		return workloads.Value{}, err
	}
	return workloads.Some(decode(match[1])), nil
}

func (c *client) Put(ctx context.Context, key, value string) error {
	_, err := c.do(ctx, c.put, key, value, "")
	return err
}

func (c *client) Delete(ctx context.Context, key string) error {
	_, err := c.do(ctx, c.delete, key, "", "")
	return err
}

func (c *client) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	op := c.create
	if old.Found {
		op = c.swap
	}
	match, err := c.do(ctx, op, key, value, old.Value)
	return workloads.Swap{Swapped: match != nil}, err
}

// AppendValue implements workloads.Appender. The encodings of nonempty values can be concatenated.
func (c *client) AppendValue(ctx context.Context, key, suffix string) error {
	_, err := c.do(ctx, c.append, key, suffix, "")
	return err
}

// Increment implements workloads.Incrementer.
func (c *client) Increment(ctx context.Context, key string) error {
	_, err := c.do(ctx, c.increment, key, "", "")
	return err
}

// Supports implements workloads.Partial. A method is supported if it has a template.
func (c *client) Supports(method string) bool {
	switch method {
	case "Get":
		return c.get.Path != ""
	case "Put":
		return c.put.Path != ""
	case "Delete":
		return c.delete.Path != ""
	case "CompareAndSwap":
		return c.swap.Path != "" || c.create.Path != ""
	case "AppendValue":
		return c.append.Path != ""
	case "Increment":
		return c.increment.Path != ""
	}
	return true
}

// SwapsFrom implements workloads.PartialSwaps.
func (c *client) SwapsFrom(old workloads.Value) bool {
	if old.Found {
		return c.swap.Path != ""
	}
	return c.create.Path != ""
}

// do performs an operation and returns the submatches of its OK pattern. It returns neither
// submatches nor an error if the key is absent or the condition failed.
func (c *client) do(ctx context.Context, op operation, key, value, old string) ([]string, error) {
	if op.Path == "" {
		return nil, workloads.NoEffect(fmt.Errorf("%s: %w", op.name, errors.ErrUnsupported))
	}
	if c.id == 0 {
		c.id, c.sequence = lastID.Add(1), 0
	}
	c.sequence++
	id, sequence := strconv.FormatUint(c.id, 10), strconv.FormatUint(c.sequence, 10)
	values := map[string]string{"$": "$", "CLIENT": id, "SEQ": sequence, "REQUEST": "r" + id + "-" + sequence}
	for i, text := range []string{key, value, old}[:len(op.variables)] {
		values[op.variables[i]] = encode(text)
	}
	lookup := func(name string) string { return values[name] }
	c.header = http.Header{}
	for name, template := range c.headers {
		if text := os.Expand(template, lookup); text != "" || template == "" {
			c.header.Set(name, text)
		}
	}
	match, err := c.tryNodes(ctx, op, os.Expand(op.Path, lookup), os.Expand(op.Body, lookup))
	if err != nil {
		c.id = 0 // a session may have only one request in progress, and no gaps
	}
	return match, err
}

// tryNodes sends an operation to the client's own node, and after a rejection to the others. Its results are
// those of do.
func (c *client) tryNodes(ctx context.Context, op operation, path, body string) ([]string, error) {
	c.asked = ""
	match, rejection := c.follow(ctx, op, c.scheme+c.addrs[0]+path, body)
	if !isRefusal(rejection) {
		return match, rejection // other nodes must not hide that this one is down
	}
	fallbacks := slices.Clone(c.addrs[1:])
	if i := slices.IndexFunc(fallbacks, func(addr string) bool { return strings.Contains(c.lastResponse, addr) }); i > 0 {
		fallbacks[0], fallbacks[i] = fallbacks[i], fallbacks[0]
	}
	for _, addr := range fallbacks {
		if hasExpired(ctx) {
			break
		}
		match, err := c.follow(ctx, op, c.scheme+addr+path, body)
		isNewFailure := c.noteResult(addr, err)
		if errors.Is(err, errRepeatable) {
			rejection = err
		}
		hadNoEffect := errors.Is(err, workloads.ErrNoEffect)
		if (hadNoEffect || isRefusal(err)) && !hasExpired(ctx) {
			continue
		}
		// An address that had failed before is reached only after all others have rejected the
		// operation. It must not excuse them.
		if isNewFailure {
			c.asked = addr
		} else if err != nil {
			err = fmt.Errorf("%v; then %s: %w", rejection, addr, err) // only err decides the outcome
		}
		if hadNoEffect && errors.Is(rejection, errRepeatable) {
			return nil, rejection
		}
		return match, err
	}
	return nil, rejection
}

// isRefusal reports whether another node may be tried after an error.
func isRefusal(err error) bool {
	return errors.Is(err, servers.ErrRejected) || errors.Is(err, errRepeatable)
}

// hasExpired reports whether no time is left. A dial may time out just before ctx.Err reports that.
func hasExpired(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || (ok && !time.Now().Before(deadline))
}

// noteResult moves a fallback to the end of the list if its request has failed without a
// rejection. It reports whether that failure is the first in a row.
func (c *client) noteResult(addr string, err error) (isNewFailure bool) {
	hadFailed := c.failing[addr]
	c.failing[addr] = err != nil && !isRefusal(err)
	if !c.failing[addr] {
		return false
	}
	i := 1 + slices.Index(c.addrs[1:], addr)
	c.addrs = append(slices.Delete(c.addrs, i, i+1), addr)
	return !hadFailed
}

// follow sends an operation to the URL target and follows redirects. Its results are those of do.
// Exceeding redirectsMax has no effect, because every response so far was a rejection.
func (c *client) follow(ctx context.Context, op operation, target, body string) (_ []string, err error) {
	// A server that recognizes repetitions may redirect a write that it has already proposed.
	defer func(first string) {
		if op.isIdentified && op.name != "get" && c.target != first && errors.Is(err, workloads.ErrNoEffect) {
			err = fmt.Errorf("%w: %v", errRepeatable, err)
		}
	}(target)
	for range redirectsMax + 1 {
		c.target = target
		r, text, err := c.send(ctx, op.Method, target, body)
		if err != nil {
			c.Close() // a late response must not be taken for that of the next request
			return nil, err
		}
		isRedirect := r.StatusCode >= http.StatusMultipleChoices && r.StatusCode < http.StatusBadRequest
		next, err := r.Location()
		if err == nil && isRedirect && op.mayResend(r.StatusCode, text) {
			if next.Path == "" || next.Path == "/" { // the response names only the node
				next.Path, next.RawQuery = r.Request.URL.Path, r.Request.URL.RawQuery
			}
			target = next.String()
			continue
		}

		pointsElsewhere := op.notLeader.MatchString(text)
		if pointsElsewhere {
			c.lastResponse = fmt.Sprint(r.Header, text)
		}
		switch {
		case pointsElsewhere && op.isIdentified && op.name != "get" && !op.isRejection(text):
			return nil, fmt.Errorf("%w: %w", errRepeatable, op.responseError(text))
		case op.isRejection(text), pointsElsewhere && op.name == "get":
			return nil, workloads.NoEffect(fmt.Errorf("%w: %w", servers.ErrRejected, op.responseError(text)))
		case op.negative.MatchString(text):
			return nil, nil
		}
		if match := op.matchOK(text); match != nil {
			return match, nil
		}
		return nil, op.responseError(text)
	}
	return nil, workloads.NoEffect(fmt.Errorf("%s: more than %d redirects", op.name, redirectsMax))
}

// responseError returns the error for a response that is no result of the operation.
func (op operation) responseError(text string) error {
	return fmt.Errorf("%s: response %.200q", op.name, text)
}

// isRejection reports whether a response means that the request had no effect. If it also matches
// the negative result, and that pattern extends the one for rejections, as "500 not found" extends
// "500", it is the negative result.
func (op operation) isRejection(text string) bool {
	general := strings.TrimRight(op.noEffect.String(), ")")
	negative := strings.TrimRight(op.negative.String(), ")")
	refines := negative != general && strings.HasPrefix(negative, general)
	if refines && op.negative.MatchString(text) {
		return false
	}
	return op.noEffect.MatchString(text)
}

// mayResend reports whether the operation can be sent again after a redirect with the given status
// and text. That is safe for a read, and for a write that was not executed.
func (op operation) mayResend(status int, text string) bool {
	if status == http.StatusTemporaryRedirect || status == http.StatusPermanentRedirect {
		return true
	}
	return op.name == "get" || op.noEffect.MatchString(text)
}

// send sends one request. It returns the response and the text against which patterns are matched.
// An error before the request was sent wraps workloads.ErrNoEffect.
func (c *client) send(ctx context.Context, method, target, body string) (*http.Response, string, error) {
	request, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return nil, "", workloads.NoEffect(err)
	}
	maps.Copy(request.Header, c.header)
	// Package http ignores a Host header and uses this field.
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host)

	host := net.JoinHostPort(request.URL.Hostname(), cmp.Or(request.URL.Port(), "80"))
	conn := c.conns[host]
	if conn == nil || conn.Err() != nil {
		// The nodes of a test have certificates of their own making.
		transport := &http.Transport{DialContext: servers.DialerOf(ctx), TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
		conn, err = transport.NewClientConn(ctx, request.URL.Scheme, host)
		if err != nil {
			return nil, "", workloads.NoEffect(err)
		}
		c.conns[host] = conn
	}

	r, err := conn.RoundTrip(request)
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = r.Body.Close() }() // the body has been read
	text, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, responseMax))
	if r.Close {
		c.Close() // conn.Err may not report this in time for the next request
	}
	return r, fmt.Sprintf("%d %s", r.StatusCode, text), err
}
