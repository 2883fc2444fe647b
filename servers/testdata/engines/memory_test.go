package engines

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	// memoryFactorMax bounds the ratio of a server's peak memory under Ordeal to that without it.
	memoryFactorMax = 2
	// pollInterval is the time between two readings of the peak memory, or two attempts to connect.
	pollInterval = 20 * time.Millisecond
	// startTimeout bounds the start of a server without Ordeal.
	startTimeout = time.Minute
	// gcFlag makes a server collect its garbage early. Badger's large, untouched arenas otherwise
	// postpone the first collection, so that its peak grows with each request. A run has requests
	// that are not replayed, such as scans and those that time out.
	gcFlag = "-gc-percent=5"
)

// mark is a last argument, which the servers ignore. It identifies the processes of this test.
var mark = fmt.Sprintf("test-%d-memory", os.Getpid())

// TestMemory compares the peak resident memory of a server in a run with that of the same server,
// built and started without Ordeal, which gets the operations of that run.
func TestMemory(t *testing.T) {
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) {
			bin := filepath.Join(t.TempDir(), engine)
			build := exec.Command("go", "build", "-ldflags=-s -w", "-o", bin, "./"+engine)
			build.Env = append(os.Environ(), "CGO_ENABLED=0") // as in Ordeal's builds
			if output, err := build.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, output)
			}
			for _, mode := range []string{"simulated=true", "simulated=false"} {
				for _, padding := range []string{"padding=0", "padding=32768"} {
					t.Run(mode+","+padding, func(t *testing.T) { compareMemory(t, bin, mode, padding) })
				}
			}
		})
	}
}

func compareMemory(t *testing.T, bin, mode, padding string) {
	engine := filepath.Base(bin)
	dir := outDir(t)
	with := peakMemory(t, engine, func() {
		// The search must have one run, because only one history is replayed. The rate keeps a run in
		// real time near the size of a simulated one.
		search(t, engine, dir, "-"+mode, "-set="+padding, "-check=false", "-duration=10s", "-rate=500",
			"-workload=register", "-args="+gcFlag+" "+mark, fmt.Sprint("-seed=", *firstSeed))
	})
	history := readHistory(t, filepath.Join(dir, fmt.Sprint("register-", *firstSeed), "history.jsonl"))

	data := t.TempDir()
	without := peakMemory(t, engine, func() {
		url, kill := startServer(t, bin, "-dir", data, "-"+padding)
		var clients sync.WaitGroup
		for _, operations := range history {
			clients.Go(func() { replay(t, url, operations) })
		}
		clients.Wait()
		kill()

		// Every run has a recovery and a scan too.
		url, kill = startServer(t, bin, "-dir", data, "-"+padding)
		must(t, send(http.MethodGet, url, ""))
		kill()
	})

	ratio := float64(with) / float64(without)
	t.Logf("%d MiB under Ordeal, %d MiB without it: %.2fx", with>>20, without>>20, ratio)
	if ratio > memoryFactorMax {
		t.Errorf("the server needs more than %dx its own memory under Ordeal", memoryFactorMax)
	}
}

// peakPattern captures the peak resident memory in a process's status file.
var peakPattern = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)

// peakMemory calls run, and returns the highest peak resident memory, in bytes, of the processes
// that meanwhile have the given name and mark.
func peakMemory(t *testing.T, name string, run func()) (peak int) {
	ctx, cancel := context.WithCancel(t.Context())
	var poller sync.WaitGroup
	poller.Go(func() {
		for ctx.Err() == nil {
			processes, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
			for _, process := range processes {
				peak = max(peak, peakOf(process, name))
			}
			time.Sleep(pollInterval)
		}
	})
	run()
	cancel()
	poller.Wait()
	if peak == 0 {
		t.Fatalf("found no process %s with the argument %s", name, mark)
	}
	return peak
}

// peakOf returns the peak resident memory of a process, or 0 if it does not match or has ended.
func peakOf(process, name string) int {
	args, _ := os.ReadFile(process + "/cmdline")
	program, _, _ := strings.Cut(string(args), "\x00")
	if filepath.Base(program) != name || !bytes.Contains(args, []byte(mark)) {
		return 0
	}
	status, _ := os.ReadFile(process + "/status")
	match := peakPattern.FindSubmatch(status)
	if match == nil {
		return 0
	}
	kib, _ := strconv.Atoi(string(match[1])) // the group has only digits
	return kib << 10
}

// startServer starts a server, and waits until it accepts connections. It returns the URL of its
// keys, and a function that kills it.
func startServer(t *testing.T, bin string, args ...string) (url string, kill func()) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	address := listener.Addr().String()
	must(t, listener.Close())

	server := exec.CommandContext(t.Context(), bin, append(args, "-listen", address, gcFlag, mark)...)
	must(t, server.Start())
	kill = func() {
		time.Sleep(5 * pollInterval) // lets peakMemory see the final peak
		must(t, server.Process.Kill())
		_ = server.Wait() // reports the kill
	}
	for began := time.Now(); ; time.Sleep(pollInterval) {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			must(t, conn.Close())
			return "http://" + address + "/keys", kill
		}
		if time.Since(began) > startTimeout {
			t.Fatalf("the server did not start: %v", err)
		}
	}
}

// operation holds the fields of a history's line that replay needs.
type operation struct {
	Client                    int
	Kind, Key, Value, Outcome string
	Swapped                   bool
}

// readHistory returns the successful operations of a history by client.
func readHistory(t *testing.T, path string) map[int][]operation {
	text, err := os.ReadFile(path)
	must(t, err)
	history := map[int][]operation{}
	for line := range bytes.Lines(text) {
		var op operation
		must(t, json.Unmarshal(line, &op))
		if op.Outcome == "ok" {
			history[op.Client] = append(history[op.Client], op)
		}
	}
	return history
}

// replay sends operations one at a time. A compare-and-swap becomes a put if it swapped, and
// otherwise a get, so that the amount of data does not depend on the order of the clients.
func replay(t *testing.T, url string, operations []operation) {
	for _, op := range operations {
		method := http.MethodGet
		switch {
		case op.Kind == "put" || op.Swapped:
			method = http.MethodPut
		case op.Kind == "delete":
			method = http.MethodDelete
		}
		if err := send(method, url+"/"+hex.EncodeToString([]byte(op.Key)), expand(op.Value)); err != nil {
			t.Error(err)
			return
		}
	}
}

// expand returns the value that a client has sent. A history abbreviates a padded value to its tag, a "+" and
// the length of the padding, which repeats the tag.
func expand(value string) string {
	tag, length, _ := strings.Cut(value, "+")
	n, err := strconv.Atoi(length)
	if err != nil {
		return value
	}
	return tag + "+" + strings.Repeat(tag, n/len(tag)+1)[:n]
}

// client keeps a connection for each of a run's clients.
var client = http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100}}

func send(method, url, body string) error {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, response.Body)
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNotFound {
		err = fmt.Errorf("%s %s: %s", method, url, response.Status)
	}
	return errors.Join(err, response.Body.Close())
}
