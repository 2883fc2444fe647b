package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// masks normalize output that varies between revisions or machines: hashes, durations, numbers and
// column widths.
var masks = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{pattern: regexp.MustCompile(`\b[0-9a-f]{16}\b`), replacement: "HASH"},
	{pattern: regexp.MustCompile(`\b([\d.]+(h|ms|m|s))+\b`), replacement: "DURATION"},
	{pattern: regexp.MustCompile(`\d+(\.\d+)?`), replacement: "0"},
	{pattern: regexp.MustCompile(`  +`), replacement: " "},
	{pattern: regexp.MustCompile(`──+`), replacement: "─"},
}

func mask(text string) string {
	for _, m := range masks {
		text = m.pattern.ReplaceAllString(text, m.replacement)
	}
	return text
}

// matchesOutput reports whether a command's output matches the lines of a sample. In those
// lines, "..." matches any number of lines, and "…" matches any part of a line.
func matchesOutput(want []string, printed string) bool {
	var pattern strings.Builder
	for _, line := range want {
		if line == "..." {
			pattern.WriteString(`(?:.*\n)*`)
			continue
		}
		pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(mask(line)), "…", ".*") + `\n`)
	}
	if printed != "" {
		printed = strings.TrimRight(printed, "\n") + "\n"
	}
	return regexp.MustCompile(`^` + pattern.String() + `$`).MatchString(mask(printed))
}

func TestMatchesOutput(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		want, printed string
		ok            bool
	}{
		{want: "a 12  b", printed: "a 7 b\n", ok: true},
		{want: "a 12 b", printed: "a 7 c\n", ok: false},
		{want: "in 15s: OK", printed: "in 1m16s: OK\n", ok: true},
		{want: "a …", printed: "a 7 c\n", ok: true},
		{want: "a …", printed: "a 7 c\nd\n", ok: false},
		{want: "...\nd", printed: "a 7 c\nd\n", ok: true},
		{want: "...\nd", printed: "d\n", ok: true},
		{want: "a\n...", printed: "a\n", ok: true},
		{want: "a\n...", printed: "b\na\n", ok: false},
		{want: "a", printed: "", ok: false},
		{want: "hash 7fdacb40495260e7", printed: "hash 0453608efc731dd6\n", ok: true},
	} {
		require.Equal(t, c.ok, matchesOutput(strings.Split(c.want, "\n"), c.printed), "%q, %q", c.want, c.printed)
	}
}
