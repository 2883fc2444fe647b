// Package engines tests Ordeal with correct servers on common storage engines. Any failure is a bug
// of Ordeal, unless it can be traced to the engine's source. In that case, add a known failure to the
// server's ordeal.yaml, and an entry to docs/findings.md.
//
// The engines use features that small test programs do not: assembly, memory mappings, and sparse files
// of gigabytes. Badger writes through mappings, which a power loss in real time cannot undo, so only
// simulated runs test its durability.
package engines

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

var (
	ordeal    = flag.String("ordeal", "", "`path` of the ordeal executable; by default, it is built")
	firstSeed = flag.Int("seed", 1, "first `seed` of the searches")
	simulated = flag.Int("simulated", 200, "`number` of runs of each server in simulated time")
	realTime  = flag.Int("real", 10, "`number` of runs of each server in real time")
)

// engines lists the directories of the servers.
var engines = []string{"badger", "bbolt", "pebble"}

const (
	// root is the directory of Ordeal's module.
	root = "../../.."
	// out receives the runs, and keeps those that fail.
	out = root + "/out/engines"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *ordeal == "" {
		*ordeal = root + "/out/bin/ordeal"
		build := exec.Command("go", "-C", root, "build", "-o", "out/bin/ordeal", "./cmd/ordeal")
		if output, err := build.CombinedOutput(); err != nil {
			log.Fatalf("build ordeal: %v\n%s", err, output)
		}
	}
	m.Run()
}

// search runs `ordeal test`, by default under all faults, and returns its output. It ends the test
// unless every run passes or has a known failure.
func search(t *testing.T, engine, dir string, flags ...string) []byte {
	t.Helper()
	args := []string{"test", "./" + engine, "-shrink=0", "-out=" + dir}
	output, err := exec.CommandContext(t.Context(), *ordeal, slices.Concat(args, flags)...).CombinedOutput()
	if err != nil {
		t.Fatalf("ordeal test: %v\n%s", err, output)
	}
	return output
}

// outDir returns the absolute path of an empty directory for the test's runs.
func outDir(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join(out, t.Name()))
	must(t, err)
	must(t, os.RemoveAll(dir))
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// reachedPattern matches the line of a search for a state under "reached" in ordeal.yaml.
var reachedPattern = regexp.MustCompile(`(?m)^engine (.*): (\d+) of \d+ runs`)

// TestSimulated also requires that the runs reach each engine's flushes, compactions or growth.
func TestSimulated(t *testing.T) {
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) {
			output := search(t, engine, outDir(t), "-simulated", "-keep=0", "-v",
				fmt.Sprint("-seed=", *firstSeed), fmt.Sprint("-seeds=", *simulated))
			t.Logf("%s", output)
			states := reachedPattern.FindAllSubmatch(output, -1)
			if len(states) == 0 {
				t.Error("the output lists no state of the engine")
			}
			for _, state := range states {
				if string(state[2]) == "0" {
					t.Errorf("no run reached the state %q: increase the padding", state[1])
				}
			}
		})
	}
}

// TestDiskErrors fails syncs and fills the disk, between restarts and power losses. Random schedules
// do that far less often.
func TestDiskErrors(t *testing.T) {
	for _, engine := range engines {
		for mode, runs := range map[string]int{"simulated=true": *simulated, "simulated=false": *realTime} {
			t.Run(engine+"/"+mode, func(t *testing.T) {
				t.Logf("%s", search(t, engine, outDir(t), "-"+mode, "-keep=0", "-schedule=disk-errors.txt",
					fmt.Sprint("-seed=", *firstSeed), fmt.Sprint("-seeds=", runs)))
			})
		}
	}
}

func TestRealTime(t *testing.T) {
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) {
			t.Logf("%s", search(t, engine, outDir(t), "-simulated=false", "-keep=0",
				fmt.Sprint("-seed=", *firstSeed), fmt.Sprint("-seeds=", *realTime)))
		})
	}
}
