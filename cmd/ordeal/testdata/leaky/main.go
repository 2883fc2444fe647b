// Command leaky is a server in memory that keeps something for each connection. Its second argument selects
// what that is, and for how long.
package main

import (
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
	"time"
)

var (
	// values maps each key to its bytes.
	values sync.Map

	mu sync.Mutex
	// files keeps the leaked descriptors from being collected.
	files []*os.File
	// workers is the size of the pool.
	workers int
)

func main() {
	http.HandleFunc("GET /keys/{key...}", func(w http.ResponseWriter, r *http.Request) {
		value, ok := values.Load(r.PathValue("key"))
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.Write(value.([]byte))
	})
	http.HandleFunc("PUT /keys/{key...}", func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		values.Store(r.PathValue("key"), value)
	})
	server := http.Server{Addr: os.Args[1], ConnState: func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			keep(os.Args[2])
		}
	}}
	log.Fatal(server.ListenAndServe())
}

// keep acquires the resource of one connection.
func keep(resource string) {
	mu.Lock()
	defer mu.Unlock()
	switch resource {
	case "goroutine":
		go func() { select {} }()
	case "descriptor":
		f, _ := os.Open(".")
		files = append(files, f)
	case "most":
		// One goroutine of the early rounds ends, which must not excuse the others.
		_, visited := values.Load("visit")
		ends := visited && workers == 0
		if ends {
			workers++
		}
		go func() {
			if ends {
				time.Sleep(time.Minute)
				return
			}
			select {}
		}()
	case "timer":
		go func() { select {} }()
		time.AfterFunc(time.Minute, func() { keep(resource) })
	case "session":
		go time.Sleep(5 * time.Minute)
	case "worker":
		// Each round of clients needs one more worker, until the pool is full.
		if _, visited := values.Load("visit"); visited && workers < 6 {
			workers++
			go func() { select {} }()
		}
	}
}
