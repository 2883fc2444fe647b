package lint_test

import (
	"maps"
	"path"
	"slices"
	"testing"
)

// exemptPackages lists the packages that are exempt from the determinism check. A run must be
// reproducible, so it must not depend on the wall clock, goroutine scheduling, unseeded randomness
// or map order. The check covers the non-test files of all other packages in the module.
var exemptPackages = []struct{ pkg, why string }{
	{pkg: "world/real", why: "implements the real runtime"},
	{pkg: "system/server/...", why: "serves real clients from a real node"},
	{pkg: "system/client/...", why: "used by real applications"},
	{pkg: "cmd/...", why: "commands run outside the simulation"},
	{pkg: "harness/search/...", why: "distributes runs across CPUs but is not part of one"},
	{pkg: "harness/nightly/...", why: "schedules runs but is not part of one"},
	{pkg: "harness/results", why: "reads the files of finished runs"},
	{pkg: "servers/...", why: "manages real processes"},
	{pkg: "harness/internal/...", why: "performs runs but is not part of one"},
	{pkg: "internal/sandbox", why: "manages real processes"},
	{pkg: "internal/disktest", why: "used only by tests"},
	{pkg: "cluster/ordealkv", why: "manages real processes"},
	{pkg: "cluster/daemon/...", why: "runs real clusters"},
	{pkg: "cluster/simtest/runner/...", why: "distributes runs across processes but is not part of one"},
	{pkg: "cmd/internal/serve", why: "displays finished runs"},
	{pkg: "internal/socket", why: "wraps real connections"},
	{pkg: "internal/secure", why: "certificates are only used on real connections"},
	{pkg: "internal/kv/engine/osmem", why: "manages the memory of a real process"},
	{pkg: "internal/load", why: "measures real clusters"},
	{pkg: "internal/delve", why: "controls a debugger while the simulation stands still"},
	{pkg: "internal/failpoint", why: "runs at build time"},
	{pkg: "simproc/...", why: "connects real processes to a run"},
	{pkg: "internal/browsertest", why: "used only by tests"},
	{pkg: "internal/testutil", why: "used only by tests"},
	{pkg: "cluster/clustertest", why: "used only by tests"},
	{pkg: "internal/kv/proto/...", why: "generated code starts no background work"},
}

// exemptFiles lists exempt files, as path.Match patterns, in packages that are
// otherwise checked. An entry that suppresses no violation must be removed.
var exemptFiles = []struct{ files, why string }{
	{files: "cluster/live/remote.go", why: "queries a real cluster"},
	{files: "cluster/single_node.go", why: "exposes the state of a real node"},
	{files: "internal/kv/engine/reclaim_real.go", why: "compacts a real disk in the background"},
	{files: "internal/kv/engine/blobs_real.go", why: "repairs a real disk in the background"},
	{files: "internal/kv/engine/read_timer.go", why: "measures the reads of a real disk"},
	{files: "internal/kv/engine/space.go", why: "delays the compactions of a real disk"},
	{files: "internal/kv/engine/compactions.go", why: "delays the compactions of a real disk"},
	{files: "checker/parallel.go", why: "checks the histories of finished runs in parallel"},
	{files: "harness/wall.go", why: "executes runs in real time and measures the duration of simulated ones"},
	{files: "harness/runs/runner.go", why: "waits for a run or a signal but is not part of the run"},
}

var bannedImports = map[string]string{
	"crypto/rand":  "use the seeded source of world.Env or Proc",
	"hash/maphash": "its seeds differ between processes; use xxhash",
	"math/rand":    "use math/rand/v2 with a source derived from the seed",
	"net":          "send messages through package world",
	"net/http":     "send messages through package world",
	"os/exec":      "processes are not simulated",
	"os/signal":    "signals are not simulated",
	"sync":         "actors run one at a time; if other goroutines call this package, name them in a trailing " + syncDirective + " comment",
	"sync/atomic":  "actors run one at a time; if other goroutines call this package, name them in a trailing " + syncDirective + " comment",
}

// bannedFunctions maps qualified function names to the reason or the alternative.
var bannedFunctions = map[string]string{
	"context.WithDeadline":      "it sets a timer on the wall clock",
	"context.WithDeadlineCause": "it sets a timer on the wall clock",
	"context.WithTimeout":       "it sets a timer on the wall clock",
	"context.WithTimeoutCause":  "it sets a timer on the wall clock",
	"context.AfterFunc":         "it starts a goroutine",
	"time.After":                "set a timer in Effects, or use Proc.Sleep",
	"time.AfterFunc":            "set a timer in Effects, or use Proc.Sleep",
	"time.NewTicker":            "set a timer in Effects, or use Proc.Sleep",
	"time.NewTimer":             "set a timer in Effects, or use Proc.Sleep",
	"time.Now":                  "use the time passed to Step, or Proc.Now",
	"time.Since":                "use the time passed to Step, or Proc.Now",
	"time.Sleep":                "set a timer in Effects, or use Proc.Sleep",
	"time.Tick":                 "set a timer in Effects, or use Proc.Sleep",
	"time.Until":                "use the time passed to Step, or Proc.Now",
}

// TestSimulatedCodeIsDeterministic checks that simulated packages use no source of nondeterminism
// outside the exempt files, and that every exemption is still needed.
func TestSimulatedCodeIsDeterministic(t *testing.T) {
	t.Parallel()
	repo := loadTypes(t)
	usedExemptions := make(map[string]bool)
	for _, dir := range slices.Sorted(maps.Keys(repo.packages)) {
		pkg := repo.packages[dir]
		if isExempt(dir) {
			continue
		}
		for _, file := range pkg.files {
			for _, found := range findViolations(repo.fset, pkg.info, file.syntax) {
				pattern := exemptionFor(file.path)
				usedExemptions[pattern] = true
				if pattern == "" {
					t.Errorf("%s: %s", found.pos, found.text)
				}
			}
		}
	}
	for _, row := range exemptFiles {
		if !usedExemptions[row.files] {
			t.Errorf("%s suppresses no violation: remove it from the exempt files", row.files)
		}
	}
}

func isExempt(pkg string) bool {
	for _, row := range exemptPackages {
		if matches(row.pkg, pkg) {
			return true
		}
	}
	return false
}

// exemptionFor returns the pattern that exempts file, or "".
func exemptionFor(file string) string {
	for _, row := range exemptFiles {
		if ok, err := path.Match(row.files, file); err != nil {
			panic(err)
		} else if ok {
			return row.files
		}
	}
	return ""
}
