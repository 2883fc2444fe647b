//go:build linux && (amd64 || arm64)

package disk

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func init() {
	// This program repeats each type of operation until it succeeds, and prints the errors.
	testPrograms["retries"] = func() {
		var f *os.File
		open := func() (err error) {
			f, err = os.OpenFile("f", os.O_RDWR|os.O_CREATE, 0o644)
			return err
		}
		var errs []error
		for _, operation := range []func() error{
			open,
			open,
			func() error { return f.Truncate(1) },
			func() error { return f.Sync() },
			func() error { return os.Rename("f", "g") },
			func() error { return os.Remove("g") },
		} {
			for err := operation(); err != nil; err = operation() {
				errs = append(errs, err)
			}
		}
		fmt.Println(errs)
	}
	// This program replaces two files forever, one of which has the name of a snapshot.
	testPrograms["replaces files"] = func() {
		for {
			for _, name := range []string{"log", "snapshot"} {
				f := create(name+".tmp", "content")
				must(f.Sync())
				must(f.Close())
				must(os.Rename(name+".tmp", name))
				must(os.Link(name, name+".old"))
				must(os.Remove(name + ".old"))
			}
		}
	}
}

func TestTrapStopsAtSelectedCall(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		trap Trap
		call string
		file string
	}{
		{Trap{Syncs: true}, "before the sync of", "snapshot.tmp"},
		{Trap{Renames: true}, "before the rename to", "snapshot"},
		{Trap{Renames: true}, "after the rename to", "snapshot"},
		{Trap{Creations: true}, "before the creation of", "snapshot.tmp"},
		{Trap{Creations: true}, "after the creation of", "snapshot.tmp"},
		{Trap{Removals: true}, "before the removal of", "snapshot.old"},
		{Trap{Changes: true}, "before the write to", "snapshot.tmp"},
	} {
		t.Run(test.call, func(t *testing.T) {
			t.Parallel()
			d, dir := newDisk(t)
			p := startOnDisk(t, d, "replaces files")
			test.trap.Name = regexp.MustCompile("snap")
			test.trap.CutsPower = true
			test.trap.Skips = func(location string) bool { return !strings.HasPrefix(location, test.call) }
			require.Equal(t, fmt.Sprint(test.call, " ", test.file), d.Await(t.Context(), test.trap))

			p.losePower()
			if strings.HasPrefix(test.call, "after") {
				require.FileExists(t, dir+"/"+test.file, "the change of the name must be durable")
			}
		})
	}
}

func TestErrorTrapFailsOneCall(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		trap           Trap
		location, call string
	}{
		{Trap{Creations: true}, "at the creation of f", "open f"},
		{Trap{Openings: true}, "at the opening of f", "open f"},
		{Trap{Changes: true}, "at the truncation of f", "truncate f"},
		{Trap{Syncs: true}, "at the sync of f", "sync f"},
		{Trap{Renames: true}, "at the rename to g", "rename f g"},
		{Trap{Removals: true}, "at the removal of g", "remove g"},
	} {
		d, _ := newDisk(t)
		locations := make(chan string, 1)
		d.SetErrorTrap(test.trap, syscall.EIO, func(location string) { locations <- location })
		startOnDisk(t, d, "retries").awaitLine("[" + test.call + ": input/output error]")
		require.Equal(t, test.location, <-locations)
	}
}

func TestTrapHoldsAndContinues(t *testing.T) {
	t.Parallel()
	d, _ := newDisk(t)
	p := startOnDisk(t, d, "replaces files")
	for range 2 {
		require.Contains(t, d.Await(t.Context(), Trap{Syncs: true, Hold: time.Millisecond}), "before the sync of")
	}
	p.losePower()
}

func TestTrapAvoidsBusyFiles(t *testing.T) {
	t.Parallel()
	d, _ := newDisk(t)
	p := startOnDisk(t, d, "replaces files")
	trap := Trap{Syncs: true, Changes: true, Removals: true, Hold: time.Millisecond, WarmUp: time.Hour}
	for range 8 {
		require.Contains(t, d.Await(t.Context(), trap), "removal of")
	}
	p.losePower()
}
