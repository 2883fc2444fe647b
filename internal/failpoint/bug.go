package failpoint

import (
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/internal/xslices"
)

// BugDir is the directory, relative to the module root, that holds a file NAME.txt for each
// planted bug.
const BugDir = "cluster/simtest/bugs"

var (
	// bugFile matches the name of a bug file, and captures the name of the bug.
	bugFile = regexp.MustCompile(`^([a-z0-9]+(?:-[a-z0-9]+)*)[.]txt$`)
	// bugField matches the description lines that precede a bug's first section.
	bugField = regexp.MustCompile(`^[a-z]+: `)
)

// BugPoints returns the failpoints in points that belong to a planted bug, one per section of its
// file.
func BugPoints(bug string, points []string) (own []string) {
	for slices.Contains(points, bugPoint(bug, len(own)+1)) {
		own = append(own, bugPoint(bug, len(own)+1))
	}
	return own
}

// bugPoint returns the failpoint name for a bug's nth section, counting from 1.
func bugPoint(bug string, nth int) string {
	return fmt.Sprintf("bug_%s_%d", strings.ReplaceAll(bug, "-", "_"), nth)
}

// hunk is one section of a bug file: an edit at a single location.
type hunk struct {
	// point is the name of the failpoint that enables the edit; see bugPoint.
	point string
	// bugPath is the path of the bug file, relative to the module root.
	bugPath string
	// sourcePath is the path of the file to edit, also relative to the module root.
	sourcePath string
	// line is the line of the bug file at which the section starts, counting from 1.
	line int
	// firstChangedLine is the line of the first added line or, if there is none, of the first
	// removed one. Compiler errors are reported relative to it.
	firstChangedLine int
	// before is the context that precedes the change. The lines of before, removed and after must
	// be consecutive in the source, ignoring indentation, comments and blank lines.
	before []string
	// removed holds the lines that the bug skips.
	removed []string
	// after is the context that follows the change.
	after []string
	// added holds the lines that the bug inserts directly after the removed lines.
	added []string
}

// errorf returns an error that refers to a line of the bug file.
func (h *hunk) errorf(line int, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", h.bugPath, line, fmt.Sprintf(format, args...))
}

// readBugs returns the changes of the named bugs, or else of all, keyed by the file that they edit.
// It also returns an error for each invalid bug file.
func readBugs(root string, names []string) (bySource map[string][]*hunk, errs []error) {
	entries, err := os.ReadDir(filepath.Join(root, filepath.FromSlash(BugDir)))
	if err != nil {
		return nil, []error{err}
	}
	bySource = map[string][]*hunk{}
	for _, e := range entries {
		isWanted := len(names) == 0 || slices.Contains(names, strings.TrimSuffix(e.Name(), ".txt"))
		if !isWanted || path.Ext(e.Name()) == ".go" { // the package that lists the bugs
			continue
		}
		hunks, err := readBug(root, e.Name())
		errs = append(errs, err)
		for _, h := range hunks {
			bySource[h.sourcePath] = append(bySource[h.sourcePath], h)
		}
	}
	return bySource, errs
}

// readBug reads and parses a file in BugDir.
func readBug(root, base string) ([]*hunk, error) {
	file := path.Join(BugDir, base)
	name := bugFile.FindStringSubmatch(base)
	if name == nil {
		return nil, fmt.Errorf("%s: invalid bug file name: want NAME.txt, with lowercase letters, digits and hyphens", file)
	}
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(file)))
	if err != nil {
		return nil, err
	}
	return parseBug(name[1], file, string(text))
}

// parseBug parses one bug file.
func parseBug(name, file, text string) (hunks []*hunk, err error) {
	h := &hunk{bugPath: file, line: 1}
	for i, line := range strings.Split(text, "\n") {
		switch {
		case len(hunks) == 0 && bugField.MatchString(line):
			// The description is for the simulation runner.
		case line != "" && !strings.ContainsAny(line[:1], " \t+-"):
			// A line without a diff prefix is a path, which starts a section.
			h = &hunk{
				point:      bugPoint(name, len(hunks)+1),
				bugPath:    file,
				sourcePath: strings.TrimSpace(line),
				line:       i + 1,
			}
			hunks = append(hunks, h)
		case len(hunks) > 0:
			err = h.addLine(line, i+1)
		case strings.TrimSpace(line) != "":
			err = h.errorf(i+1,
				"code outside a section: precede it with the path of a Go file, relative to the module root")
		}
		if err != nil {
			return nil, err
		}
	}
	for _, h := range hunks {
		if err := h.validate(); err != nil {
			return nil, err
		}
	}
	if len(hunks) == 0 {
		return nil, h.errorf(1, "no sections: name the Go file that the bug changes, followed by the change")
	}
	return hunks, nil
}

// addLine appends a line to the section.
func (h *hunk) addLine(line string, number int) error {
	kind := ' '
	code := line
	if strings.HasPrefix(line, "+") || strings.HasPrefix(line, "-") {
		kind = rune(line[0])
		code = line[1:]
	}

	// A section is context, removed lines, added lines and more context, in that order.
	changeAfterContext := kind != ' ' && len(h.after) > 0
	removalAfterAddition := kind == '-' && len(h.added) > 0
	switch {
	case changeAfterContext || removalAfterAddition:
		return h.errorf(number, "second change in one section: start a new section with the line %s", h.sourcePath)
	case kind == '+':
		if len(h.added) == 0 {
			h.firstChangedLine = number
		}
		h.added = append(h.added, code)
	case kind == '-':
		if len(h.removed) == 0 {
			h.firstChangedLine = number
		}
		h.removed = append(h.removed, code)
	case len(h.added)+len(h.removed) > 0:
		h.after = append(h.after, code)
	default:
		h.before = append(h.before, code)
	}
	return nil
}

// validate rejects a section that has no change, no context, or invalid Go code.
func (h *hunk) validate() error {
	if len(h.removed)+len(h.added) == 0 {
		return h.errorf(h.line, "section has no change: prefix added lines with + and removed lines with -")
	}
	h.before = codeLines(h.before)
	h.removed = codeLines(h.removed)
	h.after = codeLines(h.after)
	if len(h.before)+len(h.removed)+len(h.after) == 0 {
		return h.errorf(h.line, "section has no context: add the source line before or after the change")
	}

	// Parse the added lines as a function body. The line directive attributes errors to the bug
	// file.
	body := fmt.Sprintf("package p\nfunc _() {\n//line %s:%d\n%s\n}",
		h.bugPath, h.firstChangedLine, strings.Join(h.added, "\n"))
	_, err := parser.ParseFile(token.NewFileSet(), "", body, parser.SkipObjectResolution)
	return err
}

// codeLines returns the lines used for matching: trimmed, without comment lines and blank lines.
func codeLines(lines []string) []string {
	isCode := func(line string) bool { return line != "" && !strings.HasPrefix(line, "//") }
	return xslices.Filter(xslices.Map(lines, strings.TrimSpace), isCode)
}
