package etcd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRenewVerifiesLockKey checks that a keep-alive counts only if the lock's key still exists in the
// same term.
func TestRenewVerifiesLockKey(t *testing.T) {
	t.Parallel()
	for read, want := range map[string]string{
		`{"header":{"raft_term":"2"},"kvs":[{"key":"aw=="}]}`: "",
		`{"header":{"raft_term":"2"}}`:                        "the lock is gone",
		`{"header":{"raft_term":"3"},"kvs":[{"key":"aw=="}]}`: "earlier term",
	} {
		member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "keepalive") {
				fmt.Fprint(w, `{"result":{"header":{"raft_term":"2"},"ID":"7","TTL":"2"}}`)
				return
			}
			fmt.Fprint(w, read)
		}))
		err := (&client{addr: member.Listener.Addr().String()}).Renew(t.Context(), "lock", 0)
		member.Close()
		if want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}
