package interop

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/txnkv"
	"github.com/tikv/client-go/v2/txnkv/transaction"
	"golang.org/x/sync/errgroup"
)

const (
	dirs = 4
	// kills is the number of store kills, and killInterval the interval between them.
	kills, killInterval = 3, 2 * time.Second
)

// TestNoFileIsLost stores files keyed by directory and name, as SeaweedFS's filer does. It creates,
// lists, renames and deletes them while stores are killed.
func TestNoFileIsLost(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	c, err := start(data, "-api=txn")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.stop()) })
	client, err := txnkv.NewClient(c.pdMembers)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, client.Close()) })

	var stopping atomic.Bool
	work, ctx := errgroup.WithContext(t.Context())
	for i := range dirs {
		f := &testDir{client: client, name: fmt.Sprintf("dir%d/", i), files: map[string]string{}}
		work.Go(func() error {
			for !stopping.Load() && ctx.Err() == nil {
				if err := f.change(ctx); err != nil {
					return fmt.Errorf("%s: %w", f.name, err)
				}
			}
			t.Logf("%s: %d changes, %d files, %d indeterminate commits", f.name, f.changes, len(f.files), f.unknown)
			return f.compare(ctx)
		})
	}
	for i := range kills {
		time.Sleep(killInterval)
		killAndRestart(t, data, i%stores+1)
	}
	time.Sleep(killInterval)
	stopping.Store(true)
	require.NoError(t, work.Wait())
}

// TestCtlOnTransactionalCluster checks ctl on a transactional cluster: ctl and clients see each
// other's writes, backups are snapshots, and old versions are garbage collected.
func TestCtlOnTransactionalCluster(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	c, err := start(data, "-api=txn", "-set=pd.gc-life-time=2s")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.stop()) })
	client, err := txnkv.NewClient(c.pdMembers)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	ctl := func(args ...string) string {
		out, err := exec.Command(program, append([]string{"ctl", "-data=" + data}, args...)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}

	ctl("put", "a", "1")
	txn, err := client.Begin()
	require.NoError(t, err)
	got, err := txn.Get(t.Context(), []byte("a"))
	require.NoError(t, err)
	require.Equal(t, "1", string(got))
	require.NoError(t, txn.Set([]byte("b"), []byte("2")))
	require.NoError(t, txn.Commit(t.Context()))
	require.Equal(t, "a\t1\nb\t2\n", ctl("scan"))
	ctl("backup", data+".backup")
	ctl("delete", "b")
	ctl("cas", "a", "1", "3")
	ctl("restore", data+".backup", "replace", "-yes")
	require.Equal(t, "a\t1\nb\t2\n", ctl("scan"))

	ctl("put", "a", "4")
	require.Eventually(t, func() bool {
		// The client's cached safe point lags behind that of the stores.
		_, err := client.GetSnapshot(txn.StartTS()).Get(t.Context(), []byte("a"))
		return err != nil && strings.Contains(err.Error(), "safe point")
	}, startTimeout, 100*time.Millisecond)
	require.Equal(t, "4\n", ctl("get", "a"))
}

// killAndRestart kills a store and restarts it.
func killAndRestart(t *testing.T, data string, id int) {
	t.Helper()
	output, err := os.ReadFile(data + ".txt")
	require.NoError(t, err)
	found := regexp.MustCompile(fmt.Sprintf(`store%d +process (\d+)`, id)).FindSubmatch(output)
	require.NotNil(t, found, "%s", output)
	pid, err := strconv.Atoi(string(found[1]))
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	again := exec.Command(program, "store", fmt.Sprintf("-config=%s/store%d.toml", data, id))
	require.NoError(t, again.Start())
	t.Cleanup(func() {
		_ = again.Process.Kill()
		_ = again.Wait()
	})
}

// testDir is a client with the expected files of its directory.
type testDir struct {
	client *txnkv.Client
	name   string
	// files maps file names to contents.
	files            map[string]string
	changes, unknown int
}

// lastChange is the file to which every transaction writes its change number. It reveals whether a
// transaction committed when the response was lost.
const lastChange = "last"

// change creates, renames or deletes a file in one transaction, or occasionally lists the
// directory.
func (f *testDir) change(ctx context.Context) error {
	f.changes++
	after := maps.Clone(f.files)
	after[lastChange] = strconv.Itoa(f.changes)
	names := slices.Sorted(maps.Keys(f.files))
	n := rand.IntN(10)
	switch {
	case n == 0:
		return f.compare(ctx)
	case n < 3 && len(names) > 1:
		delete(after, names[rand.IntN(len(names)-1)]) // never pick lastChange, which sorts last
	case n < 6 && len(names) > 1:
		old := names[rand.IntN(len(names)-1)]
		after[fmt.Sprintf("file%05d", f.changes)] = after[old]
		delete(after, old)
	default:
		after[fmt.Sprintf("file%05d", f.changes)] = strings.Repeat("x", rand.IntN(4000)) + "."
	}
	failed := f.commit(ctx, after)
	for failed != nil { // the transaction may have committed anyway
		if ctx.Err() != nil {
			return ctx.Err()
		}
		last, err := f.read(ctx, lastChange)
		if err != nil && !tikverr.IsErrNotFound(err) {
			continue
		}
		if f.unknown++; last != after[lastChange] {
			return nil
		}
		break
	}
	f.files = after
	return nil
}

// commit updates the directory to match after.
func (f *testDir) commit(ctx context.Context, after map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, opTimeout)
	defer cancel()
	txn, err := f.client.Begin()
	if err != nil {
		return err
	}
	for name := range f.files {
		if _, stays := after[name]; !stays {
			err = errors.Join(err, txn.Delete([]byte(f.name+name)))
		}
	}
	for name, content := range after {
		if f.files[name] != content {
			err = errors.Join(err, txn.Set([]byte(f.name+name), []byte(content)))
		}
	}
	if err != nil {
		return errors.Join(err, txn.Rollback())
	}
	return txn.Commit(ctx)
}

func (f *testDir) read(ctx context.Context, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, opTimeout)
	defer cancel()
	txn, err := f.client.Begin()
	if err != nil {
		return "", err
	}
	got, err := txn.Get(ctx, []byte(f.name+name))
	return string(got), err
}

// compare lists the directory and checks that it contains exactly the committed files.
func (f *testDir) compare(ctx context.Context) error {
	for ctx.Err() == nil {
		txn, err := f.client.Begin()
		if err != nil {
			continue
		}
		found, err := list(txn, f.name)
		if err != nil {
			continue // stores are being killed
		}
		for _, name := range slices.Sorted(maps.Keys(f.files)) {
			if found[name] != f.files[name] {
				return fmt.Errorf("%s has %d B, want %d B", name, len(found[name]), len(f.files[name]))
			}
		}
		if len(found) != len(f.files) {
			return fmt.Errorf("found %d files, want %d", len(found), len(f.files))
		}
		return nil
	}
	return ctx.Err()
}

func list(txn *transaction.KVTxn, testDir string) (map[string]string, error) {
	all := map[string]string{}
	it, err := txn.Iter([]byte(testDir), nil)
	for err == nil && it.Valid() && bytes.HasPrefix(it.Key(), []byte(testDir)) {
		all[strings.TrimPrefix(string(it.Key()), testDir)] = string(it.Value())
		err = it.Next()
	}
	return all, err
}
