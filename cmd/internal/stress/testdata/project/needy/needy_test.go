// Package needy has tests that pass with `go test`, but not alone or not with virtual paths.
package needy

import (
	_ "embed"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

var steps int32

func TestUnrelated(t *testing.T) {}

func TestPrepare(t *testing.T) { os.Setenv("PREPARED", "yes") }

func TestUse(t *testing.T) {
	if os.Getenv("PREPARED") == "" {
		t.Fatal("not prepared")
	}
	atomic.AddInt32(&steps, 1)
}

func TestFinish(t *testing.T) {
	if steps == 0 {
		panic("not used")
	}
}

func TestRelativePath(t *testing.T) {
	dir, _ := os.Getwd()
	path, _ := filepath.Rel(dir, t.TempDir())
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
}

//go:embed needy_test.go
var source string

func TestEmbeddedSource(t *testing.T) {
	if text, _ := os.ReadFile("needy_test.go"); !strings.Contains(source, string(text)) {
		t.Fatal(source)
	}
}
