//go:build linux && (amd64 || arm64)

package disk

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func init() {
	// It is told a seed, does what that says, and prints it.
	victims["random"] = func() {
		say("ready")
		var seed uint64
		_, err := fmt.Scanln(&seed)
		must(err)
		r := rand.New(rand.NewPCG(seed, 0))
		for range 2 + r.IntN(12) {
			say(randomChange(r))
		}
		say("done")
	}
}

// randomChange changes one of three files, and says how.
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
		// A file that did not change at all is no reason for ext4 to write its journal.
		must(f.Chmod(0o700))
		must(f.Chmod(0o600))
		must(f.Sync())
		return "sync " + name
	case 7:
		// What becomes of a file that takes the name of another without a sync depends on how fast the machine is.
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

// Whatever a process does, a simulated power loss leaves what ext4 leaves.
func TestRandomChangesEndAsOnExt4(t *testing.T) {
	t.Parallel()
	strong, strongDir := newStrong(t)
	if strong == nil {
		return
	}
	simulated, simulatedDir := newDisk(t)
	for seed := range 6 {
		// ext4 may always write earlier than it must, so it has several tries. It seldom needs them.
		for try := 1; ; try++ {
			want, did := strong.random(t, strongDir, seed)
			got, _ := simulated.random(t, simulatedDir, seed)
			if try == 5 {
				require.Equal(t, want, got, "seed %d\n%s", seed, did)
			}
			if fmt.Sprint(want) == fmt.Sprint(got) {
				break
			}
		}
	}
}

// random returns what is left of what a seed did, and what that was.
func (d *Disk) random(t *testing.T, dir string, seed int) (left files, did string) {
	require.NoError(t, d.Wipe())
	syncAll(t, dir)
	p := begin(t, d, "random")
	p.until("ready")
	fmt.Fprintln(p.in, seed)
	for p.lines.Scan() && p.lines.Text() != "done" {
		did += p.lines.Text() + "\n"
	}
	p.losePower()
	return list(t, dir), did
}

// newStrong returns a disk that is ext4, or nil if it did so in another process, which has mounts of its own.
func newStrong(t *testing.T) (d *Disk, dir string) {
	t.Helper()
	if !hasOwnMounts(t) {
		return nil, ""
	}
	dir = filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.Mkdir(dir, 0o700))
	d, err := NewStrong(dir, 32<<20)
	if err != nil {
		t.Skip("this machine does not let us mount: ", err)
	}
	t.Cleanup(func() {
		require.NoError(t, d.Close())
		require.Empty(t, list(t, dir))
		require.NoFileExists(t, dir+".ext4")
	})
	return d, dir
}
