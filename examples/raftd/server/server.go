// Package server implements one node of raftd. [Main] opens the Raft log, joins or founds the
// cluster, and serves the HTTP routes for keys and for administration.
package server

import (
	"encoding/json"
	"errors"
	"flag"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// Request is a client request. It is also the payload of a log entry.
type Request struct {
	// Kind is "get", "put", "delete", "cas" or "concat", which go through the log, or "peek" or
	// "leads", which the server answers itself.
	Kind string
	Key  string
	// Value is the value that a put or a cas writes, or that a concat appends.
	Value []byte
	// Expect is false if a cas requires that the key is absent.
	Expect bool
	// Old is the value that a cas requires otherwise.
	Old []byte
}

// Response is the result of a request.
type Response struct {
	// Found reports whether the key existed or, for "leads", whether the server is the leader.
	Found bool
	// Swapped reports whether a cas wrote its value.
	Swapped bool
	// Value is the key's previous value.
	Value []byte
}

// store is the replicated state machine.
type store struct {
	// mu guards data, which a "peek" request reads while Raft applies entries.
	mu   sync.Mutex
	data map[string][]byte
}

// Apply implements raft.FSM. It returns a Response, which reaches execute on the server that
// proposed the entry. Only encoded requests are proposed, so a malformed entry causes a panic.
func (s *store) Apply(l *raft.Log) any {
	var r Request
	if err := json.Unmarshal(l.Data, &r); err != nil {
		panic("decode log entry: " + err.Error())
	}
	return s.do(r)
}

// do executes a request. Any kind that is not a write only reads.
func (s *store) do(r Request) Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, found := s.data[r.Key]
	result := Response{Found: found, Value: value}
	switch r.Kind {
	case "put":
		s.data[r.Key] = r.Value
	case "concat":
		s.data[r.Key] = slices.Concat(value, r.Value)
	case "delete":
		delete(s.data, r.Key)
	case "cas":
		result.Swapped = found == r.Expect && string(value) == string(r.Old)
		if result.Swapped {
			s.data[r.Key] = r.Value
		}
	}
	return result
}

// Snapshot implements raft.FSM. It encodes the data at once, so that later writes cannot change the
// snapshot while it is persisted.
func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	data, err := json.Marshal(s.data)
	return snapshot(data), err
}

// Restore implements raft.FSM. It starts from an empty map, because decoding into the old one would
// keep the keys that the snapshot lacks.
func (s *store) Restore(from io.ReadCloser) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data = map[string][]byte{}
	return json.NewDecoder(from).Decode(&s.data)
}

// snapshot is the store's data as JSON.
type snapshot []byte

// Persist implements raft.FSMSnapshot. A failed write cancels the sink, which discards the partial
// snapshot.
func (s snapshot) Persist(to raft.SnapshotSink) error {
	if _, err := to.Write(s); err != nil {
		return errors.Join(err, to.Cancel())
	}
	return to.Close()
}

func (snapshot) Release() {}

// server handles client requests, or redirects them to the leader.
type server struct {
	store *store
	raft  *raft.Raft
	// clients maps the Raft address of each server to its client address.
	clients map[raft.ServerAddress]string
	// fastReads lets the leader serve reads from its memory, without the log.
	fastReads bool
}

// applyTimeout bounds the time that a request waits to be enqueued for the log.
const applyTimeout = 5 * time.Second

// serveJSON handles a Request in JSON, which the client programs and the adapter send.
func (s *server) serveJSON(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var r Request
	if err := json.Unmarshal(body, &r); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	var result any
	switch r.Kind {
	case "leads":
		result = Response{Found: s.raft.State() == raft.Leader}
	case "peek":
		result = s.store.do(r)
	default:
		result, err = s.execute(r)
	}
	s.respond(w, req, result, err)
}

// respond responds with 503 or a redirect only if the request was not proposed. After 500, it may
// still be committed.
func (s *server) respond(w http.ResponseWriter, req *http.Request, result any, err error) {
	leader, _ := s.raft.LeaderWithID()
	switch {
	case err == nil:
		_ = json.NewEncoder(w).Encode(result) // fails only if the client has disconnected
	case !errors.Is(err, raft.ErrNotLeader):
		http.Error(w, err.Error(), http.StatusInternalServerError)
	case leader == "":
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		http.Redirect(w, req, "http://"+s.clients[leader]+req.RequestURI, http.StatusTemporaryRedirect)
	}
}

const (
	// snapshotsKept is the number of snapshots that stay on disk.
	snapshotsKept = 2
	// connectionsPerPeer is the number of idle connections to each peer that are kept.
	connectionsPerPeer = 3
	// transportTimeout bounds the I/O of one exchange with a peer.
	transportTimeout = time.Second
)

// Main runs one server with the given flags. It exits the process if the server fails.
func Main(args []string) {
	flags := flag.NewFlagSet("raftd", flag.ExitOnError)
	name := flags.String("name", "", "name of this server")
	dir := flags.String("dir", "", "directory for the Raft log and snapshots")
	listen := flags.String("listen", "", "address to listen on for clients")
	peer := flags.String("raft", "", "address to listen on for Raft peers")
	peers := flags.String("peers", "", "comma-separated list of all servers, as NAME=RAFT_ADDR=CLIENT_ADDR")
	join := flags.Bool("join", false, "wait to be added to a running cluster")
	fastReads := flags.Bool("fast-reads", false, "let the leader serve reads without the log (incorrect)")
	conf := raft.DefaultConfig()
	flags.Uint64Var(&conf.TrailingLogs, "trailing", conf.TrailingLogs, "number of log entries that a snapshot keeps")
	_ = flags.Parse(args) // exits on error

	s := &server{
		store:     &store{data: map[string][]byte{}},
		clients:   map[raft.ServerAddress]string{},
		fastReads: *fastReads,
	}
	var all raft.Configuration
	var advertise net.Addr
	for _, p := range strings.Split(*peers, ",") {
		peerName, addrs, _ := strings.Cut(p, "=")
		raftAddr, clientAddr, _ := strings.Cut(addrs, "=")
		id := raft.ServerID(peerName)
		all.Servers = append(all.Servers, raft.Server{ID: id, Address: raft.ServerAddress(raftAddr)})
		s.clients[raft.ServerAddress(raftAddr)] = clientAddr
		if peerName == *name {
			advertise = must(net.ResolveTCPAddr("tcp", raftAddr))
		}
	}

	conf.LocalID = raft.ServerID(*name)
	disk := must(raftboltdb.NewBoltStore(filepath.Join(*dir, "raft.db")))
	snapshots := must(raft.NewFileSnapshotStore(*dir, snapshotsKept, os.Stderr))
	transport := must(raft.NewTCPTransport(*peer, advertise, connectionsPerPeer, transportTimeout, os.Stderr))
	s.raft = must(raft.NewRaft(conf, s.store, disk, disk, snapshots, safeTransport{transport}))
	if !*join {
		if err := s.raft.BootstrapCluster(all).Error(); err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
			log.Fatal(err) // ErrCantBootstrap is expected after a restart
		}
	}
	log.Fatal(http.ListenAndServe(*listen, s.routes()))
}

// must returns v, or logs err and exits the process if err is not nil.
func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
