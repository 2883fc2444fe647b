// Greet runs an HTTP server or, given a URL, sends five requests. Given "-", it sends one request
// to its standard output, and copies its standard input to its standard error.
package main

import (
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"os"
	"time"
)

func main() {
	if len(os.Args) == 1 {
		http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "hello ", r.RemoteAddr, " ", rand.Int()) })
		fmt.Println(http.ListenAndServe(":80", nil))
		return
	}
	if os.Args[1] == "-" {
		fmt.Print("GET / HTTP/1.0\r\n\r\n")
		_, _ = io.Copy(os.Stderr, os.Stdin)
		return
	}
	client := http.Client{Timeout: time.Second}
	for range 5 {
		if r, err := client.Get(os.Args[1]); err != nil {
			fmt.Println(time.Now().UTC(), err)
		} else {
			b, err := io.ReadAll(r.Body)
			fmt.Println(time.Now().UTC(), string(b), err)
		}
		time.Sleep(time.Second)
	}
}
