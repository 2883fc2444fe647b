package server_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/clustertest"
)

// TestInvalidPeerChangesAreRejected checks that a request for an unknown region or store changes nothing.
func TestInvalidPeerChangesAreRejected(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, nil)
	_, leader := dialLeader(t, c)
	id := leader.GetRegionId()
	for body, want := range map[string]string{
		fmt.Sprintf(`{"name": "add-peer", "region_id": %d, "store_id": 9}`, id):                "404",
		fmt.Sprintf(`{"name": "remove-peer", "region_id": %d, "store_id": 9}`, id):             "has no peer on store 9",
		fmt.Sprintf(`{"name": "add-learner", "region_id": %d, "store_id": 9}`, id):             "404",
		fmt.Sprintf(`{"name": "change-voters", "region_id": %d}`, id):                          "missing promote_store_ids",
		fmt.Sprintf(`{"name": "change-voters", "region_id": %d, "demote_store_ids": [9]}`, id): "has no peer on store 9",
		`{"name": "leave-joint", "region_id": 999}`:                                            "404",
		`{"name": "remove-peer", "region_id": 999, "store_id": 1}`:                             "404",
	} {
		require.Contains(t, callAPI(t, c.Stores[1], http.MethodPost, "operators", body), want, body)
	}
}

// TestSchedulerOfStoreIsRemovedByTiKVsName checks that no removal is confirmed without an effect.
func TestSchedulerOfStoreIsRemovedByTiKVsName(t *testing.T) {
	t.Parallel()
	addr := clustertest.Start(t, nil).PDs[0]
	callAPI(t, addr, http.MethodPost, "schedulers", `{"name": "evict-leader-scheduler", "store_id": 3}`)
	require.Contains(t, callAPI(t, addr, http.MethodDelete, "schedulers/evict-leader-scheduler", ""), "add the store")
	require.Contains(t, callAPI(t, addr, http.MethodGet, "schedulers", ""), "evict-leader-3")
	require.Contains(t, callAPI(t, addr, http.MethodDelete, "schedulers/evict-leader-scheduler-3", ""), "removed")
	require.NotContains(t, callAPI(t, addr, http.MethodGet, "schedulers", ""), "evict-leader-3")
}

// callAPI sends a request to PD's HTTP API, and returns the status and the body of the response.
func callAPI(t *testing.T, addr, method, path, body string) string {
	t.Helper()
	req, err := http.NewRequest(method, "http://"+addr+"/pd/api/v1/"+path, strings.NewReader(body))
	require.NoError(t, err)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return resp.Status + string(text)
}
