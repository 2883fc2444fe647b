// Greet runs an HTTP server or, given a URL, sends five requests. Given "-", it sends one request
// to its standard output, and copies its standard input to its standard error. Given "spin", it
// never ends its turn, and given "block", it waits in the kernel. Given "allocate", it reports
// which allocations were paused for long.
package main

import (
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"
)

func main() {
	if len(os.Args) == 1 {
		http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, "hello ", r.RemoteAddr, " ", rand.Int())
		})
		http.HandleFunc("/save", save)
		fmt.Println(http.ListenAndServe(":80", nil))
		return
	}
	if os.Args[1] == "spin" || os.Args[1] == "block" {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGQUIT) // must not prevent the dump
	}
	for os.Args[1] == "block" {
		syscall.RawSyscall6(syscall.SYS_PPOLL, 0, 0, 0, 0, 0, 0)
	}
	for os.Args[1] == "spin" { // simulated time passes only while all goroutines are blocked
	}
	if os.Args[1] == "allocate" {
		time.NewTicker(time.Since(time.Now())).Stop() // panics unless the duration is positive
		for began := time.Now(); time.Since(began) < 10*time.Millisecond; {
			runtime.Gosched()
		}
		conn, _ := net.ListenPacket("udp", ":1")
		for range 2 { // time must pass while one reader waits for the lock that the other holds
			go conn.ReadFrom(make([]byte, 1))
		}
		fmt.Println("overtaken at a lock:", isOvertaken(lockAndUnlock), "at a channel:", isOvertaken(sendAndReceive))
		fmt.Println("often:", pausesLong(time.Millisecond), "rarely:", pausesLong(time.Second))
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

var sink *[64]byte

// pausesLong allocates at the given interval, and reports whether an allocation other than the
// first took more than 3 ms.
func pausesLong(interval time.Duration) (long bool) {
	for i := range 100 {
		began := time.Now()
		sink = new([64]byte)
		long = long || i > 0 && time.Since(began) > 3*time.Millisecond
		time.Sleep(interval)
	}
	return long
}

// save writes temporary files, which remain if the process is killed. It responds with the number
// of allocations, which reveals almost any difference between two runs, and with the time of a
// garbage collection.
func save(w http.ResponseWriter, _ *http.Request) {
	fmt.Println("saving")
	for _, dir := range []string{os.TempDir(), os.Getenv("HOME")} {
		f, err := os.CreateTemp(dir, "greet")
		if err != nil {
			panic(err)
		}
		defer os.Remove(f.Name())
		_, err = f.WriteString("hello")
		fmt.Fprintln(w, errors.Join(err, f.Sync(), f.Close()))
	}
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	fmt.Fprint(w, "allocations: ", stats.Mallocs, ", last collection: ", stats.LastGC)
}

var (
	mutex   sync.Mutex
	channel = make(chan bool, 1)
)

func lockAndUnlock() {
	mutex.Lock()
	defer mutex.Unlock()
}

func sendAndReceive() {
	channel <- true
	<-channel
}

// isOvertaken reports whether a function that neither blocks nor allocates ever takes as long as a
// request.
func isOvertaken(f func()) bool {
	for range 500 {
		began := time.Now()
		f()
		if time.Since(began) > 3*time.Millisecond {
			return true
		}
		time.Sleep(100 * time.Millisecond)
	}
	return false
}
