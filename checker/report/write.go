package report

import (
	"bytes"
	"embed"
	"fmt"
	"html/template"
	"io"
	"strings"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/webstyle"
	"ordeal/world"
)

// sizeMax is the maximum size of a report, in bytes.
const sizeMax = 10 << 20

//go:embed page
var files embed.FS

// tmpl renders a view as a page.
var tmpl = parseTemplate()

// parseTemplate parses the embedded template. It panics on a syntax error.
func parseTemplate() *template.Template {
	return template.Must(template.New("report.html.tmpl").Funcs(template.FuncMap{
		"words":    escapeWithBreaks,
		"clip":     clip,
		"clock":    checker.Clock,
		"count":    formatCount[uint64],
		"keyRange": keyRange,
		"response": responseOf,
		"isURL":    func(link string) bool { return strings.Contains(link, "://") },
		"ordinal":  func(i int) int { return i + 1 },
		"plural":   phrase.Plural[int],
		"isOpen":   func(t world.Time) bool { return t == Open },
	}).ParseFS(files, "page/*.tmpl"))
}

// styles and scripts are the assets of the page, in load order. The scripts in page/ share
// one scope.
var (
	styles = webstyle.CSS +
		readAssets("page/report.css", "page/failure.css", "page/plots.css", "page/logs.css", "page/diagnosis.css")
	scripts = "(() => {\n'use strict';\n" +
		readAssets("page/data.js", "page/view.js", "page/canvas.js", "page/lanes.js", "page/leaders.js",
			"page/charts.js", "page/tip.js", "page/logs.js", "page/main.js") + "})();\n"
)

// tokenMax is the word length, in bytes, beyond which line breaks are allowed after commas.
const tokenMax = 24

// escapeWithBreaks escapes text as HTML and adds line-breaking hints: hyphenated words stay on one
// line if they fit, and long comma-separated lists may break between items.
func escapeWithBreaks(text string) template.HTML {
	all := strings.Split(text, " ")
	for i, w := range all {
		all[i] = template.HTMLEscapeString(w)
		switch {
		case len(w) > tokenMax && strings.Contains(w, ","):
			all[i] = strings.ReplaceAll(all[i], ",", ",<wbr>")
		case strings.Contains(w, "-"):
			all[i] = `<span class="word">` + all[i] + "</span>"
		}
	}
	return template.HTML(strings.Join(all, " "))
}

// readAssets concatenates embedded files. It panics if one is missing, which is a build error.
func readAssets(names ...string) string {
	var all []byte
	for _, name := range names {
		b, err := files.ReadFile(name)
		if err != nil {
			panic(fmt.Sprintf("report: missing embedded file: %v", err))
		}
		all = append(all, b...)
	}
	return string(all)
}

// Write writes the report to w as one HTML page of at most 10 MiB. To meet that limit, it first
// omits porcupine's visualizations and most log lines and actions, and then most operations of the
// timeline; the page reports the omissions. Write returns an error if the page is still too large
// or w fails.
func Write(w io.Writer, d Data) error {
	d.Issue = Issue(d)
	sizes := []pageLimits{
		{pictures: picturesMax, operations: opsDrawnMax, logs: logLinesMax, actions: actionRowsMax, diagrams: stepsMax},
		{pictures: 0, operations: opsDrawnMax, logs: logLinesMax / 4, actions: actionRowsMax / 4, diagrams: stepsMax},
		{pictures: 0, operations: opsDrawnMax / 10, logs: logLinesMax / 40, actions: actionRowsMax / 40, diagrams: 1},
	}
	if d.Brief {
		sizes = []pageLimits{briefLimits}
	}

	for _, size := range sizes {
		v, err := newView(&d, size)
		if err != nil {
			return fmt.Errorf("report of %s, seed %d: %w", d.Workload, d.Seed, err)
		}
		var buf bytes.Buffer
		if err := tmpl.Execute(&buf, v); err != nil {
			return fmt.Errorf("report of %s, seed %d: %w", d.Workload, d.Seed, err)
		}
		if buf.Len() > sizeMax {
			continue
		}
		if _, err := w.Write(buf.Bytes()); err != nil {
			return fmt.Errorf("write report of %s, seed %d: %w", d.Workload, d.Seed, err)
		}
		return nil
	}
	return fmt.Errorf("report of %s, seed %d: larger than %d bytes even without visualizations",
		d.Workload, d.Seed, sizeMax)
}

// briefLimits are the limits of a page with Data.Brief.
var briefLimits = pageLimits{operations: 5000, logs: 500, actions: 100}

// pageLimits bounds the bulky parts of the page.
type pageLimits struct {
	// pictures is the maximum number of porcupine visualizations.
	pictures int
	// operations is the target number of operations on the timeline.
	operations int
	// logs is the maximum number of log lines.
	logs int
	// actions is the maximum number of actions.
	actions int
	// diagrams is the maximum number of steps with a diagram. They are the last ones.
	diagrams int
}
