// Package server is a single-node key-value server on a storage engine. It is meant to be correct
// under all of Ordeal's faults, so that a failed run shows a bug of Ordeal or of the engine:
//
//   - A write holds an exclusive lock until it is synced, because engines let readers see it earlier.
//   - The process exits at the first error of the engine, without releasing that lock. A later sync
//     could succeed although the data of a failed one is lost.
//   - Opening an engine makes all that it has recovered durable, because the previous process may
//     have left writes in the page cache.
package server

import (
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"sync"
	"syscall"
)

// Engine is an open storage engine. Reads may be concurrent with each other, but not with writes.
type Engine interface {
	// Get returns a copy of the key's value, or nil if the key is absent.
	Get(key []byte) ([]byte, error)
	// Put durably writes a value, which is not empty.
	Put(key, value []byte) error
	// Delete durably deletes a key, which may be absent.
	Delete(key []byte) error
	// Scan visits all pairs in key order. The arguments of visit are valid only during the call.
	Scan(visit func(key, value []byte)) error
	// Close releases the engine.
	Close() error
}

// Main serves the engine that open returns until the process gets SIGTERM. The directory exists
// when open is called, and Main syncs it afterward.
func Main(open func(dir string) (Engine, error)) {
	listen := flag.String("listen", "localhost:8080", "`address` to serve HTTP on")
	dir := flag.String("dir", "data", "data `directory`")
	padding := flag.Int("padding", 0, "`bytes` that are stored with each value, to fill the engine")
	gcPercent := flag.Int("gc-percent", 100, "growth of the heap that starts a collection, in `percent`")
	flag.Parse()

	Check(os.MkdirAll(*dir, 0o755))
	// A collection during the recovery would let a large arena reuse the memory of an earlier one, which
	// Go must then clear. The peak memory would depend on that chance.
	debug.SetGCPercent(-1)
	engine, err := open(*dir)
	Check(err)
	debug.SetGCPercent(*gcPercent)
	Check(Sync(*dir))
	Check(Sync(filepath.Dir(*dir)))

	s := &server{engine: engine, records: newCodec(*padding)}
	go func() { log.Fatal(http.ListenAndServe(*listen, s.routes())) }()

	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
	s.mu.Lock()
	Check(engine.Close())
}

// Check ends the process if err is not nil. Clients get no response, so the outcome of their writes
// is unknown.
func Check(err error) {
	if err != nil {
		log.Fatalf("storage error: %v", err)
	}
}

// server serves one engine over HTTP.
type server struct {
	// mu is held exclusively by writes, until they are durable.
	mu      sync.RWMutex
	engine  Engine
	records codec
}

func (s *server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /keys", s.scan)
	mux.HandleFunc("GET /keys/{key}", s.get)
	mux.HandleFunc("PUT /keys/{key}", s.put)
	mux.HandleFunc("DELETE /keys/{key}", s.delete)
	return mux
}

// read returns the value of a key. s.mu must be held.
func (s *server) read(key []byte) (value []byte, found bool) {
	record, err := s.engine.Get(key)
	Check(err)
	if record == nil {
		return nil, false
	}
	return s.records.decode(key, record), true
}

func (s *server) get(w http.ResponseWriter, r *http.Request) {
	s.mu.RLock()
	value, found := s.read([]byte(r.PathValue("key")))
	s.mu.RUnlock()
	if !found {
		w.WriteHeader(http.StatusNotFound)
	}
	_, _ = w.Write(value) // the client may have left
}

// put writes the request's body. With the parameter "absent" or "old", it is a compare-and-swap.
func (s *server) put(w http.ResponseWriter, r *http.Request) {
	key := []byte(r.PathValue("key"))
	value, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if query := r.URL.Query(); query.Has("absent") || query.Has("old") {
		old, found := s.read(key)
		if found != query.Has("old") || string(old) != query.Get("old") {
			w.WriteHeader(http.StatusPreconditionFailed)
			return
		}
	}
	Check(s.engine.Put(key, s.records.encode(key, value)))
}

func (s *server) delete(_ http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	Check(s.engine.Delete([]byte(r.PathValue("key"))))
}

// scan responds with a line for each key, which holds the key and a checksum of its value.
func (s *server) scan(w http.ResponseWriter, _ *http.Request) {
	var lines []byte
	s.mu.RLock()
	Check(s.engine.Scan(func(key, record []byte) {
		lines = fmt.Appendf(lines, "%s %08x\n", key, crc32.ChecksumIEEE(s.records.decode(key, record)))
	}))
	s.mu.RUnlock()
	_, _ = w.Write(lines) // the client may have left
}
