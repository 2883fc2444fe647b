package testutil

import (
	"os"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// pageColumns is the width to which the manual's paragraphs are wrapped.
const pageColumns = 100

// CheckSection checks that a generated section of a Markdown page has the given text. If rewrite is
// set, it updates the page instead. The section lies between the lines
//
//	<!-- begin generated: NAME -->
//	<!-- end generated -->
//
// so that the rest of the page can be written by hand.
func CheckSection(t *testing.T, page, name, text string, rewrite bool) {
	t.Helper()
	begin := "<!-- begin generated: " + name + " -->\n"
	const end = "<!-- end generated -->\n"
	old, err := os.ReadFile(page)
	require.NoError(t, err)
	before, rest, found := strings.Cut(string(old), begin)
	require.True(t, found, "%s lacks the line %s", page, begin)
	section, after, found := strings.Cut(rest, end)
	require.True(t, found, "%s lacks the line %s", page, end)

	want := "\n" + strings.TrimSpace(text) + "\n\n"
	if rewrite {
		require.NoError(t, os.WriteFile(page, []byte(before+begin+want+end+after), 0o644))
		return
	}
	require.Equal(t, want, section, "%s is out of date; repeat this test with -run=%s -rewrite", page, t.Name())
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
