package results

import (
	"html"
	"io"
	"io/fs"
	"path"
	"strings"

	"ordeal/checker"
	"ordeal/harness/runs"
)

// headMax is the number of bytes of a page that are searched for its title.
const headMax = 4 << 10

// readCheckedHistory describes a history checked by `ordeal check`, based on the report in a
// directory. ok is false for any other directory, including that of a run, which has a summary.
func readCheckedHistory(dir fs.FS, name string) (run Run, ok bool) {
	if _, err := fs.Stat(dir, path.Join(name, runs.SummaryFile)); err == nil {
		return Run{}, false
	}
	f, err := dir.Open(path.Join(name, runs.ReportFile))
	if err != nil {
		return Run{}, false
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return Run{}, false
	}

	head, _ := io.ReadAll(io.LimitReader(f, headMax)) // an unreadable page has no title
	_, title, _ := strings.Cut(string(head), "<title>")
	title, _, _ = strings.Cut(title, "</title>")
	// The title has the form: verdict · model · file · Ordeal.
	parts := strings.Split(html.UnescapeString(title), " · ")
	if len(parts) < 4 || parts[len(parts)-1] != "Ordeal" {
		return Run{}, false
	}
	file := strings.Join(parts[2:len(parts)-1], " · ") // its name may contain the separator
	s := &runs.Summary{
		Verdict:  checker.Verdict(parts[0]),
		Workload: parts[1],
		Reasons:  []string{"history " + file},
	}
	return Run{Summary: s, Path: name, At: info.ModTime(), HasReport: true, Recorded: true}, true
}
