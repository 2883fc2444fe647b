// Busy exercises likely sources of nondeterminism: maps, selects, timers, locks, randomness,
// allocation, HTTP and files.
package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"time"
)

func main() {
	var mu sync.Mutex
	counts := make(map[string]int)
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		counts[r.URL.Path]++
		time.Sleep(time.Millisecond) // others wait for the lock
		check(json.NewEncoder(w).Encode(counts))
	})
	listener, err := net.Listen("tcp", ":80")
	check(err)
	go func() { check(http.Serve(listener, nil)) }()

	results, done := make(chan string), make(chan struct{})
	var clients sync.WaitGroup
	for client := range 8 {
		clients.Go(func() {
			for range 20 {
				response, err := http.Get(fmt.Sprintf("http://10.0.0.1/%s", rand.Text()[:2]))
				check(err)
				var all map[string]int
				check(json.NewDecoder(response.Body).Decode(&all))
				check(response.Body.Close())
				for path := range all { // pick an arbitrary key
					results <- fmt.Sprint(client, path)
					break
				}
			}
		})
	}
	clients.Go(churn)
	go func() { clients.Wait(); close(done) }()
	file, err := os.Create("results")
	check(err)
	for tick := time.NewTicker(3 * time.Millisecond); ; {
		select {
		case text := <-results:
			_, err = fmt.Fprintln(file, text)
			check(err)
		case <-tick.C:
			check(file.Sync())
		case <-done:
			return
		}
	}
}

// churn keeps many files open and constantly replaces them.
func churn() {
	var files [30]*os.File
	for i := range 1000 {
		f := &files[rand.Text()[0]%30]
		if *f != nil {
			check((*f).Close())
			check(os.Remove((*f).Name()))
		}
		var err error
		*f, err = os.Create(fmt.Sprint("file", i))
		check(err)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
