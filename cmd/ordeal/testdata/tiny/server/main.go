//go:build tiny && cgo

// Command tiny is a durable key-value server of one node. It compiles only if go.work, the replace
// directive, the build tag and cgo all apply, and starts only with an intact configuration file.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"sync"

	_ "replaced"
	_ "used"
)

// A test gives the server a quirk by adding a file that sets these hooks.
var (
	onStart   = func() {}
	onRequest = func(http.ResponseWriter, *http.Request) {}
)

var mu sync.Mutex

func main() {
	if name, err := os.ReadFile("conf/name"); string(name) != "n1" && string(name) != "n2" {
		log.Fatalf("damaged file: %q, %v", name, err)
	}
	onStart()
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(serve)))
}

func serve(w http.ResponseWriter, r *http.Request) {
	onRequest(w, r)
	key := "key-" + r.URL.Path[1:]
	value, err := io.ReadAll(r.Body)
	mu.Lock()
	defer mu.Unlock()
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
	} else if r.Method != http.MethodGet {
		must(os.WriteFile("new", value, 0o644))
		syncFile("new")
		must(os.Rename("new", key))
		syncFile(".")
	} else if value, _ := os.ReadFile(key); len(value) == 0 {
		w.WriteHeader(http.StatusNotFound)
	} else {
		syncFile(".")
		w.Write(value)
	}
}

func syncFile(name string) {
	f, err := os.Open(name)
	must(err)
	must(f.Sync())
	f.Close()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
