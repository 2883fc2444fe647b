//go:build linux && (amd64 || arm64)

package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// readCalls holds each call that reads one byte of a file.
var readCalls = map[string]func(fd int) (int, error){
	"read":    func(fd int) (int, error) { return unix.Read(fd, make([]byte, 1)) },
	"pread":   func(fd int) (int, error) { return unix.Pread(fd, make([]byte, 1), 0) },
	"readv":   func(fd int) (int, error) { return unix.Readv(fd, [][]byte{{0}}) },
	"preadv":  func(fd int) (int, error) { return unix.Preadv(fd, [][]byte{{0}}, 0) },
	"preadv2": func(fd int) (int, error) { return unix.Preadv2(fd, [][]byte{{0}}, 0, 0) },
	"sendfile": func(fd int) (int, error) {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
		must(err)
		return unix.Sendfile(pair[0], fd, nil, 1)
	},
	"copy_file_range": func(fd int) (int, error) {
		return unix.CopyFileRange(fd, nil, int(create("copy", "").Fd()), nil, 1, 0)
	},
	"standard input": func(fd int) (int, error) {
		must(unix.Dup2(fd, 0))
		return unix.Read(0, make([]byte, 1))
	},
}

func init() {
	// This program reads a pipe and a file outside, and then makes a call twice for the file f.
	testPrograms["reads"] = func() {
		r, w, err := os.Pipe()
		must(err)
		write(w, "x")
		_, err = r.Read(make([]byte, 1))
		must(err)
		_, err = os.ReadFile("/proc/self/status")
		must(err)

		fd, err := unix.Open("f", unix.O_RDONLY, 0)
		must(err)
		_, first := readCalls[os.Args[1]](fd)
		n, second := readCalls[os.Args[1]](fd)
		printLine(fmt.Sprint(first, ", ", n, " ", second))
	}
}

func TestErrorTrapFailsOneRead(t *testing.T) {
	t.Parallel()
	for name := range readCalls {
		d, dir := newDisk(t)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "f"), []byte("x"), 0o644))
		locations := make(chan string, 1)
		d.SetErrorTrap(Trap{Reads: true}, syscall.EIO, func(location string) { locations <- location })
		startOnDisk(t, d, "reads", name).awaitLine("input/output error, 1 <nil>")
		require.Equal(t, "at the read of f", <-locations, name)
	}
}

func TestErrorTrapFailsOpeningForReading(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ path, location string }{{"d", "d"}, {"d/f", "d/f"}, {"../*/f", "$TMPDIR/f"}} {
		t.Run(c.location, func(t *testing.T) {
			d, dir := newDisk(t)
			for _, parent := range []string{filepath.Join(dir, "d"), d.tempDir} {
				require.NoError(t, os.Mkdir(parent, 0o755))
				require.NoError(t, os.WriteFile(filepath.Join(parent, "f"), nil, 0o644))
			}
			locations := make(chan string, 1)
			d.SetErrorTrap(Trap{Openings: true}, syscall.EIO, func(location string) { locations <- location })
			path := strings.Replace(c.path, "*", filepath.Base(d.tempDir), 1)
			startOnDisk(t, d, "script", fmt.Sprintf("fails EIO open %s read; open %[1]s read", path)).awaitLine("done")
			require.Equal(t, "at the opening of "+c.location, <-locations)
		})
	}
}
