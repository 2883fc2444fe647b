// Package ordealtest tests the server of an ordeal.yaml from `go test`:
//
//	func TestFaults(t *testing.T) { ordealtest.Run(t, "ordeal.yaml", 10) }
//
// It builds the ordeal command in the version that the caller's go.mod requires, so nothing needs to
// be installed. None of Ordeal's dependencies are linked into the test.
//
// Linking the harness instead would need the user's TestMain, because the sandbox executes the
// running program again.
package ordealtest

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"ordeal"
	"ordeal/simproc/toolchain"
)

// Run tests the system in file, whose path is relative to the test's package, with that many seeds.
// They begin at 1, or at the flag -seed. Each is a subtest, and `go test -run 'TestFaults/seed=7$'` runs any
// seed. A pattern that selects no subtest fails. flags are those of `ordeal test`, such as
// "-nemesis=partition", except for those that select the number of runs or the output.
//
// The cases in testdata/cases run first, each as a subtest such as "case=lost-write". That directory may be
// in the test's package, next to file, or both.
//
// A seed that is not OK fails its subtest, which prints the replay command and the path of the
// report below out/TESTNAME. The first failure is shrunk. A mistake in the setup ends the whole test.
// A weak seed, such as one whose faults all miss, is skipped, and the test fails if all seeds are weak.
// The first call on a machine takes a few minutes to compile, and a seed in real time takes at least
// 20 s, so `go test` may need a longer -timeout.
func Run(t *testing.T, file string, seeds int, flags ...string) {
	t.Helper()
	bin, err := executable()
	if err != nil {
		t.Fatal(err)
	}
	runSeeds(t, bin, file, seeds, flags...)
}

// executable returns the path of the ordeal command, which it builds on first use. The file stays in
// the user's cache directory, because replay commands refer to it.
var executable = sync.OnceValues(func() (string, error) {
	if bin := os.Getenv(BinVariable); bin != "" {
		return bin, nil
	}
	source, sourceErr := ordeal.SourceDir()
	cache, cacheErr := os.UserCacheDir()
	if err := cmp.Or(sourceErr, cacheErr); err != nil {
		return "", err
	}
	bin := filepath.Join(cache, "ordeal", "bin", fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(source))), "ordeal")
	o := toolchain.Options{Dir: source, Package: "./cmd/ordeal", Out: bin}
	o.Env = []string{toolchain.OwnGoFlags(), "GOWORK="}
	err := toolchain.IfChanged(o, "", func() error {
		build := exec.Command("go", "-C", o.Dir, "build", "-buildvcs=false", "-ldflags=-w", "-o", bin, o.Package)
		build.Env = append(os.Environ(), o.Env...)
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("build ordeal: %w\n%s", err, out)
		}
		return nil
	})
	return bin, err
})
