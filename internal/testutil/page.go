package testutil

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/rogpeppe/go-internal/lockedfile"
)

const (
	// pageColumns is the width to which the manual's paragraphs are wrapped.
	pageColumns = 100
	// diffLinesMax limits the diff that is printed for a stale file.
	diffLinesMax = 40
)

// CheckFile checks that a generated file has the given text. If rewrite is set, it updates the file
// instead. The target docs of the Makefile must run the calling test.
func CheckFile(t *testing.T, path, text string, rewrite bool) {
	t.Helper()
	if err := checkGenerated(path, rewrite, func([]byte) ([]byte, error) { return []byte(text), nil }); err != nil {
		t.Error(err)
	}
}

// CheckSection is like [CheckFile] for one section of a Markdown page, which lies between the lines
//
//	<!-- begin generated: NAME -->
//	<!-- end generated -->
//
// so that the rest of the page can be written by hand.
func CheckSection(t *testing.T, page, name, text string, rewrite bool) {
	t.Helper()
	if err := checkGenerated(page, rewrite, withSection(name, text)); err != nil {
		t.Error(err)
	}
}

// withSection returns a function that replaces the text of a page's generated section.
func withSection(name, text string) func([]byte) ([]byte, error) {
	begin := "<!-- begin generated: " + name + " -->\n"
	const end = "<!-- end generated -->\n"
	return func(page []byte) ([]byte, error) {
		before, rest, _ := strings.Cut(string(page), begin)
		_, after, found := strings.Cut(rest, end)
		if !found {
			return nil, fmt.Errorf("the page lacks a section between the lines\n%s%s", begin, end)
		}
		return []byte(before + begin + "\n" + strings.TrimSpace(text) + "\n\n" + end + after), nil
	}
}

// checkGenerated returns an error with a diff if update would change the file at path. If rewrite
// is set, it changes the file instead.
func checkGenerated(path string, rewrite bool, update func(old []byte) ([]byte, error)) error {
	if rewrite {
		// The tests of two packages may rewrite different sections of one page at the same time.
		return lockedfile.Transform(path, update)
	}
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	want, err := update(old)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	changes := diff.Diff(path, old, "generated", want)
	if changes == nil {
		return nil
	}
	lines := strings.Split(strings.TrimSuffix(string(changes), "\n"), "\n")[1:] // without the title
	if omitted := len(lines) - diffLinesMax; omitted > 0 {
		lines = append(lines[:diffLinesMax], fmt.Sprintf("(%d more lines)", omitted))
	}
	return fmt.Errorf("%s\n%s is out of date: run make docs", strings.Join(lines, "\n"), path)
}

// Wrap breaks a paragraph into lines of the manual's width. Each line begins with indent and ends
// with a newline.
func Wrap(paragraph, indent string) string {
	var wrapped strings.Builder
	line := ""
	for _, word := range strings.Fields(paragraph) {
		switch {
		case line == "":
			line = indent + word
		case utf8.RuneCountInString(line+" "+word) > pageColumns:
			wrapped.WriteString(line + "\n")
			line = indent + word
		default:
			line += " " + word
		}
	}
	return wrapped.String() + line + "\n"
}

// Sentence returns a phrase with a capital first letter and a final period.
func Sentence(phrase string) string {
	return strings.ToUpper(phrase[:1]) + strings.TrimSuffix(phrase[1:], ".") + "."
}
