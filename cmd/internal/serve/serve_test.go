package serve

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

// serveRuns serves an output directory with three runs, one of them nested. The parent directory holds
// a file that must not be served.
func serveRuns(t *testing.T) (server *httptest.Server, dir string) {
	t.Helper()
	above := t.TempDir()
	dir = filepath.Join(above, "out")
	secret := []byte(`{"verdict":"OK","workload":"secret"}`)
	require.NoError(t, os.WriteFile(filepath.Join(above, runs.SummaryFile), secret, 0o644))
	// The runs are listed from the oldest to the newest.
	for i, r := range []struct {
		dir     string
		summary runs.Summary
	}{
		{
			dir: "register-7",
			summary: runs.Summary{
				Workload:  "register",
				Seed:      7,
				Verdict:   checker.FAIL,
				Reasons:   []string{"<b>stale</b>"},
				Faults:    []world.FaultRecord{{Kind: "kill", Fault: "kill s1", TookEffect: true}},
				Ops:       checker.Counts{Ok: 5},
				TraceHash: "1",
				Revision:  "4e91d27aa0b1",
				Config:    runs.Config{Options: map[string]string{"bug": "stale-read"}},
			},
		},
		{
			dir: "scan-8",
			summary: runs.Summary{
				Workload: "scan",
				Seed:     8,
				Verdict:  checker.OK,
				Faults:   []world.FaultRecord{{Kind: "split", TookEffect: true}, {Kind: "kill", Skipped: "nobody"}},
			},
		},
		{
			dir:     "register-7/shrunk",
			summary: runs.Summary{Workload: "register", Seed: 7, Verdict: checker.FAIL, Ops: checker.Counts{Ok: 2}},
		},
	} {
		run := filepath.Join(dir, r.dir)
		require.NoError(t, os.MkdirAll(run, 0o755))
		require.NoError(t, runs.WriteSummary(run, &r.summary))
		at := time.Date(2026, 1, 1, 0, i, 0, 0, time.UTC)
		require.NoError(t, os.Chtimes(filepath.Join(run, runs.SummaryFile), at, at))
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "register-7", runs.ReportFile), []byte("the report"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "register-7", "notes.txt"), []byte("private"), 0o644))
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, root.Close()) })
	server = httptest.NewServer(Handler(root, []string{"runs.example"}))
	t.Cleanup(server.Close)
	return server, dir
}

// get requests path verbatim, because http.Client would normalize dot segments.
func get(t *testing.T, s *httptest.Server, path string) (code int, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL, nil)
	require.NoError(t, err)
	req.URL.Opaque = path
	resp, err := s.Client().Transport.RoundTrip(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(b)
}

// TestListIsNewestFirstAndFiltered checks the order of the list of runs and each of its filters. A
// truncated summary must be reported without hiding the other runs.
func TestListIsNewestFirstAndFiltered(t *testing.T) {
	t.Parallel()
	s, dir := serveRuns(t)
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "cut"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "cut", runs.SummaryFile), []byte(`{"workl`), 0o644))
	code, all := get(t, s, "/")
	require.Equal(t, http.StatusOK, code)
	last := -1
	for _, run := range []string{`>register-7/shrunk</a>`, `>scan-8</a>`, `>register-7</a>`} {
		at := strings.LastIndex(all, run) // the table of failures comes first
		require.Greater(t, at, last, run)
		last = at
	}
	require.Contains(t, all, "3 of 3")
	require.Contains(t, all, "cut/summary.json cannot be read")
	require.NotContains(t, all, "<b>stale")
	require.NotContains(t, all, "secret")
	for query, want := range map[string]string{
		"verdict=OK":                 "1 of 3",
		"workload=register":          "2 of 3",
		"fault=kill":                 "1 of 3",
		"fault=split":                "1 of 3",
		"option=bug%3Dstale-read":    "1 of 3",
		"q=STALE":                    "1 of 3",
		"q=register":                 "2 of 3",
		"verdict=FAIL&workload=scan": "0 of 3",
		"verdict=none":               "0 of 3",
	} {
		_, body := get(t, s, "/?"+query)
		require.Contains(t, body, want, query)
	}
}

// TestOtherHostsAreRejected checks that neither the index nor an artifact is served under a name
// that the user has not allowed.
func TestOtherHostsAreRejected(t *testing.T) {
	t.Parallel()
	s, _ := serveRuns(t)
	for host, want := range map[string]int{
		"127.0.0.1:7474":     http.StatusOK,
		"localhost:7474":     http.StatusOK,
		"runs.example:7474":  http.StatusOK,
		"other.example:7474": http.StatusForbidden,
	} {
		for _, path := range []string{"/", "/run/register-7/report.html"} {
			req := httptest.NewRequest(http.MethodGet, path, nil)
			req.Host = host
			resp := httptest.NewRecorder()
			s.Config.Handler.ServeHTTP(resp, req)
			require.Equal(t, want, resp.Code, "%s%s", host, path)
		}
	}
}

// TestOnlyRunArtifactsAreServed checks that only run artifacts inside the directory are served.
func TestOnlyRunArtifactsAreServed(t *testing.T) {
	t.Parallel()
	s, dir := serveRuns(t)
	require.NoError(t, os.Symlink("..", filepath.Join(dir, "up")))
	outside := filepath.Join("..", runs.SummaryFile)
	require.NoError(t, os.Symlink(outside, filepath.Join(dir, "scan-8", runs.CrashFile)))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "scan-8", runs.ReportFile), 0o755))
	code, body := get(t, s, "/run/register-7/report.html")
	require.Equal(t, http.StatusOK, code)
	require.Equal(t, "the report", body)
	code, _ = get(t, s, "/run/register-7/shrunk/summary.json")
	require.Equal(t, http.StatusOK, code)
	for _, path := range []string{
		"/run/../summary.json",
		"/run/%2e%2e/summary.json",
		"/run/..%2fsummary.json",
		"/run/register-7/../../summary.json",
		"/run//etc/summary.json",
		"/run/register-7/..%2f..%2fsummary.json",
		"/run/..%5csummary.json",
		"/run/up/summary.json",
		"/run/scan-8/crash.txt",
		"/run/scan-8/report.html",
		"/run/register-7/notes.txt",
		"/run/register-7",
		"/run/",
		"/run/register-7/summary.json%00",
		"/elsewhere",
	} {
		code, body := get(t, s, path)
		require.NotEqual(t, http.StatusOK, code, path)
		require.NotContains(t, body, `"secret"`, path)
		require.NotContains(t, body, "private", path)
	}
	resp, err := http.Post(s.URL+"/run/register-7/report.html", "text/plain", nil)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusMethodNotAllowed, resp.StatusCode)
}

func TestCompressedFileIsServedAsText(t *testing.T) {
	t.Parallel()
	s, dir := serveRuns(t)
	log, err := nodelog.Create(filepath.Join(dir, "scan-8", runs.EventsFile+runs.CompressedSuffix), 1 /* keep */)
	require.NoError(t, err)
	log.Add(nodelog.Line{Text: "started"})
	require.NoError(t, log.Close())
	code, body := get(t, s, "/run/scan-8/"+runs.EventsFile)
	require.Equal(t, http.StatusOK, code)
	require.Equal(t, "     0.000 started\n", body)
}
