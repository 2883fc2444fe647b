//go:build linux && (amd64 || arm64)

package disk

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func init() {
	// This program replaces two files forever, one of which has the name of a snapshot.
	testPrograms["replaces files"] = func() {
		for {
			for _, name := range []string{"log", "snapshot"} {
				f := create(name+".tmp", "content")
				must(f.Sync())
				must(f.Close())
				must(os.Rename(name+".tmp", name))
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
		{Trap{Syncs: true}, "sync of", "snapshot.tmp"},
		{Trap{Renames: true}, "rename to", "snapshot"},
		{Trap{Creations: true}, "creation of", "snapshot.tmp"},
	} {
		t.Run(test.call, func(t *testing.T) {
			t.Parallel()
			d, dir := newDisk(t)
			p := startOnDisk(t, d, "replaces files")
			test.trap.Name = regexp.MustCompile("snap")
			test.trap.CutsPower = true
			require.Equal(t, fmt.Sprint(test.call, " ", test.file), d.Await(t.Context(), test.trap))

			p.losePower()
			if !test.trap.Syncs {
				require.FileExists(t, dir+"/"+test.file, "the change of the name must be durable")
			}
		})
	}
}
