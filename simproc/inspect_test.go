//go:build linux

package simproc

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// wiretap is a Tap that keeps the data that dialers send, and counts arrivals.
type wiretap struct {
	requests bytes.Buffer
	arrived  int
}

func (w *wiretap) Sent(p Packet) {
	if p.FromDialer {
		w.requests.Write(p.Data)
	}
}

func (w *wiretap) Arrived(uint64, time.Duration) { w.arrived++ }

// checkInspection checks that taps and dumps of goroutines see the run, and do not change it.
func checkInspection(t *testing.T, program string) {
	dir := t.TempDir()
	run := func(tap Tap, inspect func(server *Node)) uint64 {
		w, err := New(Config{Seed: 3, Dir: dir, Tap: tap})
		require.NoError(t, err)
		server, client := w.AddNode("server"), w.AddNode("client")
		require.NoError(t, server.Start(Command{Path: program, Policy: Policy{PreemptOdds: 60}}))
		require.NoError(t, client.Start(Command{Path: program, Args: []string{"http://server"}}))
		for at := time.Duration(0); at < 3*time.Second; at += 100 * time.Millisecond {
			w.Before(at, func() { inspect(server) })
		}
		require.NoError(t, w.Run(4*time.Second))
		require.NoError(t, w.Close())
		return w.TraceHash()
	}
	var tap wiretap
	var dumps string
	inspected := run(&tap, func(server *Node) {
		dump, err := server.Goroutines()
		require.NoError(t, err)
		dumps += dump
	})
	require.Equal(t, run(nil, func(*Node) {}), inspected)
	require.Regexp(t, `goroutine \d+ \[IO wait[^,]*, [1-9]\d\d+ ms\]:\n`, dumps)
	require.Contains(t, dumps, "main.main()")
	require.Contains(t, tap.requests.String(), "GET / HTTP/1.1")
	require.NotContains(t, tap.requests.String(), "200 OK")
	require.Positive(t, tap.arrived)
}
