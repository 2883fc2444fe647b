package failpoint

import (
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/internal/xslices"
)

// plant returns the text of a file with the changes, each guarded by a failpoint, and those
// failpoints. Line directives attribute the original lines to the file and the added lines to the bug
// file. The error lists the changes that it has omitted.
func plant(root, file string, hunks []*hunk) (planted []byte, points []string, err error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
		return nil, nil, errors.Join(xslices.Map(hunks, func(h *hunk) error {
			return h.errorf(h.line, "%s is not a non-test Go file: use a path relative to the module root", h.sourcePath)
		})...)
	}
	if err != nil {
		return nil, nil, err
	}

	lines := strings.SplitAfter(string(text), "\n")
	// Both slices are indexed by the source line that the inserted text precedes.
	inserts := make([]string, len(lines)+1)
	labels := make([]string, len(lines)+1)
	clause := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "package ") })
	inserts[clause+1] = "import bug_gofail \"go.etcd.io/gofail/runtime\"\n"
	var declarations string
	var errs []error
	for _, h := range hunks {
		from, to, err := h.find(lines)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		points = append(points, h.point)
		inserts[from] += h.guardedCode(root)
		if len(h.removed) > 0 {
			labels[to] += h.label() + ":;\n"
		}
		declarations += fmt.Sprintf("\nvar %s = bug_gofail.NewFailpoint(%[1]q)\n", h.point)
	}

	for i, line := range lines {
		if added := labels[i] + inserts[i]; added != "" {
			planted = fmt.Appendf(planted, "%s//line %s:%d\n", added, file, i+1)
		}
		planted = append(planted, line...)
	}
	planted = append(planted, declarations...)
	if _, err := parser.ParseFile(token.NewFileSet(), file, planted, parser.SkipObjectResolution); err != nil {
		return nil, nil, errors.Join(append(errs, err)...)
	}
	return planted, points, errors.Join(errs...)
}

// find returns the index of the source line before which the change is inserted and, if the change
// removes lines, the index of the line after them.
func (h *hunk) find(lines []string) (from, to int, err error) {
	// Match against the code lines only. numbers[i] is the index in lines of code[i].
	var code []string
	var numbers []int
	for i, line := range lines {
		if trimmed := codeLines([]string{line}); trimmed != nil {
			code = append(code, trimmed...)
			numbers = append(numbers, i)
		}
	}

	want := slices.Concat(h.before, h.removed, h.after)
	var found []int
	for i := range len(code) - len(want) + 1 {
		if slices.Equal(code[i:i+len(want)], want) {
			found = append(found, i)
		}
	}
	if len(found) == 0 {
		return 0, 0, h.errorf(h.line, "context not found in %s: update the section to match the current source",
			h.sourcePath)
	}
	if len(found) > 1 {
		return 0, 0, h.errorf(h.line, "ambiguous context in %s (lines %d and %d): add more context lines",
			h.sourcePath, numbers[found[0]]+1, numbers[found[1]]+1)
	}

	at := found[0] + len(h.before)
	if len(h.before) == len(want) {
		// There is only preceding context, so insert directly after it.
		return numbers[at-1] + 1, 0, nil
	}
	if len(h.removed) > 0 {
		to = numbers[at+len(h.removed)-1] + 1
	}
	return numbers[at], to, nil
}

// guardedCode returns the statement that executes the change while its failpoint is enabled. The
// removed lines stay in the file, and the statement jumps over them:
//
//	if _, bug_off := POINT.Acquire(); bug_off == nil {
//		ADDED LINES
//		goto behind_POINT
//	}
//	REMOVED LINES
//	behind_POINT:
//
// Go forbids a goto that skips a variable declaration, which is why removed lines must not have
// one.
func (h *hunk) guardedCode(root string) string {
	var skip string
	if len(h.removed) > 0 {
		skip = "goto " + h.label()
	}
	bugFile := filepath.Join(root, filepath.FromSlash(h.bugPath))
	return fmt.Sprintf("//line %s:%d\nif _, bug_off := %s.Acquire(); bug_off == nil {\n%s\n%s}\n",
		bugFile, h.firstChangedLine-1, h.point, strings.Join(h.added, "\n"), skip)
}

// label returns the name of the label that follows the removed lines.
func (h *hunk) label() string { return "behind_" + h.point }
