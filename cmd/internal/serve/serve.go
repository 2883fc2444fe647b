// Package serve serves a results directory over HTTP: the index from package results and the report
// of each run. It is read-only and serves only summaries and run artifacts. os.Root prevents paths
// from escaping the directory through ".." or symbolic links.
package serve

import (
	"bytes"
	"embed"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"time"

	"ordeal/cluster/simtest/runner"
	"ordeal/harness/results"
	"ordeal/harness/runs"
	"ordeal/system/server"
)

// files holds the script with which an open index picks up new runs.
//
//go:embed update.js
var files embed.FS

// contentTypes maps the names of servable run artifacts to their content types.
var contentTypes = map[string]string{
	runs.ReportFile:   "text/html; charset=utf-8",
	runs.SummaryFile:  "application/json",
	runs.ScheduleFile: "text/plain; charset=utf-8",
	runs.HistoryFile:  "text/plain; charset=utf-8",
	runs.CrashFile:    "text/plain; charset=utf-8",
	runs.EventsFile:   "text/plain; charset=utf-8",
	runs.CoveragePage: "text/html; charset=utf-8",
}

// runServer serves the runs under a directory.
type runServer struct{ root *os.Root }

// Handler returns a handler that serves the runs under root until root is closed. It serves the
// index at /, and the file NAME of the run in DIR at /run/DIR/NAME.
//
// A request must address the server by an IP address, a loopback name or one of hostNames.
// Otherwise any web page could read the runs through DNS rebinding; see [server.RequireHost].
func Handler(root *os.Root, hostNames []string) http.Handler {
	s := &runServer{root: root}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", s.serveList)
	mux.HandleFunc("GET /run/{path...}", s.serveFile)
	mux.HandleFunc("GET /update.js", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, files, "update.js")
	})

	guarded := server.RequireHost(hostNames, mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache")
		guarded.ServeHTTP(w, r)
	})
}

// serveList renders the runs that match the query's filters.
func (s *runServer) serveList(w http.ResponseWriter, r *http.Request) {
	replay := func(dir string) string { return runner.ReplayCommand(path.Join(s.root.Name(), dir)) }
	p := results.NewPage(s.root.FS(), s.root.Name(), replay)
	p.Served = true
	p.Query = r.URL.Query()
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy",
		"default-src 'none'; style-src 'unsafe-inline'; script-src 'self'; connect-src 'self'; form-action 'self'")
	if err := p.Write(w); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// serveCompressed serves the text of a compressed artifact, and reports whether there is one.
func (s *runServer) serveCompressed(w http.ResponseWriter, name, contentType string) bool {
	f, err := runs.OpenRunFile(s.root.FS(), name)
	if err != nil {
		return false
	}
	defer f.Close()
	w.Header().Set("Content-Type", contentType)
	if _, err := io.Copy(w, f); err != nil {
		panic(http.ErrAbortHandler) // the client must not take a part for the whole
	}
	return true
}

// serveFile serves one artifact of a run.
func (s *runServer) serveFile(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("path")
	contentType, allowed := contentTypes[path.Base(name)]
	if !allowed || !fs.ValidPath(name) {
		http.NotFound(w, r)
		return
	}

	f, err := s.root.Open(name)
	if errors.Is(err, fs.ErrNotExist) && s.serveCompressed(w, name, contentType) {
		return
	}
	if err != nil {
		status := http.StatusNotFound // whether the path is inside or outside the directory
		if errors.Is(err, fs.ErrPermission) {
			status = http.StatusForbidden
		}
		http.Error(w, "run artifact not found", status)
		return
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		http.NotFound(w, r)
		return
	}

	w.Header().Set("Content-Type", contentType)
	if path.Base(name) != runs.ReportFile {
		http.ServeContent(w, r, "", info.ModTime(), f)
		return
	}

	report, err := io.ReadAll(f)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	// The name in the report's heading becomes a link to the index. Only runs that are not OK keep
	// the data of their reports, so the page cannot be rendered again here.
	const plain = `<p class="brand">Ordeal</p>`
	const linked = `<p class="brand"><a href="/">Ordeal</a></p>`
	report = bytes.Replace(report, []byte(plain), []byte(linked), 1)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(report))
}
