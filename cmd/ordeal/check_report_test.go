package main

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
)

const staleRead = `{:type :invoke, :process 0, :f :write, :value 1, :time 1000000}
{:type :ok, :process 0, :f :write, :value 1, :time 2000000}
{:type :invoke, :process 0, :f :write, :value 2, :time 3000000}
{:type :ok, :process 0, :f :write, :value 2, :time 4000000}
{:type :invoke, :process 1, :f :read, :value nil, :time 5000000}
{:type :ok, :process 1, :f :read, :value 1, :time 6000000}
`

// htmlTagPattern matches HTML tags.
var htmlTagPattern = regexp.MustCompile(`<[^>]*>`)

// TestCheckWeakerReads checks that a FAIL names the weaker level that holds, that the
// history passes at that level, and that both checks write a report.
func TestCheckWeakerReads(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "h.edn"), []byte(staleRead), 0o644))
	code, stdout, stderr := ordeal(t, dir, "check", "-report=pages/bad/report.html", "h.edn")
	require.Equal(t, 1, code, stderr)
	require.Contains(t, stdout, "the history satisfies the weaker level -consistency=own-writes")
	code, stdout, stderr = ordeal(t, dir, "check", "-consistency=own-writes", "-report=pages/good/report.html", "h.edn")
	require.Equal(t, 0, code, "%s%s", stdout, stderr)
	for page, words := range map[string][]string{
		"bad": {
			"<title>FAIL · register · h.edn · Ordeal</title>",
			"Lost write or stale read</h1>",
			"ordeal check h.edn",
			`id="timeline"`,
		},
		"good": {"<title>OK · register · h.edn · Ordeal</title>", "ordeal check -consistency=own-writes h.edn"},
	} {
		html, err := os.ReadFile(filepath.Join(dir, "pages", page, "report.html"))
		require.NoError(t, err)
		read := string(html) + htmlTagPattern.ReplaceAllString(string(html), "")
		for _, w := range words {
			require.Contains(t, read, w)
		}
	}
}

// TestCheckReportsTransactions checks that the report shows the dependency cycle.
func TestCheckReportsTransactions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	skew := `{:type :invoke, :process 0, :f :txn, :value [[:append x 1] [:r y nil]], :index 0}
{:type :invoke, :process 1, :f :txn, :value [[:append y 1] [:r x nil]], :index 1}
{:type :ok, :process 0, :f :txn, :value [[:append x 1] [:r y []]], :index 2}
{:type :ok, :process 1, :f :txn, :value [[:append y 1] [:r x []]], :index 3}
{:type :invoke, :process 0, :f :txn, :value [[:r x nil] [:r y nil]], :index 4}
{:type :ok, :process 0, :f :txn, :value [[:r x [1]] [:r y [1]]], :index 5}
`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "h.edn"), []byte(skew), 0o644))
	code, stdout, stderr := ordeal(t, dir, "check", "-report=report.html", "h.edn")
	require.Equal(t, 1, code, "%s%s", stdout, stderr)
	html, err := os.ReadFile(filepath.Join(dir, "report.html"))
	require.NoError(t, err)
	require.Contains(t, string(html), "Write skew")
	require.Contains(t, string(html), `class="arrow"`)
}

// TestCheckUsesRunConsistency checks that a run's history is checked at the run's consistency
// level by default.
func TestCheckUsesRunConsistency(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	summary := &harness.Summary{Consistency: "strong-snapshot-isolation", Config: harness.Config{Reads: checker.StaleReads}}
	require.NoError(t, harness.WriteSummary(dir, summary))
	flags := flag.NewFlagSet("check", flag.ContinueOnError)
	c := checkArgs{flags: flags, files: []string{dir}}
	c.applyRunDefaults(io.Discard)
	require.Equal(t, "strong-snapshot-isolation", c.level)
	require.Equal(t, checker.StaleReads, c.opts.Reads)
	c = checkArgs{flags: flags, files: []string{filepath.Join(dir, harness.HistoryFile)}, level: "serializable"}
	c.readsName = "linearizable"
	c.applyRunDefaults(io.Discard)
	require.Equal(t, "serializable", c.level, "flags take precedence")
	require.Empty(t, c.opts.Reads)
	c = checkArgs{files: []string{filepath.Join(dir, "absent")}}
	c.applyRunDefaults(io.Discard)
	require.Empty(t, c.level)
}

// TestCheckNotesFailedRun checks that the command prints a note if the history is valid but
// its run violated an invariant.
func TestCheckNotesFailedRun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"history.jsonl": `{"id":1,"client":1,"kind":"get","key":"k","invoke_ns":1,"return_ns":2,"outcome":"ok"}` + "\n",
		"summary.json":  `{"verdict": "FAIL", "headline": "Two leaders in one term"}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	code, _, stderr := ordeal(t, dir, "check", ".")
	require.Zero(t, code, stderr)
	require.Regexp(t, "Checking only the history.*Two leaders in one term", stderr)
}

// TestCheckShowsFaults checks that the lines of a nemesis reach the output and the report.
func TestCheckShowsFaults(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const pause = `{:type :info, :process :nemesis, :f :pause, :value ["n2"], :time 0}` + "\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "h.edn"), []byte(pause+staleRead), 0o644))
	code, stdout, stderr := ordeal(t, dir, "check", "-report=report.html", "h.edn")
	require.Equal(t, 1, code, stderr)
	require.Contains(t, stdout, "fault: pause n2")
	html, err := os.ReadFile(filepath.Join(dir, "report.html"))
	require.NoError(t, err)
	require.Contains(t, string(html), "<code>pause n2</code>")
}
