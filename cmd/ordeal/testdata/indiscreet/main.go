// Command indiscreet is a server that repeats its configuration and its requests in its logs, its errors
// and a value that was never written.
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"sync"
)

// correctRequests is the number of requests after which reads return the configuration.
const correctRequests = 12

func main() {
	file, err := os.ReadFile("server.conf")
	if err != nil {
		log.Fatal(err)
	}
	config := fmt.Sprintf("%q %s %s %s", os.Args[2:], os.Getenv("ONE"), os.Getenv("TWO"), file)
	log.Print("error: ", config, os.WriteFile("own.log", []byte(config), 0o644))

	var mu sync.Mutex
	values := map[string][]byte{}
	requests := 0
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		requests++
		echo := fmt.Sprint(r.URL, " ", r.URL.Query().Encode(), " ", r.Header, " ", config)
		log.Print("warning: ", echo)
		switch {
		case r.Header.Get("X-Two") != os.Getenv("TWO") || requests%5 == 0:
			http.Error(w, echo, http.StatusServiceUnavailable)
		case r.Method == http.MethodPut:
			values[r.URL.Path] = body
		case requests > correctRequests:
			fmt.Fprint(w, config)
		case values[r.URL.Path] == nil:
			w.WriteHeader(http.StatusNotFound)
		default:
			_, _ = w.Write(values[r.URL.Path])
		}
	})))
}
