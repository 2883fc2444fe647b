package kvclient

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A client that stops listening before the store responds never learns of the lock, and so cannot resolve it.
func TestStoreWaitEndsBeforeTheCall(t *testing.T) {
	txn := &Txn{o: &op{c: &Client{opts: Options{CallTimeout: 100 * time.Millisecond}}}}
	for wait, wantMillis := range map[time.Duration]int64{0: 75, 10 * time.Millisecond: 10, time.Second: 75} {
		req := txn.lockRequest(regionCall{}, LockOptions{StoreWait: wait})
		require.Equal(t, wantMillis, req.GetWaitTimeout(), "StoreWait %v", wait)
	}
}
