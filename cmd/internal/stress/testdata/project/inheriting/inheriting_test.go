// Package inheriting has tests that depend on the environment of `go test`.
package inheriting

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

var (
	mode   = os.Getenv("MODE")
	linked string
)

func TestFailsIfEnabled(t *testing.T) {
	if os.Getenv("INTEGRATION") == "" || os.Getenv("DISABLED") != "" {
		t.Skip()
	}
	if mode == "Strict-7" {
		t.Run(mode, func(t *testing.T) { t.Fatal("refused", os.Getenv("API_TOKEN")) })
	}
}

func TestSeesAll(t *testing.T) {
	os.Unsetenv("INTEGRATION")
	all := os.Environ()
	_, offset := time.Now().Zone()
	_, err := os.Stat(filepath.Join(os.Getenv("HOME"), "profile"))
	if !slices.Contains(all, "UNREAD=Unread-7") || slices.Contains(all, "INTEGRATION=1") {
		t.Fatal(all)
	}
	if linked != "a b" || offset == 0 || err != nil || !testing.Short() {
		t.Fatal(linked, offset, err, testing.Short())
	}
}
