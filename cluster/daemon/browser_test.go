//go:build slow || long

package daemon

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"ordeal/internal/browsertest"
)

// TestBrowserClusterPage checks that the page shows regions, load, operators and findings for
// arbitrary key bytes, and that its buttons send the right requests to PD.
func TestBrowserClusterPage(t *testing.T) {
	t.Parallel()
	began := time.Now()
	view := &View{Leader: "pd2", Replicas: 3, Operators: []OperatorView{}, Ended: []OperatorView{
		{
			Region:  1,
			Kind:    "balance-leader",
			Reason:  "<b>",
			Steps:   "transfer s1 to s2",
			Began:   began,
			Ended:   began.Add(time.Second),
			Outcome: "finished",
		},
	}}
	for id := range uint64(4) {
		view.Stores = append(view.Stores, StoreView{
			ID:        id + 1,
			State:     "up",
			Alive:     true,
			Size:      5 << 20,
			Available: 3 << 30,
			Capacity:  4 << 40,
		})
	}
	view.Regions = []RegionView{
		{
			ID:       1,
			End:      []byte("m\xff<b>"),
			Leader:   2,
			Voters:   []uint64{1, 2, 3},
			Learners: []uint64{4},
			Pending:  []uint64{4},
			Down:     []uint64{},
		},
		{
			ID:       7,
			Start:    []byte("m\xff<b>"),
			Leader:   4,
			Voters:   []uint64{1, 3, 4},
			Learners: []uint64{},
			Pending:  []uint64{},
			Down:     []uint64{1},
			Size:     3 << 20,
			Traffic:  Traffic{WriteBytes: 2048},
		},
	}
	orders := make(chan string, 1)
	mux := http.NewServeMux()
	for path, what := range map[string]any{
		ViewPath:   view,
		doctorPath: diagnose(view, findings{downStores: []uint64{1}}),
		heatPath:   new(heatMap).withSample(began, view.Regions[:1]).withSample(began, view.Regions),
	} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, what) })
	}
	mux.HandleFunc("GET /{$}", servePage)
	mux.HandleFunc("POST /pd/api/v1/operators", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		orders <- string(body)
		http.Error(w, "s3 is not up", http.StatusBadRequest)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	ctx := browsertest.Open(t, server.URL)
	for id, want := range map[string]string{
		"regions":   `7["m\xff<b>", end)s4s1 s3 s43.0 MiB0 B2.0 KiB`,
		"operators": "1.0 s1balance-leadertransfer s1 to s2<b>finished",
		"doctor":    "2 regions (1 7): available",
		"spot":      "2.0 KiB/s",
	} {
		browsertest.Await(t, ctx, fmt.Sprintf("document.getElementById(%q).textContent.includes(%q)", id, want))
	}
	require.Equal(t, []string{
		"cell replica",
		"cell down",
		"cell leader",
		"cell ",
		"cell replica",
		"cell replica",
		"cell pending",
		"cell leader",
	},
		browsertest.Eval[[]string](t, ctx, "[...document.querySelectorAll('.cell')].map((c) => c.className)"))
	browsertest.OnScreens(t, ctx, "cluster", func(s browsertest.Screen) {
		hot := browsertest.Eval[[]bool](t, ctx, `[[.9, .2], [.9, .7], [.4, .7]].map(([x, y]) => {
			const c = $('heat'), pixel = c.getContext('2d').getImageData(x * c.width, y * c.height, 1, 1).data;
			return pixel[2] - pixel[0] > 50 })`)
		require.Equal(t, []bool{false, true, false}, hot,
			"only the second region of the second sample has load, on %s", s.Name)
	})

	require.NoError(t,
		chromedp.Do(ctx, chromedp.Click(chromedp.CSS(`[title="transfer the leader of region 7 to store 3"]`))))
	require.JSONEq(t, `{"name": "transfer-leader", "region_id": 7, "to_store_id": 3}`, <-orders)
	browsertest.Await(t, ctx, "$('answer').textContent === 'Refused: s3 is not up'")
	browsertest.Eval[bool](t, ctx, `document.querySelector('[title="split region 1 in half"]').click() ?? true`)
	require.JSONEq(t, `{"name": "split-region", "region_id": 1}`, <-orders)
	browsertest.Eval[bool](t, ctx,
		`Object.assign(document.querySelector('#regions select'), {value: '3,2'}).dispatchEvent(new Event('change'))`)
	require.JSONEq(t, `{"name": "transfer-peer", "region_id": 7, "from_store_id": 3, "to_store_id": 2}`, <-orders)
	require.Empty(t, browsertest.Eval[string](t, ctx, "$('error').textContent"))
}

func TestMain(m *testing.M) {
	defer browsertest.Close()
	m.Run()
}
