package main

import (
	"os"
	"testing"

	"example.com/raftd/server"

	"ordeal/servers"
	"ordeal/servers/adapters/adaptertest"
)

// TestMain lets the adapter start the test binary as a server.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		server.Main(os.Args[2:])
	}
	os.Exit(m.Run())
}

// TestAdapter tests each call on loopback, with unusual values, paused and killed servers, and
// refused connections.
func TestAdapter(t *testing.T) { adaptertest.Run(t, adapter{}, servers.Settings{}) }
