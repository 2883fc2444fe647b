package main

import (
	"os"
	"testing"

	"ordeal/harness/adapters/adaptertest"
	"ordeal/harness/process"
)

// TestMain lets the test's own program be a server.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		serve(os.Args[2:])
	}
	os.Exit(m.Run())
}

// TestAdapter tries each call on plain loopback: odd values, paused and killed servers, refused connections.
func TestAdapter(t *testing.T) { adaptertest.Run(t, adapter{}, process.Settings{}) }
