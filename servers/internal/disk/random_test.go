//go:build linux && (amd64 || arm64)

package disk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"ordeal/internal/disktest"
	"ordeal/internal/testutil"
)

func init() {
	// This program reads a seed, applies random changes and prints them.
	testPrograms["random"] = func() {
		printLine("ready")
		var seed uint64
		_, err := fmt.Scanln(&seed)
		must(err)
		r := rand.New(rand.NewPCG(seed, 0))
		for range 2 + r.IntN(12) {
			printLine(randomChange(r))
		}
		printLine("done")
	}
}

// randomChange changes one of three files and describes the change.
func randomChange(r *rand.Rand) string {
	names := []string{"a", "b", "c"}
	name := names[r.IntN(3)]
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		_, err := os.Create(name)
		must(err)
		return "create " + name
	}
	defer f.Close()
	info, err := f.Stat()
	must(err)
	at := r.Int64N(info.Size()/1000+3)*1000 + r.Int64N(5)
	switch r.IntN(9) {
	case 0, 1, 2:
		text := strings.Repeat(string(rune('A'+r.IntN(26))), 1+r.IntN(2000))
		_, err := f.WriteAt([]byte(text), at)
		must(err)
		return fmt.Sprintf("write %s from %d: %d times %s", name, at, len(text), text[:1])
	case 3:
		must(f.Truncate(at))
		return fmt.Sprintf("truncate %s to %d", name, at)
	case 4:
		must(unix.Fallocate(int(f.Fd()), 0, 0, at+1))
		return fmt.Sprintf("allocate %s up to %d", name, at+1)
	case 5, 6:
		// ext4 does not commit its journal for a sync of an unchanged file.
		must(f.Chmod(0o700))
		must(f.Chmod(0o600))
		must(f.Sync())
		return "sync " + name
	case 7:
		// The result of replacing a file without a sync depends on timing.
		if to := names[r.IntN(3)]; !exists(to) {
			must(os.Rename(name, to))
			return "rename " + name + " to " + to
		}
		return "nothing"
	default:
		must(os.Remove(name))
		return "remove " + name
	}
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// TestRandomChangesMatchExt4 checks that a simulated power loss after random changes leaves the
// same files as ext4.
func TestRandomChangesMatchExt4(t *testing.T) {
	t.Parallel()
	e := newExt4(t)
	if e == nil {
		return
	}
	d, dir := newDisk(t)
	for seed := range 6 {
		// Retry, because ext4 may occasionally write earlier than required.
		for try := 1; ; try++ {
			e.wipe()
			p := e.start("random")
			log := p.changeRandomly(seed)
			e.losePower(p)
			require.NoError(t, errors.Join(d.Close(), os.RemoveAll(dir), os.Mkdir(dir, 0o755)))
			p = startOnDisk(t, d, "random")
			p.changeRandomly(seed)
			p.losePower()
			want := readFiles(t, e.dir)
			got := readFiles(t, dir)
			if try == 5 {
				require.Equal(t, want, got, "seed %d\n%s", seed, log)
			}
			if fmt.Sprint(want) == fmt.Sprint(got) {
				break
			}
		}
	}
}

// changeRandomly makes the "random" program apply the changes of a seed, and returns its log.
func (p *process) changeRandomly(seed int) (log string) {
	p.awaitLine("ready")
	fmt.Fprintln(p.in, seed)
	for p.lines.Scan() && p.lines.Text() != "done" {
		log += p.lines.Text() + "\n"
	}
	return log
}

// TestRandomSequences compares the model with the real file system, before and after a power loss.
func TestRandomSequences(t *testing.T) {
	t.Parallel()
	losses := 0
	seeds := testutil.Seeds[uint64](25, 3000)
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s, err := disktest.Generate(seed, t.TempDir())
			require.NoError(t, err)
			t.Log(s)
			d, dir := newDisk(t)
			d.undo.strict = seed%2 == 1
			if seed%3 == 1 {
				d.KeepPart()
			}
			p := runScripts(s.Scripts, func(script string) *process { return startOnDisk(t, d, "script", script) })
			require.NoError(t, s.CheckComplete(dir))
			loss := p.losePower()
			require.NoError(t, s.CheckPermitted(dir))
			if s.CheckComplete(dir) != nil {
				require.NotZero(t, loss.Count(), "the loss is reported")
				losses++
			}
		})
	}
	require.Greater(t, losses, int(seeds/4), "too few sequences lose anything")
}

// TestExt4IsPermitted checks the rules by which TestRandomSequences judges a power loss against
// real ext4.
func TestExt4IsPermitted(t *testing.T) {
	t.Parallel()
	e := newExt4(t)
	if e == nil {
		return
	}
	for seed := range testutil.Seeds[uint64](2, 300) {
		s, err := disktest.Generate(seed, t.TempDir())
		require.NoError(t, err)
		e.wipe()
		e.losePower(runScripts(s.Scripts, func(script string) *process { return e.start("script", script) }))
		require.NoError(t, s.CheckPermitted(e.dir), "seed %d\n%v", seed, s)
	}
}
