package server_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/servertest"
)

// TestInvalidPeerChangesAreRejected checks that a request for an unknown region or store changes nothing.
func TestInvalidPeerChangesAreRejected(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, nil)
	_, leader := dialLeader(t, c)
	id := leader.GetRegionId()
	for body, want := range map[string]string{
		fmt.Sprintf(`{"name": "add-peer", "region_id": %d, "store_id": 9}`, id):    "404",
		fmt.Sprintf(`{"name": "remove-peer", "region_id": %d, "store_id": 9}`, id): "has no peer on store 9",
		`{"name": "remove-peer", "region_id": 999, "store_id": 1}`:                 "404",
	} {
		url := "http://" + c.Stores[1] + "/pd/api/v1/operators"
		req, err := http.NewRequest(http.MethodPost, url, strings.NewReader(body))
		require.NoError(t, err)
		req.Close = true
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Contains(t, resp.Status+string(text), want, body)
	}
}
