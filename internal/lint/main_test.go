package lint_test

import (
	"flag"
	"log"
	"os"
	"testing"
)

// TestMain runs the tests in the root of the repository.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	// go test does not see that change of directory, so it would look for the inputs of the tests in the
	// wrong place, and report a cached pass after any edit. Without a log of inputs, it caches nothing.
	flag.Parse()
	if err := flag.Set("test.testlogfile", ""); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
