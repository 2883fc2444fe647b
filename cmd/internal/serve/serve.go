// Package serve shows the runs of a folder in a browser: a list with filters, newest first, and
// each run's report. It only reads, and serves only summaries and the files of runs. No path leads out of the
// folder, by dots or by symbolic links: os.Root ensures that.
package serve

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"slices"
	"time"

	"ordeal/harness"
	"ordeal/internal/webstyle"
)

//go:embed page.html.tmpl serve.css update.js
var files embed.FS

var (
	css  = template.CSS(webstyle.CSS + string(must(files.ReadFile("serve.css"))))
	page = template.Must(template.New("page.html.tmpl").Funcs(template.FuncMap{
		"css": func() template.CSS { return css },
	}).ParseFS(files, "page.html.tmpl"))
)

func must(b []byte, err error) []byte {
	if err != nil {
		panic(fmt.Sprintf("serve: a part of the page is missing: %v", err))
	}
	return b
}

// served are the files of a run that are served, with their types.
var served = map[string]string{
	harness.ReportFile: "text/html; charset=utf-8", harness.SummaryFile: "application/json",
	harness.ScheduleFile: "text/plain; charset=utf-8",
	harness.HistoryFile:  "text/plain; charset=utf-8", harness.CrashFile: "text/plain; charset=utf-8",
	harness.EventsFile: "text/plain; charset=utf-8",
}

// server shows the runs below a folder.
type server struct{ root *os.Root }

// Handler serves the runs below a folder, until closed.
func Handler(root *os.Root) http.Handler {
	s := &server{root}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", s.list)
	mux.HandleFunc("GET /run/{path...}", s.file)
	mux.HandleFunc("GET /update.js", func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, files, "update.js") })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache")
		mux.ServeHTTP(w, r)
	})
}

// list shows the runs that match the filters of the query.
func (s *server) list(w http.ResponseWriter, r *http.Request) {
	all, broken, err := findRuns(s.root.FS())
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	v := listView{Folder: s.root.Name(), All: len(all), Broken: broken, Verdicts: choices(all, r, "verdict"),
		Workloads: choices(all, r, "workload"),
		Faults:    choices(all, r, "fault"), Bugs: choices(all, r, "bug")}
	for _, x := range all {
		if x.passes(r.URL.Query()) {
			v.Runs = append(v.Runs, x)
		}
	}
	v.Found, v.Failures, v.Search = len(v.Runs), groupFailures(v.Runs), r.URL.Query().Get("q")
	v.Failures = v.Failures[:min(len(v.Failures), rowsMax)]
	v.Runs = v.Runs[:min(v.Found, rowsMax)]
	show(w, v)
}

// file serves a file of a run.
func (s *server) file(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("path")
	kind, allowed := served[path.Base(name)]
	if !allowed || !fs.ValidPath(name) {
		http.NotFound(w, r)
		return
	}
	f, err := s.root.Open(name)
	if err != nil {
		http.Error(w, "no such file of a run", status(err))
		return
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", kind)
	if path.Base(name) != harness.ReportFile {
		http.ServeContent(w, r, "", info.ModTime(), f)
		return
	}
	report, err := io.ReadAll(f)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(linkReport(report)))
}

// status is the HTTP status for an error of a path: whatever can't be opened is not found, inside or outside of the
// folder.
func status(err error) int {
	if errors.Is(err, fs.ErrPermission) {
		return http.StatusForbidden
	}
	return http.StatusNotFound
}

func show(w http.ResponseWriter, v listView) {
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; script-src 'self'; connect-src 'self'; form-action 'self'")
	if err := page.Execute(w, v); err != nil {
		fmt.Fprintf(os.Stderr, "serve: %v\n", err) // the page is half written
	}
}

// choice is an entry of a filter.
type choice struct {
	Name   string
	Count  int
	Chosen bool
}

// choices returns the values of a filter, with the number of runs of each.
func choices(all []Run, r *http.Request, filter string) []choice {
	counts := map[string]int{}
	for _, x := range all {
		for _, v := range x.values(filter) {
			counts[v]++
		}
	}
	var found []choice
	for _, name := range sortedKeys(counts) {
		found = append(found, choice{name, counts[name], slices.Contains(r.URL.Query()[filter], name)})
	}
	return found
}
