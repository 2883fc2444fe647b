//go:build tikv

package seaweedfs

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/seaweedfs/seaweedfs/weed/filer"
	"github.com/seaweedfs/seaweedfs/weed/filer/tikv"
	"github.com/seaweedfs/seaweedfs/weed/util"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

const (
	// dirs is the number of directories modified concurrently, and filesPerDir the number of files
	// created in each.
	dirs, filesPerDir = 50, 200
	// killInterval is the interval between kills.
	killInterval = 2 * time.Second
	// page is the number of files listed per call.
	page = 64
)

// TestFilesSurviveKills creates 10,000 files, and renames, deletes and lists them, while the stores
// are killed and restarted in rotation. Every listing must match the expected files exactly.
func TestFilesSurviveKills(t *testing.T) {
	c := start(t, "txn")
	store := &tikv.TikvStore{}
	require.NoError(t, store.Initialize(settings{"pdaddrs": strings.Join(c.pdMembers, ",")}, ""))
	t.Cleanup(store.Shutdown)

	work, ctx := errgroup.WithContext(t.Context())
	for i := range dirs {
		f := &testDir{store: store, path: util.FullPath(fmt.Sprintf("/dir%d", i)), files: map[string]uint64{}}
		work.Go(func() error { return f.fill(ctx) })
	}
	done := make(chan error, 1)
	go func() { done <- work.Wait() }()
	kills := 0
	for {
		select {
		case err := <-done:
			require.NoError(t, err)
			require.Greater(t, kills, stores, "too few stores were killed during the workload")
			t.Logf("%d kills", kills)
			return
		case <-time.After(killInterval):
			c.killAndRestart(t, kills%stores+1)
			kills++
		}
	}
}

// testDir is a directory with the expected sizes of its files.
type testDir struct {
	store *tikv.TikvStore
	path  util.FullPath
	files map[string]uint64
}

func (f *testDir) fill(ctx context.Context) error {
	for i := range filesPerDir {
		name := fmt.Sprintf("file%04d", i)
		if err := retry(ctx, func() error { return f.store.InsertEntry(ctx, f.entry(name, uint64(i))) }); err != nil {
			return err
		}
		f.files[name] = uint64(i)
		switch i % 10 {
		case 3:
			if err := f.rename(ctx, name, "renamed-"+name); err != nil {
				return err
			}
		case 7:
			if err := retry(ctx, func() error { return f.store.DeleteEntry(ctx, f.path.Child(name)) }); err != nil {
				return err
			}
			delete(f.files, name)
		case 9:
			if err := f.compare(ctx); err != nil {
				return err
			}
		}
	}
	return f.compare(ctx)
}

func (f *testDir) entry(name string, size uint64) *filer.Entry {
	return &filer.Entry{FullPath: f.path.Child(name), Attr: filer.Attr{Mode: 0o644, FileSize: size}}
}

// rename moves a file in one transaction, as the filer does.
func (f *testDir) rename(ctx context.Context, from, to string) error {
	size := f.files[from]
	err := retry(ctx, func() error {
		txn, err := f.store.BeginTransaction(ctx)
		if err != nil {
			return err
		}
		err = f.store.InsertEntry(txn, f.entry(to, size))
		if err == nil {
			err = f.store.DeleteEntry(txn, f.path.Child(from))
		}
		if err != nil {
			_ = f.store.RollbackTransaction(txn)
			return err
		}
		return f.store.CommitTransaction(txn)
	})
	f.files[to] = size
	delete(f.files, from)
	return err
}

// compare lists the directory and checks it against the expected files.
func (f *testDir) compare(ctx context.Context) error {
	found := map[string]uint64{}
	for last, more := "", true; more; {
		before := len(found)
		if err := retry(ctx, func() error {
			next, err := f.store.ListDirectoryEntries(ctx, f.path, last, false, page, func(e *filer.Entry) (bool, error) {
				found[e.Name()] = e.FileSize
				return true, nil
			})
			if err == nil {
				last = next
			}
			return err
		}); err != nil {
			return err
		}
		more = len(found) >= before+page
	}
	for name, size := range f.files {
		if got, ok := found[name]; !ok || got != size {
			return fmt.Errorf("%s/%s: found %v with size %d, want size %d", f.path, name, ok, got, size)
		}
	}
	if len(found) != len(f.files) {
		return fmt.Errorf("%s has %d files, want %d", f.path, len(found), len(f.files))
	}
	return nil
}

// retry retries the idempotent function f until it succeeds or ctx ends.
func retry(ctx context.Context, f func() error) error {
	for {
		err := f()
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// settings implements the filer's configuration interface.
type settings map[string]string

func (s settings) GetString(key string) string        { return s[key] }
func (s settings) GetBool(key string) bool            { return s[key] == "true" }
func (s settings) GetInt(string) int                  { return 0 }
func (s settings) GetStringSlice(key string) []string { return strings.Split(s[key], ",") }
func (s settings) SetDefault(string, any)             {}
