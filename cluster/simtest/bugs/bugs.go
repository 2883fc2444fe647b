// Package bugs lists the planted bugs of the store. Each is a text file in this directory, which
// package failpoint compiles in on request.
//
// Planted bugs test Ordeal itself: if no run notices one, a workload, a fault or a check is missing.
// `ordeal run -bug=list` prints each bug with the flags that find it soonest. Its file also names
// the check or the test that finds it, and public reports of the same bug in other stores. The files
// with a line "missed:" hold the bugs that nothing finds reliably, with the reason.
package bugs

import (
	"embed"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Bug is a planted bug: a realistic defect for the harness to find. The file NAME.txt holds
// the fields below and the code change, in the format that package failpoint describes.
type Bug struct {
	// Name is the value of -bug that enables the bug.
	Name string
	// Defect describes the defect in one line.
	Defect string
	// Symptom describes how the defect usually manifests.
	Symptom string
	// Workload is a value of -workload that, together with Nemesis, finds the bug within a few
	// seeds. The defaults need more seeds.
	Workload string
	// Nemesis is the corresponding value of -nemesis.
	Nemesis string
	// Checks names the checks that find the bug in runs with those flags. At least one of them
	// fails. A bug has exactly one of Checks, Test and Missed.
	Checks []string
	// Test names a test that finds a bug which runs seldom or never find: a directory and a
	// function, as in "system/store TestScripts". It may select a subtest.
	Test string
	// Missed explains why neither runs nor tests reliably find the bug.
	Missed string
	// Origin lists public reports of similar bugs, as owner/repository#number or as URLs. It is ""
	// if none is known.
	Origin string
	// Files lists the files that the bug changes, relative to the module root.
	Files []string
}

//go:embed *.txt
var bugFiles embed.FS

// All returns the planted bugs, sorted by name.
func All() (all []Bug) {
	files, _ := fs.Glob(bugFiles, "*.txt") // the pattern is valid
	for _, file := range files {
		text, _ := bugFiles.ReadFile(file) // the file is embedded
		name := strings.TrimSuffix(path.Base(file), ".txt")
		all = append(all, parseBug(name, string(text)))
	}
	return all
}

// parseBug parses the header and file names of a bug file. The worker's build validates the rest.
// A header line has the form "key: value", such as "workload: txn". Only "check" may be repeated.
func parseBug(name, text string) Bug {
	b := Bug{Name: name}
	fields := map[string]*string{
		"wrong":    &b.Defect,
		"symptom":  &b.Symptom,
		"workload": &b.Workload,
		"nemesis":  &b.Nemesis,
		"test":     &b.Test,
		"missed":   &b.Missed,
		"origin":   &b.Origin,
	}
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		key, value, _ := strings.Cut(line, ": ")
		if field := fields[key]; field != nil {
			*field = value
			continue
		}
		if key == "check" {
			b.Checks = append(b.Checks, value)
			continue
		}
		// The lines of a code change are indented or marked, so any other line names a file.
		namesFile := line != "" && !strings.ContainsAny(line[:1], " \t+-")
		if namesFile && !slices.Contains(b.Files, line) {
			b.Files = append(b.Files, line)
		}
	}
	return b
}
