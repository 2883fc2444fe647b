package daemon

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDoctorNamesEachBrokenKeyOnce(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, []brokenKey{{Key: []byte("k\x00"), Reason: "its state is malformed"}})
	}))
	defer server.Close()
	replica := NodeAddrs{Clients: server.Listener.Addr().String()}

	seen := findings{brokenKeys: NewStatusClient(nil).brokenKeys(t.Context(), []NodeAddrs{replica, replica})}
	problems := strings.Join(diagnose(&View{}, seen), "\n")
	require.Equal(t, 1, strings.Count(problems, `Key "k\x00" is broken: its state is malformed.`), problems)
	require.Contains(t, problems, "`ordeal ctl purge 6b00`")
}
