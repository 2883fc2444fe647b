package spec

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"

	"ordeal/internal/sandbox"
	"ordeal/internal/secret"
	"ordeal/servers"
	"ordeal/servers/adapters/program"
	"ordeal/workloads"
)

// call holds the keys that operations, views and probes share. Exactly one of the keys from Get to Call
// is set.
type call struct {
	// Get is the URL of a GET request.
	//
	// Example: http://$HOST:8080/members
	Get template `yaml:"get"`
	// Post is the URL of a POST request.
	//
	// Example: http://$HOST:8080/snapshot
	Post template `yaml:"post"`
	// Put is the URL of a PUT request.
	//
	// Example: http://$HOST:8080/limit
	Put template `yaml:"put"`
	// Patch is the URL of a PATCH request.
	//
	// Example: http://$HOST:8080/config
	Patch template `yaml:"patch"`
	// Delete is the URL of a DELETE request.
	//
	// Example: http://$HOST:8080/members/${target $MEMBER}
	Delete template `yaml:"delete"`
	// Run is a command to run instead of an HTTP request, in the directory of this file. The test
	// then runs in real time.
	//
	// Example: mydbctl --server $HOST:7000 members
	Run template `yaml:"run"`
	// Call is the name of a call that your client program implements, followed by its arguments.
	//
	// Example: transfer ${target $MEMBER}
	Call template `yaml:"call"`
	// Body is the body of the HTTP request. If it is valid JSON, Ordeal sets the content type.
	//
	// Example: '{"id": $ID}'
	Body template `yaml:"body"`
	// Headers holds the headers of the HTTP request.
	//
	// Example: {Authorization: Bearer test}
	Headers map[string]template `yaml:"headers"`
	// On sends the call to the leader, for a call that other nodes reject. It needs the key
	// `leader`, or a client with `admin: true`. A view that only the leader serves cannot be
	// compared between nodes. The key `shards` and the operations that change shards may instead name
	// a service, whose nodes Ordeal then tries in turn. For those operations, `leader` is the leader of
	// the shard, and `source` and `target` are valid too.
	//
	// Default: any node, or the leader of the shard that an operation changes
	// Example: leader
	On string `yaml:"on"`
	// OK is a regular expression for a successful response. It is matched against the start of the
	// HTTP status or the exit code, followed by a space and the body or the output. For `call`, it
	// is matched against the result. In a view, a group in parentheses selects the part to compare.
	//
	// Default: a 2xx status, or exit code 0
	// Example: 2..|404
	OK pattern `yaml:"ok"`

	// kind is the name of the one key that is set, such as "post".
	kind string
	// text is the value of that key.
	text template
	// withheld is the result of withholdCommand, unless the call is an HTTP request.
	withheld string
}

const (
	// kindRun is the kind of a command.
	kindRun = "run"
	// kindCall is the kind of a call of the client program.
	kindCall = "call"
	// onLeader is the value of the key on that all operations and views can have.
	onLeader = "leader"
	// needsLeader is the message for a key that depends on finding the leader.
	needsLeader = "%s needs the key leader, or a built-in client with admin: true"
	// redirectsMax is the number of redirects that an operation follows.
	redirectsMax = 5
	// responseMax is the maximum size of an HTTP response, in bytes.
	responseMax = 16 << 20
)

// pattern is a regular expression for the start of a response. The zero value matches nothing.
type pattern struct{ compiled *regexp.Regexp }

// UnmarshalYAML implements yaml.Unmarshaler.
func (p *pattern) UnmarshalYAML(node *yaml.Node) (err error) {
	if node.Kind != yaml.ScalarNode || node.Value == "" {
		return errorAt(node.Line, "want a pattern, such as 400|409")
	}
	p.compiled, err = regexp.Compile(`(?s)^(?:` + node.Value + `)`)
	if err != nil {
		return errorAt(node.Line, "invalid pattern %q: %v", node.Value, err)
	}
	return nil
}

// matches reports whether the pattern is set and matches r.
func (p pattern) matches(r response) bool {
	return p.compiled != nil && p.compiled.MatchString(r.String())
}

// callName matches the name of an operation or a view. Fault schedules contain it as one word.
var callName = regexp.MustCompile(`^[a-z][a-z0-9_-]*$`)

// parse validates a call that was decoded from node, by expanding it in the scope of an example.
// receivers lists the values of the key on that the caller resolves, and that are therefore valid.
//
// It sets the unexported fields of c. For the first call that runs a command, it also sets the
// realTimeCall of the adapter.
func (c *call) parse(name string, node *yaml.Node, example scope, m *mistakes, receivers ...string) {
	m.require(callName.MatchString(name), node, "invalid name %q: want lower-case letters, digits, - and _", name)
	kinds := map[string]template{
		"get": c.Get, "post": c.Post, "put": c.Put, "patch": c.Patch, "delete": c.Delete,
		kindRun: c.Run, kindCall: c.Call,
	}
	validKinds := names(kinds)
	maps.DeleteFunc(kinds, func(_ string, t template) bool { return t.text == "" })
	if len(kinds) != 1 {
		m.require(false, node, "%s: want exactly one of the keys %s", name, validKinds)
		return
	}
	c.kind = slices.Collect(maps.Keys(kinds))[0]
	c.text = kinds[c.kind]

	at := child(node, c.kind)
	if c.isHTTP() {
		m.require(c.text.isURL(), at, "%s: want a URL, such as http://$HOST:8080/members", c.kind)
	} else {
		m.require(c.Body.text == "" && c.Headers == nil, node, "body and headers apply only to HTTP requests")
	}
	m.require(c.kind != kindCall || example.clientProgram != nil, at,
		"call needs a client program; use an HTTP request, or run with a command")
	if c.On != "" && !slices.Contains(receivers, c.On) {
		validOn := slices.Compact(append([]string{onLeader}, receivers...))
		m.require(c.On == onLeader, child(node, "on"), "on: want %s, or no such key", strings.Join(validOn, ", "))
		m.require(c.On != onLeader || example.loader().findsLeader(), child(node, "on"), needsLeader, "on: leader")
	}
	if c.kind == kindRun {
		example.realTimeCall = cmp.Or(example.realTimeCall, name)
	}

	var err error
	if c.isHTTP() {
		_, err = c.newRequest(context.Background(), example, example.expand(c.text))
	} else {
		_, err = example.words(c.text)
		c.withheld = withholdCommand(name, c.text.text)
	}
	if err != nil {
		*m = append(*m, err)
	}
}

// isHTTP reports whether the call is an HTTP request.
func (c *call) isHTTP() bool { return c.kind != kindRun && c.kind != kindCall }

// uses reports whether a template of the call refers to the given variable or function.
func (c *call) uses(name string) bool {
	return refersTo(name, append(slices.Collect(maps.Values(c.Headers)), c.text, c.Body))
}

// findsLeader reports whether the file describes how to find the leader.
func (a loader) findsLeader() bool {
	_, ok := servers.As[servers.LeaderReporter](a.Adapter)
	return ok
}

// response is the result of a call that has completed.
type response struct {
	// request describes the call, for errors.
	request string
	// status is the HTTP status or the exit code, followed by a space. It is "" for a client
	// program.
	status string
	// body is the body, the output or the result.
	body string
	// ok is set if the response is a success.
	ok bool
}

// String returns the text against which patterns are matched.
func (r response) String() string { return r.status + r.body }

// asError returns the error for a response that is not a success.
func (r response) asError() error {
	return fmt.Errorf("%s: response %.200q", r.request, strings.TrimSpace(r.String()))
}

// decodeJSON decodes the body of a response, and reports whether it is valid JSON. Numbers become
// json.Number, because a float64 would round 64-bit IDs.
func decodeJSON(body string) (document any, ok bool) {
	if !json.Valid([]byte(body)) {
		return nil, false
	}
	decoder := json.NewDecoder(strings.NewReader(body))
	decoder.UseNumber()
	_ = decoder.Decode(&document) // the text is valid
	return document, true
}

// announcing returns a scope whose calls notify the faults that wait for the request of ctx.
func (s scope) announcing(ctx context.Context) scope {
	s.announce = servers.PostponeAnnouncement(ctx)
	return s
}

// noteSent announces that a request has been sent to the node of s, if faults can wait for it.
func (s scope) noteSent() {
	if s.announce != nil {
		s.announce(s.node)
	}
}

// send performs the call once, on the node of s or on the leader, and follows at most the given
// number of redirects. The error wraps workloads.ErrNoEffect if the call was certainly not
// executed.
func (c *call) send(ctx context.Context, s scope, redirects int) (r response, err error) {
	if c.On == onLeader && len(s.node.Stores()) > 1 {
		s.node = s.node.Leader()
		if s.node == nil {
			return r, workloads.NoEffect(errors.New("no known leader"))
		}
	}
	return c.sendToNode(ctx, s, redirects)
}

// sendToService sends the call to the running nodes of the service c.On in turn, until one succeeds. It
// otherwise returns the first error after which the call may have been executed, or else the last result.
// The node of s decides which comes first, so that a node that does not respond delays only some of the
// callers.
func (c *call) sendToService(ctx context.Context, s scope) (r response, err error) {
	nodes := nodesOf(c.On, s.node)
	first := (s.node.ID - 1) % len(nodes)
	err = workloads.NoEffect(fmt.Errorf("no node of %s is running", c.On))
	var indeterminate error
	for _, n := range slices.Concat(nodes[first:], nodes[:first]) {
		if !n.Up() {
			continue
		}
		s.node = n
		r, err = c.sendToNode(ctx, s, redirectsMax)
		if err == nil && r.ok {
			return r, nil
		}
		if !errors.Is(err, workloads.ErrNoEffect) {
			indeterminate = cmp.Or(indeterminate, err)
		}
		if ctx.Err() != nil {
			break
		}
	}
	return r, cmp.Or(indeterminate, err)
}

// sendToNode is like send, but ignores the key on.
func (c *call) sendToNode(ctx context.Context, s scope, redirects int) (r response, err error) {
	text := s.expand(c.text)
	switch c.kind {
	case kindRun:
		r, err = c.runCommand(ctx, s)
	case kindCall:
		r, err = c.callProgram(ctx, s)
	default:
		r, err = c.sendHTTP(ctx, s, text, redirects)
	}
	r.request = fmt.Sprintf("%s %s on %s", c.kind, c.describe(text), s.node.Name)
	if err != nil {
		return r, fmt.Errorf("%s: %w", r.request, err)
	}
	if c.OK.compiled != nil {
		r.ok = c.OK.matches(r)
	}
	return r, nil
}

// describe returns the call for errors, without the values that may be credentials. text is the result of
// its expansion.
func (c *call) describe(text string) string {
	if c.isHTTP() {
		return secret.WithholdURL(text)
	}
	return c.withheld
}

// withholdCommand returns the template of a named command without the arguments that may be credentials.
// The terminal shows the template as the user has written it.
func withholdCommand(name, template string) string {
	written := secret.Fields(template)
	if len(written) == 0 {
		return name
	}
	public := slices.Concat(written[:1], secret.Withhold(written[1:]))
	for i, word := range written {
		if onlyVariables.MatchString(word) {
			public[i] = word
		}
	}
	if slices.Equal(public, written) {
		return strings.Join(written, " ")
	}
	label := " (" + name + ")" // distinguishes the commands of one program
	withheld := strings.Join(public, " ") + label
	secret.AddWithheld(withheld, strings.Join(written, " ")+label)
	return withheld
}

// onlyVariables matches a word of a template that has no literal other than a port.
var onlyVariables = regexp.MustCompile(`^(--?[a-z-]+=)?(http://)?\$[A-Z_]+(:\d+)?$`)

// newRequest returns the call's HTTP request to the given URL. A JSON body gets its content type.
func (c *call) newRequest(ctx context.Context, s scope, url string) (*http.Request, error) {
	body := s.expand(c.Body)
	request, err := http.NewRequestWithContext(ctx, strings.ToUpper(c.kind), url, strings.NewReader(body))
	if err != nil {
		return nil, cmp.Or(*s.errs, errorAt(c.text.line, "%v", err))
	}
	if json.Valid([]byte(body)) {
		request.Header.Set("Content-Type", "application/json")
	}
	if user := request.URL.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}
	for name, value := range c.Headers {
		request.Header.Set(name, s.expand(value))
	}
	// Package http ignores a Host header and uses this field.
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host)
	return request, *s.errs
}

// httpTransport uses a new connection for each request, and no proxy.
var httpTransport = &http.Transport{DisableKeepAlives: true, DisableCompression: true}

// sendHTTP sends an HTTP request. Unlike http.Client, it keeps the method and the body after any
// redirect, because followers also use 301 and 302 to name the leader. 303 reports a result
// instead.
func (c *call) sendHTTP(ctx context.Context, s scope, url string, redirects int) (response, error) {
	trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { s.noteSent() }}
	request, err := c.newRequest(httptrace.WithClientTrace(ctx, trace), s, url)
	if err != nil {
		return response{}, workloads.NoEffect(err)
	}
	r, err := httpTransport.RoundTrip(request) // never retries, because its connection is new
	if netErr, ok := errors.AsType[*net.OpError](err); ok && netErr.Op == "dial" {
		err = workloads.NoEffect(err)
	}
	if err != nil {
		return response{}, err
	}
	defer r.Body.Close()

	status := fmt.Sprint(r.StatusCode, " ")
	isRedirect := strings.HasPrefix(status, "3") && r.StatusCode != http.StatusSeeOther
	if next, err := r.Location(); err == nil && isRedirect && redirects > 0 {
		next.User = request.URL.User
		redirected := s
		redirected.announce = nil // it is still the same request
		return c.sendHTTP(ctx, redirected, next.String(), redirects-1)
	}
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, responseMax))
	return response{status: status, body: string(body), ok: strings.HasPrefix(status, "2")}, err
}

// runCommand runs a command. The body is its standard output, followed by its standard error if it
// has failed. A command that cannot be started aborts the run.
func (c *call) runCommand(ctx context.Context, s scope) (response, error) {
	words, err := s.words(c.text)
	if err != nil {
		return response{}, workloads.NoEffect(err)
	}
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, s.executable(words[0]), words[1:]...)
	cmd.Dir = s.dir
	cmd.Env = secret.Environment(s.dir)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second
	// In a family of its own, the command cannot be mistaken for a process of a node.
	family, err := sandbox.StartFamily(cmd, cmd.Start)
	if err != nil {
		if ctx.Err() == nil {
			s.node.Abort(errorAt(c.text.line, "run: %v", err))
		}
		return response{}, workloads.NoEffect(err)
	}
	s.noteSent()
	err = cmd.Wait()
	code := cmd.ProcessState.ExitCode()
	if code < 0 {
		family.Signal(syscall.SIGKILL) // the children of a script must not send the request later
		return response{}, cmp.Or(ctx.Err(), err)
	}
	if code != 0 {
		stdout.WriteString(stderr.String())
	}
	return response{status: fmt.Sprint(code, " "), body: stdout.String(), ok: code == 0}, nil
}

// callProgram calls the client program. A service has no client, so its calls go to that of the first
// store.
func (c *call) callProgram(ctx context.Context, s scope) (r response, err error) {
	words, err := s.words(c.text)
	if err != nil {
		return r, workloads.NoEffect(err)
	}
	store := s.node
	if store.Service != servers.Server {
		store = store.All[0]
	}
	err = servers.WithClient(ctx, s.Adapter, store, func(client program.Caller) (err error) {
		s.noteSent()
		r.body, err = client.Call(ctx, words[0], words[1:])
		return err
	})
	if errors.Is(err, errors.ErrUnsupported) {
		s.node.Abort(errorAt(c.text.line, "the file uses call, but the client program does not define it"))
	}
	r.ok = err == nil
	return r, err
}
