package workloads_test

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/workloads"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the list in docs/reference/workloads.md")

// TestWorkloadsPage checks that docs/reference/workloads.md matches the list of workloads and the
// doc comments of their client functions.
func TestWorkloadsPage(t *testing.T) {
	t.Parallel()
	comments := functionComments(t)
	var text strings.Builder
	quoted := func(names []string) string {
		last := len(names) - 1
		return "`" + strings.Join(names[:last], "`, `") + "` and `" + names[last] + "`"
	}
	defaults := workloads.Defaults()
	onRequest := slices.DeleteFunc(slices.Clone(workloads.ForStore()), func(name string) bool {
		return slices.Contains(defaults, name)
	})
	text.WriteString(testutil.Wrap("`ordeal run` runs "+quoted(defaults)+" by default, and "+quoted(onRequest)+
		" on request. Apart from `pd`, the built-in store can run no others.", "") + "\n")
	for _, w := range allWorkloads(t) {
		qualified := runtime.FuncForPC(reflect.ValueOf(w.Client).Pointer()).Name()
		function := strings.TrimPrefix(path.Ext(qualified), ".")
		description, found := strings.CutPrefix(comments[function], function+" ")
		require.True(t, found, "the doc comment of %s must begin with its name", function)

		text.WriteString("### " + w.Name + "\n\n")
		for paragraph := range strings.SplitSeq("`"+w.Name+"` "+description+clientNeeds(w), "\n\n") {
			text.WriteString(testutil.Wrap(paragraph, "") + "\n")
		}
	}
	testutil.CheckSection(t, "../docs/reference/workloads.md", "workloads", text.String(), *rewrite)
}

// clientNeeds returns a paragraph about the calls that a workload needs besides those of any
// key-value client, or "".
func clientNeeds(w workloads.Workload) string {
	// A workload names the first capability that a client lacks, and only Ranges precedes another.
	type scanningKV struct {
		workloads.KV
		workloads.Ranges
	}
	var needs []string
	for _, kv := range []workloads.KV{&minimalKV{}, scanningKV{}} {
		if _, need, lacks := strings.Cut(w.MissingFeature(kv), " needs a client "); lacks {
			needs = append(needs, need)
		}
	}
	needs = slices.Compact(needs)
	if len(needs) == 0 {
		return ""
	}
	return "\nIt needs a client " + strings.Join(needs, ", and ") + "."
}

// functionComments returns the doc comments of this package's functions, by name.
func functionComments(t *testing.T) map[string]string {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	comments := map[string]string{}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		require.NoError(t, err)
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv == nil {
				comments[f.Name.Name] = f.Doc.Text()
			}
		}
	}
	return comments
}
