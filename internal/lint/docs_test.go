package lint_test

import (
	"maps"
	"os"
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
		path, anchor, _ := strings.Cut(l[1], "#")
		target := page
		if path != "" {
			target = filepath.Join(filepath.Dir(page), path)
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

// TestPagesAreIndexed checks that the README links to the index, and the index to every page.
func TestPagesAreIndexed(t *testing.T) {
	t.Parallel()
	const indexPath = "docs/README.md"
	readme, err := os.ReadFile("README.md")
	require.NoError(t, err)
	require.Contains(t, string(readme), "]("+indexPath+")")
	index, err := os.ReadFile(indexPath)
	require.NoError(t, err)
	found, err := filepath.Glob("docs/*.md")
	require.NoError(t, err)
	for _, page := range found {
		if page != indexPath && !strings.Contains(string(index), "]("+filepath.Base(page)+")") {
			t.Errorf("%s has no link to %s", indexPath, page)
		}
	}
}

var (
	codeReference = regexp.MustCompile("`([a-z_]+/[\\w/]+\\.go)(?::(\\w+))?`")
	directModule  = regexp.MustCompile(`(?m)^\t(\S+) v\S+$`)
)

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

// TestDependenciesAreDocumented checks that ARCHITECTURE.md names each direct dependency.
func TestDependenciesAreDocumented(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("docs/ARCHITECTURE.md")
	require.NoError(t, err)
	modules, err := os.ReadFile("go.mod")
	require.NoError(t, err)
	direct := directModule.FindAllStringSubmatch(string(modules), -1)
	require.NotEmpty(t, direct)
	for _, m := range direct {
		require.Contains(t, string(text), "`"+m[1]+"`", "add the module to the table of dependencies")
	}
}
