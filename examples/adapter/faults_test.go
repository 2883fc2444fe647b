//go:build long && linux

package main

import (
	"testing"

	"ordeal/servers/ordealtest"
)

// TestFaults tests raftd as its ordeal.yaml describes it, with one subtest per seed.
func TestFaults(t *testing.T) { ordealtest.Run(t, "../raftd/ordeal.yaml", 10) }
