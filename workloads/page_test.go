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
	for _, w := range allWorkloads(t) {
		qualified := runtime.FuncForPC(reflect.ValueOf(w.Client).Pointer()).Name()
		function := strings.TrimPrefix(path.Ext(qualified), ".")
		description, found := strings.CutPrefix(comments[function], function+" ")
		require.True(t, found, "the doc comment of %s must begin with its name", function)

		text.WriteString("### " + w.Name + "\n\n")
		for paragraph := range strings.SplitSeq("The workload `"+w.Name+"` "+description, "\n\n") {
			text.WriteString(testutil.Wrap(paragraph, "") + "\n")
		}
		text.WriteString(testutil.Wrap(availability(w), "") + "\n")
	}
	testutil.CheckSection(t, "../docs/reference/workloads.md", "workloads", text.String(), *rewrite)
}

// availability states which systems can run a workload.
func availability(w workloads.Workload) string {
	text := "The built-in store cannot run `" + w.Name + "`."
	if slices.Contains(workloads.Defaults(), w.Name) {
		text = "`ordeal run` runs `" + w.Name + "` by default."
	} else if slices.Contains(workloads.ForStore(), w.Name) {
		text = "`ordeal run` runs `" + w.Name + "` only on request."
	}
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
		return text + " Another server needs only a key-value client."
	}
	return text + " Another server needs a client " + strings.Join(needs, ", and ") + "."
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
