// Command racy is a one-node key-value server with one rare bug: a snapshot is written without
// the lock, and the log is then emptied, including the writes that arrived in between. They are lost
// if the server stops before its next snapshot.
package main

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"sync"
	"time"
)

const (
	// fixed makes a snapshot hold the lock until the log is empty.
	fixed = false
	// verbose logs each write. It has nothing to do with the bug.
	verbose = false
)

var (
	mu      sync.Mutex
	values  = map[string]string{}
	journal *os.File
)

func main() {
	load()
	go func() {
		for range time.Tick(3 * time.Second) {
			snapshot()
		}
	}()
	http.HandleFunc("GET /keys/{key...}", get)
	http.HandleFunc("PUT /keys/{key...}", put)
	log.Fatal(http.ListenAndServe(os.Args[1], nil))
}

// load reads the snapshot and the log up to a torn record, and starts with an empty log.
func load() {
	for _, name := range []string{"snapshot", "journal"} {
		f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
		check(err)
		data, readErr := io.ReadAll(f)
		check(readErr)
		for records := json.NewDecoder(bytes.NewReader(data)); records.Decode(&values) == nil; {
		}
		journal = f
	}
	snapshot()
}

func get(w http.ResponseWriter, r *http.Request) {
	mu.Lock()
	value, ok := values[r.PathValue("key")]
	mu.Unlock()
	if !ok {
		http.NotFound(w, r)
		return
	}
	io.WriteString(w, value)
}

func put(w http.ResponseWriter, r *http.Request) {
	value, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	key := r.PathValue("key")
	if verbose {
		log.Printf("put %q, %d bytes", key, len(value))
	}

	mu.Lock()
	defer mu.Unlock()
	check(json.NewEncoder(journal).Encode(map[string]string{key: string(value)}))
	check(journal.Sync())
	values[key] = string(value)
}

func snapshot() {
	mu.Lock()
	defer mu.Unlock()
	data, err := json.Marshal(values)
	check(err)
	if !fixed {
		mu.Unlock()
	}
	check(os.WriteFile("snapshot.new", data, 0o644))
	syncPath("snapshot.new")
	check(os.Rename("snapshot.new", "snapshot"))
	syncPath(".")
	if !fixed {
		mu.Lock()
	}
	check(journal.Truncate(0))
	check(journal.Sync())
}

func syncPath(path string) {
	f, err := os.Open(path)
	check(err)
	check(f.Sync())
	check(f.Close())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
