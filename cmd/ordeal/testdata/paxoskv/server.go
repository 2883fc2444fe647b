package main

import (
	"io"
	"net/http"
	"strconv"
	"strings"
)

const (
	// hopsMax is the number of times that a request may be forwarded.
	hopsMax = 2
	// idleConnsMax is the number of connections to each node that are kept for forwarding.
	idleConnsMax = 16
)

// value is the state of a key. The zero value is that of an absent key.
type value struct {
	Found bool
	Text  string
}

// request is a client's request.
type request struct {
	kind, key, body string
	// old is the value that a swap expects.
	old value
}

// response is an HTTP status with a body.
type response struct {
	status int
	body   string
}

// unknown is the response to a request that may still take effect.
var unknown = response{http.StatusInternalServerError, "the outcome is unknown"}

// rejected returns the response to a request that will never take effect.
func rejected(reason string) response { return response{http.StatusServiceUnavailable, reason} }

// apply returns the value of the key after the request, and the response.
func (q request) apply(v value) (value, response) {
	ok := response{status: http.StatusOK}
	switch q.kind {
	case "get":
		if !v.Found {
			return v, response{status: http.StatusNotFound}
		}
		return v, response{http.StatusOK, v.Text}
	case "put":
		return value{true, q.body}, ok
	case "delete":
		return value{}, ok
	case "swap":
		if v != q.old {
			return v, response{status: http.StatusPreconditionFailed}
		}
		return value{true, q.body}, ok
	case "append":
		return value{true, v.Text + q.body}, ok
	case "increment":
		n, _ := strconv.Atoi(v.Text) // an absent key counts as 0
		return value{true, strconv.Itoa(n + 1)}, ok
	}
	return v, response{http.StatusBadRequest, "unknown kind of request"}
}

// server serves the clients of a node.
type server struct {
	// followers is "reject", "redirect" or "forward".
	followers string
	election  *election
	proposer  *proposer
	defect    *defect
}

// serveLeader succeeds only on the leader.
func (s *server) serveLeader(w http.ResponseWriter, _ *http.Request) {
	if !s.election.status().Leads {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// serveKey serves a request for a key.
func (s *server) serveKey(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	query := r.URL.Query()
	q := request{
		kind: r.PathValue("kind"), key: r.PathValue("key"), body: string(body),
		old: value{query.Has("old"), query.Get("old")},
	}
	result, intercepted := s.defect.intercept(r.Context(), q)
	if !intercepted {
		result = s.route(w, r, q)
	}
	w.WriteHeader(result.status)
	io.WriteString(w, result.body)
}

// route executes a request on the leader. A follower rejects, redirects or forwards it.
func (s *server) route(w http.ResponseWriter, r *http.Request, q request) response {
	if s.election.status().Leads {
		return s.proposer.submit(r.Context(), q.key, s.defect.updateFor(q))
	}
	next := s.election.nextHop()
	if next == nil || s.followers == "reject" {
		return rejected("not the leader")
	}
	url := "http://" + next.clientAddr + r.RequestURI
	if s.followers == "redirect" {
		w.Header().Set("Location", url)
		return response{status: http.StatusTemporaryRedirect}
	}
	return forward(r, url, q.body)
}

// forwarder never sends a POST request twice.
var forwarder = &http.Client{
	Transport: &http.Transport{MaxIdleConnsPerHost: idleConnsMax},
	Timeout:   2 * callTimeout,
}

// forward sends a request to another node, and returns its response.
func forward(r *http.Request, url, body string) response {
	via := r.Header["Via"]
	if len(via) >= hopsMax {
		return rejected("too many hops")
	}
	out, err := http.NewRequestWithContext(r.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return rejected(err.Error())
	}
	out.Header["Via"] = append(via, r.Host)
	in, err := forwarder.Do(out)
	if err != nil {
		return unknown
	}
	defer in.Body.Close()
	text, err := io.ReadAll(in.Body)
	if err != nil {
		return unknown
	}
	return response{in.StatusCode, string(text)}
}
