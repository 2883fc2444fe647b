package interop

import (
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/oracle"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv"
)

// pdGauge returns the value of a metric of PD's leader, or -1 if no member exports it.
func (c *cluster) pdGauge(name string) float64 {
	for _, member := range c.pdMembers {
		resp, err := http.Get("http://" + member + "/metrics")
		if err != nil {
			continue
		}
		page, _ := io.ReadAll(resp.Body) // after an error, the metric is missing
		_ = resp.Body.Close()
		_, rest, _ := strings.Cut(string(page), "\n"+name+" ")
		text, _, _ := strings.Cut(rest, "\n")
		if value, err := strconv.ParseFloat(text, 64); err == nil {
			return value
		}
	}
	return -1
}

func TestMetricsOfTransactions(t *testing.T) {
	t.Parallel()
	c, err := start(filepath.Join(t.TempDir(), "data"), "-api=txn", "-set=pd.gc-life-time=0")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.stop()) })
	client, err := txnkv.NewClient(c.pdMembers)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, client.Close()) })
	await := func(name string, low, high float64) {
		require.Eventually(t, func() bool {
			value := c.pdGauge(name)
			return low <= value && value <= high
		}, time.Minute, 50*time.Millisecond, name)
	}

	// The older of two locks is in the second region, and its transaction began an hour ago.
	_, err = client.SplitRegions(t.Context(), [][]byte{[]byte("m")}, false /* scatter */, nil)
	require.NoError(t, err)
	now := time.Now().Truncate(time.Second)
	safePoint := now.Add(-2 * time.Hour)
	_, err = client.GetPDClient().UpdateGCSafePoint(t.Context(), oracle.GoTimeToTS(safePoint))
	require.NoError(t, err)
	for key, age := range map[string]time.Duration{"a": time.Minute, "z": time.Hour} {
		txn, err := client.Begin(tikv.WithStartTS(oracle.GoTimeToTS(now.Add(-age))))
		require.NoError(t, err)
		txn.SetPessimistic(true)
		lockCtx := kv.NewLockCtx(txn.StartTS(), kv.LockNoWait, time.Now())
		require.NoError(t, txn.LockKeys(t.Context(), lockCtx, []byte(key)))
		t.Cleanup(func() { require.NoError(t, txn.Rollback()) })
	}
	await("ordeal_pd_oldest_lock_age_seconds", 3590, 4000)
	seconds := float64(safePoint.Unix())
	await(`ordeal_pd_safe_point_timestamp_seconds{kind="gc"}`, seconds, seconds)
}
