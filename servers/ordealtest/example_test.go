package ordealtest_test

import (
	"testing"

	"ordeal/servers/ordealtest"
)

func ExampleRun() {
	// In a test file, this is func TestFaults(t *testing.T).
	_ = func(t *testing.T) {
		ordealtest.Run(t, "ordeal.yaml", 10, "-nemesis=partition,kill")
	}
}
