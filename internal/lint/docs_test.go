package lint_test

import (
	"bytes"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// readmeWordsMax limits the length of the README.
const readmeWordsMax = 600

func TestReadmeIsShort(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("README.md")
	require.NoError(t, err)
	require.LessOrEqual(t, len(strings.Fields(string(text))), readmeWordsMax,
		"words in README.md; move details to docs")
}

var (
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	fenced    = regexp.MustCompile("(?ms)^```.*?^```$")
	heading   = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	notAnchor = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors returns the anchors that GitHub generates for a page's headings.
func anchors(page string) map[string]bool {
	found := map[string]bool{}
	for _, h := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(page, ""), -1) {
		found[strings.ReplaceAll(notAnchor.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-")] = true
	}
	return found
}

// deadLinks returns the relative links in page whose file or heading does not exist.
func deadLinks(t *testing.T, page string) (dead []string) {
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	for _, l := range link.FindAllStringSubmatch(fenced.ReplaceAllString(string(text), ""), -1) {
		if strings.Contains(l[1], "://") || strings.HasPrefix(l[1], "mailto:") {
			continue
		}
		relative, anchor, _ := strings.Cut(l[1], "#")
		target := page
		if relative != "" {
			target = filepath.Join(filepath.Dir(page), relative)
		}
		if _, err := os.Stat(target); err != nil {
			dead = append(dead, l[1])
			continue
		}
		if anchor == "" {
			continue
		}
		to, err := os.ReadFile(target)
		if err != nil || !anchors(string(to))[anchor] {
			dead = append(dead, l[1])
		}
	}
	return dead
}

// markdownFiles returns the paths of the repository's Markdown files.
func markdownFiles(t *testing.T) (found []string) {
	for _, name := range slices.Sorted(maps.Keys(load(t).texts)) {
		if filepath.Ext(name) == ".md" && !strings.HasPrefix(name, ".") {
			found = append(found, name)
		}
	}
	require.Contains(t, found, "README.md")
	return found
}

func TestLinksResolve(t *testing.T) {
	t.Parallel()
	for _, page := range markdownFiles(t) {
		for _, l := range deadLinks(t, page) {
			t.Errorf("%s: broken link to %s", page, l)
		}
	}
}

func TestDeadLinks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	page := filepath.Join(dir, "page.md")
	require.NoError(t, os.WriteFile(page, []byte("# A *fine* page, isn't it?\n[a](page.md#a-fine-page-isnt-it) [b](#gone) [c](gone.md)\n"+
		"[d](https://example.com/gone) [e](../..)\n```\n# no heading\n[f](code)\n```\n[g](#no-heading)\n"), 0o644))
	require.Equal(t, []string{"#gone", "gone.md", "#no-heading"}, deadLinks(t, page))
}

// The manual consists of the pages in docs and in the root.
const (
	manualPagesMax = 45
	manualWordsMax = 75_000
)

func TestManualIsShort(t *testing.T) {
	t.Parallel()
	pages, words := 0, 0
	for _, page := range markdownFiles(t) {
		if strings.HasPrefix(page, "docs/") || path.Dir(page) == "." {
			pages++
			words += len(strings.Fields(string(load(t).texts[page])))
		}
	}
	require.LessOrEqual(t, pages, manualPagesMax)
	require.LessOrEqual(t, words, manualWordsMax, "words; move what users cannot act on beside its code")
}

// TestPagesAreIndexed checks that the README links to every page.
func TestPagesAreIndexed(t *testing.T) {
	t.Parallel()
	readme := string(load(t).texts["README.md"])
	for _, page := range markdownFiles(t) {
		if strings.HasPrefix(page, "docs/") && !strings.Contains(readme, "]("+page+")") {
			t.Errorf("README.md has no link to %s", page)
		}
	}
}

// TestGuidesStandAlone checks that no page for users links to the reasons for the design. What a user
// needs to know belongs on the page itself.
func TestGuidesStandAlone(t *testing.T) {
	t.Parallel()
	for _, page := range markdownFiles(t) {
		forUsers := strings.HasPrefix(path.Dir(page), "docs/")
		for _, l := range link.FindAllStringSubmatch(string(load(t).texts[page]), -1) {
			if forUsers && strings.Contains(l[1], "design.md") {
				t.Errorf("%s depends on %s", page, l[1])
			}
		}
	}
}

// pageReference matches a path of the manual, as comments, messages and scripts cite it.
var pageReference = regexp.MustCompile(`(?:^|[^\w/.])(docs/[\w/-]+\.md)(?:#([\w-]+))?`)

// TestCitedPagesExist checks the pages of the manual that files other than Markdown cite.
func TestCitedPagesExist(t *testing.T) {
	t.Parallel()
	texts := load(t).texts
	for name, text := range texts {
		if path.Ext(name) == ".md" || strings.HasSuffix(name, "_test.go") || !bytes.Contains(text, []byte("docs/")) {
			continue
		}
		for _, ref := range pageReference.FindAllStringSubmatch(string(text), -1) {
			page, anchor := texts[ref[1]], ref[2]
			if page == nil || anchor != "" && !anchors(string(page))[anchor] {
				t.Errorf("%s cites %s, which does not exist", name, strings.TrimSpace(ref[0]))
			}
		}
	}
}

var codeReference = regexp.MustCompile("`([a-z_]+/[\\w/]+\\.go)(?::(\\w+))?`")

// TestCodeReferencesExist checks references of the form `system/store/turn.go:Step` in docs: the
// file exists and declares the function.
func TestCodeReferencesExist(t *testing.T) {
	t.Parallel()
	for _, page := range markdownFiles(t) {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, ref := range codeReference.FindAllStringSubmatch(string(text), -1) {
			code, err := os.ReadFile(ref[1])
			if err != nil {
				t.Errorf("%s names %s, which does not exist", page, ref[1])
			} else if ref[2] != "" && !regexp.MustCompile(`(?m)^func (\([^)]*\) )?`+ref[2]+`\b`).Match(code) {
				t.Errorf("%s names the function %s, which %s does not declare", page, ref[2], ref[1])
			}
		}
	}
}
