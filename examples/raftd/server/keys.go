package server

import (
	"encoding/json"
	"io"
	"net/http"

	"github.com/hashicorp/raft"
)

// serveKey handles a request for /keys/{key}, whose body is the value to write.
func (s *server) serveKey(w http.ResponseWriter, req *http.Request) {
	value, err := io.ReadAll(req.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r := Request{Kind: kinds[req.Method], Key: req.PathValue("key"), Value: value}
	if r.Kind == "" {
		http.Error(w, "want GET, PUT, POST or DELETE", http.StatusMethodNotAllowed)
		return
	}
	query := req.URL.Query()
	if r.Kind == "put" && (query.Has("old") || query.Has("absent")) {
		r.Kind = "cas"
		r.Expect = query.Has("old")
		r.Old = []byte(query.Get("old"))
	}

	result, err := s.execute(r)
	switch {
	case err != nil:
		s.respond(w, req, nil, err)
	case r.Kind == "get" && !result.Found:
		http.NotFound(w, req)
	case r.Kind == "get":
		_, _ = w.Write(result.Value) // fails only if the client has disconnected
	case r.Kind == "cas" && !result.Swapped:
		w.WriteHeader(http.StatusPreconditionFailed)
	}
}

// kinds maps the methods of /keys/{key} to the kinds of requests.
var kinds = map[string]string{
	http.MethodGet:    "get",
	http.MethodPut:    "put",
	http.MethodPost:   "concat",
	http.MethodDelete: "delete",
}

// execute appends a request to the log, and waits until it has been applied.
func (s *server) execute(r Request) (Response, error) {
	if s.fastReads && r.Kind == "get" && s.raft.State() == raft.Leader {
		// This is wrong on purpose: docs/your-server/first-test.md finds the bug.
		return s.store.do(r), nil
	}
	done := s.raft.Apply(must(json.Marshal(r)), applyTimeout)
	if err := done.Error(); err != nil {
		return Response{}, err
	}
	return done.Response().(Response), nil
}
