package report

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// Site is a place in the code that concerns a violation, such as the check that has found it.
type Site struct {
	// Label states what has happened there, such as "checked at".
	Label string
	// Frames begins with the innermost call. It is not empty.
	Frames []Frame
}

// siteFramesMax bounds the frames in the text of a site.
const siteFramesMax = 3

// qualifiers matches the package and the receiver in the name of a function, and the suffix of a closure.
var qualifiers = regexp.MustCompile(`^.*\)\.|^[^.]*\.|(\.func\d+|-range\d+|\.\d+|\[\.\.\.])+$`)

// String returns the label and the innermost frames. A file has no directory if the previous file
// has the same.
func (s Site) String() string {
	var calls []string
	previousDir := ""
	for _, f := range head(s.Frames, siteFramesMax) {
		dir, position := path.Split(f.Position())
		if dir != previousDir {
			position = dir + position
		}
		previousDir = dir
		calls = append(calls, position+" "+qualifiers.ReplaceAllString(f.Name(), ""))
	}
	return s.Label + ": " + strings.Join(calls, " ← ")
}

// Covers reports whether the text of the site names one of the two innermost functions of a stack.
func (s Site) Covers(stack []Frame) bool {
	return slices.ContainsFunc(head(s.Frames, siteFramesMax), func(shown Frame) bool {
		return slices.ContainsFunc(head(stack, 2), func(f Frame) bool { return f.Function == shown.Function })
	})
}

// sitesOf returns the sites of a violation. The first violation also has those of its cause, and
// those that a replay has found.
func (d *Data) sitesOf(v *checker.Violation) []Site {
	sites := d.Sites[v.Check]
	if len(d.Violations) == 0 || v != &d.Violations[0] {
		return sites
	}
	if d.Cause != nil && d.Cause.Check != v.Check {
		sites = slices.Concat(sites, d.Sites[d.Cause.Check])
	}
	if d.Inspected != nil {
		sites = slices.Concat(sites, d.Inspected.Sites)
	}
	return sites
}

// Code returns a line for each site of the first violation.
func (d *Data) Code() []string {
	if len(d.Violations) == 0 {
		return nil
	}
	return xslices.Map(d.sitesOf(&d.Violations[0]), Site.String)
}
