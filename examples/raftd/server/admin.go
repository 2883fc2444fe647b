package server

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/hashicorp/raft"
)

// routes returns the server's API. The first two routes read and write keys. ordeal.yaml declares
// the others as operations and views.
func (s *server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/keys/{key}", s.serveKey)
	mux.HandleFunc("POST /{$}", s.serveJSON)
	mux.HandleFunc("GET /status", s.status)
	mux.HandleFunc("PUT /limits/{name}", s.changeLimit)
	mux.HandleFunc("POST /snapshot", func(w http.ResponseWriter, req *http.Request) {
		err := s.raft.Snapshot().Error()
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			err = nil
		}
		s.respond(w, req, nil, err)
	})

	// onMember adds a route that applies to the member in its path, whose Raft address is in the
	// query.
	onMember := func(route string, change func(raft.ServerID, raft.ServerAddress) raft.Future) {
		mux.HandleFunc(route, func(w http.ResponseWriter, req *http.Request) {
			done := change(raft.ServerID(req.PathValue("id")), raft.ServerAddress(req.FormValue("addr")))
			s.respond(w, req, nil, done.Error())
		})
	}
	onMember("POST /members/{id}/lead", s.raft.LeadershipTransferToServer)
	onMember("PUT /members/{id}", func(id raft.ServerID, addr raft.ServerAddress) raft.Future {
		return s.raft.AddNonvoter(id, addr, 0 /* prevIndex */, applyTimeout)
	})
	onMember("POST /members/{id}/promote", func(id raft.ServerID, addr raft.ServerAddress) raft.Future {
		return s.raft.AddVoter(id, addr, 0 /* prevIndex */, applyTimeout)
	})
	onMember("DELETE /members/{id}", func(id raft.ServerID, _ raft.ServerAddress) raft.Future {
		return s.raft.RemoveServer(id, 0 /* prevIndex */, applyTimeout)
	})
	return mux
}

// limitPrefix starts the keys that hold limits.
const limitPrefix = "limit/"

// changeLimit stores a positive number under a name. Limits stand for the replicated state that
// a real server has besides its data.
func (s *server) changeLimit(w http.ResponseWriter, req *http.Request) {
	value := req.FormValue("value")
	if n, err := strconv.Atoi(value); err != nil || n <= 0 {
		http.Error(w, "want a positive value", http.StatusBadRequest)
		return
	}
	_, err := s.execute(Request{Kind: "put", Key: limitPrefix + req.PathValue("name"), Value: []byte(value)})
	s.respond(w, req, nil, err)
}

// status describes this server and its copy of the replicated state.
func (s *server) status(w http.ResponseWriter, req *http.Request) {
	members := s.raft.GetConfiguration()
	err := members.Error()
	result := map[string]any{
		"role":    s.raft.State().String(),
		"term":    s.raft.CurrentTerm(),
		"members": members.Configuration().Servers,
	}
	if req.URL.Query().Has("checksum") { // too slow for every poll of the role
		data := must(s.store.Snapshot()).(snapshot)
		result["checksum"] = fmt.Sprintf("%x", sha256.Sum256(data))
	}
	s.respond(w, req, result, err)
}
