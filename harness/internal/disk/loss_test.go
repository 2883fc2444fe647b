//go:build linux && (amd64 || arm64)

package disk

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// losses are what a process does before the power goes, and what is there afterwards: names of files with their
// content, and of folders, which end with a slash. ext4 itself may do as in unlucky.
var losses = []struct {
	name    string
	do      func()
	left    map[string]string
	unlucky map[string]string
}{
	{"appended", func() {
		f := create("f", "durable")
		write(f, " and not")
	}, files{"f": "durable"}, nil},

	{"overwritten", func() {
		f := create("f", strings.Repeat("a", 3*pageSize))
		_, err := f.WriteAt([]byte("bbb"), 2*pageSize-1)
		must(err)
	}, files{"f": strings.Repeat("a", 3*pageSize)}, nil},

	{"overwritten and synced", func() {
		f := create("f", strings.Repeat("a", 5))
		_, err := f.WriteAt([]byte("bb"), 1)
		must(err)
		must(unix.Fdatasync(int(f.Fd())))
		_, err = f.WriteAt([]byte("cc"), 0)
		must(err)
	}, files{"f": "abbaa"}, nil},

	{"written in pieces", func() {
		f := create("f", "0123456789")
		_, err := f.Seek(2, 0)
		must(err)
		_, err = unix.Writev(int(f.Fd()), [][]byte{[]byte("aa"), []byte("bb")})
		must(err)
		_, err = unix.Pwritev(int(f.Fd()), [][]byte{[]byte("c"), []byte("d")}, 8)
		must(err)
	}, files{"f": "0123456789"}, nil},

	{"cut", func() {
		f := create("f", strings.Repeat("a", 2*pageSize)+"b")
		must(f.Truncate(7))
		write(f, "more")
	}, files{"f": strings.Repeat("a", 2*pageSize) + "b"}, nil},

	{"cut by its name", func() {
		create("f", "durable")
		must(os.Truncate("f", 3))
	}, files{"f": "durable"}, nil},

	{"cut when opened", func() {
		create("f", "durable")
		f, err := os.Create("f")
		must(err)
		write(f, "not")
	}, files{"f": "durable"}, nil},

	{"cut, and then the journal was written", func() {
		f := create("f", "durable")
		must(f.Truncate(3))
		create("other", "")
		_, err := f.WriteAt([]byte("D"), 0)
		must(err)
	}, files{"f": "dur", "other": ""}, nil},

	// Where the file ends now, ext4 writes the page first.
	{"cut and changed, and then the journal was written", func() {
		f := create("f", strings.Repeat("a", pageSize)+"durable")
		must(f.Truncate(pageSize + 3))
		_, err := f.WriteAt([]byte("not"), 0)
		must(err)
		_, err = f.WriteAt([]byte("D"), pageSize)
		must(err)
		create("other", "")
	}, files{"f": strings.Repeat("a", pageSize) + "Dur", "other": ""}, nil},

	{"preallocated", func() {
		f := create("f", "")
		must(unix.Fallocate(int(f.Fd()), 0, 0, 3*pageSize))
		must(f.Sync())
		_, err := f.WriteAt([]byte("durable"), 0)
		must(err)
		must(f.Sync())
		_, err = f.WriteAt([]byte("not"), pageSize)
		must(err)
	}, files{"f": "durable" + strings.Repeat("\x00", 3*pageSize-7)}, nil},

	{"made longer, and then the journal was written", func() {
		f := create("f", "ab")
		must(f.Truncate(4))
		write(f, "cd")
		create("other", "")
	}, files{"f": "abcd", "other": ""}, nil},

	{"written by a copy of the descriptor", func() {
		f := create("f", "durable")
		for _, copied := range []func() (int, error){
			func() (int, error) { return unix.Dup(int(f.Fd())) },
			func() (int, error) { return unix.FcntlInt(f.Fd(), unix.F_DUPFD, 3) },
			func() (int, error) { return 1, unix.Dup2(int(f.Fd()), 1) },
		} {
			saved, err := unix.FcntlInt(1, unix.F_DUPFD_CLOEXEC, 100)
			must(err)
			fd, err := copied()
			must(err)
			_, err = unix.Write(fd, []byte("not"))
			must(err)
			must(unix.Dup2(saved, 1))
		}
	}, files{"f": "durable"}, nil},

	{"written with O_SYNC", func() {
		f, err := os.OpenFile("f", os.O_CREATE|os.O_RDWR|os.O_SYNC, 0o600)
		must(err)
		write(f, "durable")
		write(f, " too")
	}, files{"f": "durable too"}, nil},

	{"synced by another descriptor, that only reads", func() {
		f, err := os.Create("f")
		must(err)
		write(f, "durable")
		other, err := os.Open("f")
		must(err)
		must(other.Sync())
		write(f, " and not")
	}, files{"f": "durable"}, nil},

	{"everything synced", func() {
		f, err := os.Create("f")
		must(err)
		write(f, "durable")
		unix.Sync()
	}, files{"f": "durable"}, nil},

	{"written through memory and synced", func() {
		f, err := os.Create("f")
		must(err)
		must(f.Truncate(3))
		b, err := unix.Mmap(int(f.Fd()), 0, 3, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		must(err)
		copy(b, "abc")
		must(unix.Msync(b, unix.MS_SYNC))
	}, files{"f": "abc"}, nil},

	{"ranges synced, which makes nothing durable", func() {
		f := create("f", "durable")
		write(f, " and not")
		must(unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE|unix.SYNC_FILE_RANGE_WAIT_AFTER))
	}, files{"f": "durable"}, nil},

	{"names made", func() {
		create("f", "")
		must(os.MkdirAll("a/b", 0o700))
		must(os.Symlink("f", "a/link"))
		must(os.Link("f", "a/b/g"))
		must(os.WriteFile("a/h", []byte("not"), 0o600))
	}, files{"f": ""}, nil},

	{"names made, and then the journal was written", func() {
		must(os.MkdirAll("a/b", 0o700))
		must(os.WriteFile("a/h", []byte("not"), 0o600))
		create("f", "")
	}, files{"a/": "", "a/b/": "", "a/h": "", "f": ""}, nil},

	{"names taken away", func() {
		must(os.Mkdir("a", 0o700))
		must(os.Symlink("f", "link"))
		create("f", "durable")
		write(create("g", "durable"), " and not")
		must(os.Remove("a"))
		must(os.Remove("link"))
		must(os.Remove("f"))
		must(os.Remove("g"))
	}, files{"a/": "", "link": "durable", "f": "durable", "g": "durable"}, nil},

	{"renamed", func() {
		must(os.Mkdir("a", 0o700))
		create("f", "durable")
		must(os.Rename("f", "a/g"))
		must(os.Rename("a", "b"))
	}, files{"a/": "", "f": "durable"}, nil},

	{"replaced", func() {
		create("f", "old")
		create("tmp", "new")
		must(os.Rename("tmp", "f"))
	}, files{"f": "old", "tmp": "new"}, nil},

	// ext4 begins to write the content first. If the power goes at once, zeros may be left.
	{"replaced without a sync, and then the journal was written", func() {
		create("f", "old")
		must(os.WriteFile("tmp", []byte("new"), 0o600))
		must(os.Rename("tmp", "f"))
		create("other", "")
	}, files{"f": "new", "other": ""}, files{"f": "\x00\x00\x00", "other": ""}},

	{"removed though nobody may read it", func() {
		create("f", "x")
		must(os.Chmod("f", 0))
		must(os.Remove("f"))
		create("other", "")
	}, files{"other": ""}, nil},

	{"removed while it was written", func() {
		f := create("f", "durable")
		write(f, "not")
		must(os.Remove("f"))
		create("other", "")
		write(f, "not")
	}, files{"other": ""}, nil},
}

type files = map[string]string

// create makes a durable file.
func create(name, content string) *os.File {
	f, err := os.Create(name)
	must(err)
	write(f, content)
	must(f.Sync())
	return f
}

func write(f *os.File, content string) {
	_, err := f.WriteString(content)
	must(err)
}

func init() {
	for _, l := range losses {
		victims[l.name] = func() {
			l.do()
			say("done")
		}
	}
}

// list returns the files below a folder.
func list(t *testing.T, dir string) files {
	t.Helper()
	found := files{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		if e.IsDir() {
			found[name+"/"] = ""
			return nil
		}
		b, err := os.ReadFile(path)
		found[name] = string(b)
		return err
	}))
	return found
}

func TestPowerLossTakesWhatWasNotSynced(t *testing.T) {
	t.Parallel()
	for _, l := range losses {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			d, dir := newDisk(t)
			p := begin(t, d, l.name)
			p.until("done")
			p.losePower()
			require.Equal(t, l.left, list(t, dir))
			if l.name == "written through memory and synced" {
				require.Len(t, d.Notes(), 1)
				require.Contains(t, d.Notes()[0], "/f is written through memory")
			} else {
				require.Empty(t, d.Notes())
			}
		})
	}
}

func TestKillTakesNothing(t *testing.T) {
	t.Parallel()
	d, dir := newDisk(t)
	p := begin(t, d, "appended")
	p.until("done")
	p.kill()
	l, err := d.Settle()
	require.NoError(t, err)
	require.Zero(t, l)
	require.Equal(t, files{"f": "durable and not"}, list(t, dir))
	// It is still at stake for the next process.
	p = begin(t, d, "everything synced again")
	p.until("ready")
	require.Equal(t, Loss{Files: 1, Pages: 1}, p.losePower())
	require.Equal(t, files{"f": "durable"}, list(t, dir))
}

func init() { victims["everything synced again"] = func() { say("ready") } }
